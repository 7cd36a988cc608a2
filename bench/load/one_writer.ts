/** One writer with the TypeScript client. `rust/harness/src/bin/one_writer.rs` does the same. @module */

import process from "node:process";
import { Ursula } from "../../client/mod.ts";
import { answer, planOf } from "./plan.ts";
import { cpuMs, residentBytes } from "./window.ts";

/** What to write. */
export interface OneWriterPlan {
  url: string;
  seconds: number;
  /** How many appends to await together. 0 appends a source. */
  window: number;
}

const { url, seconds, window } = planOf<OneWriterPlan>();
const stream = new Ursula(url).stream("bench/one");

/** Returns the number of stored messages. */
async function write(): Promise<number> {
  const endMs = performance.now() + 1_000 * seconds;
  let count = 0;
  const next = () => ({ type: "text-delta", id: "0", delta: " the", t: 1e13 + count++ });
  async function* source(): AsyncGenerator<object> {
    while (performance.now() < endMs) yield next();
  }
  if (window === 0) await stream.append(source());
  while (performance.now() < endMs) {
    await Promise.all(Array.from({ length: window }, () => stream.append(next())));
  }
  return count;
}

await stream.create();
await write();
const beganMs = performance.now(), beganCpuMs = cpuMs("self");
const count = await write();
answer({
  "messages/s": 1_000 * count / (performance.now() - beganMs),
  "writer µs": 1_000 * (cpuMs("self") - beganCpuMs) / count,
  "peak MB": residentBytes(process.pid, "VmHWM") / 1e6,
});
