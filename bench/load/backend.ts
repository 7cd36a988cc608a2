/**
 * Streams many answers at a fixed rate, each with a live reader: see {@linkcode BackendPlan}.
 *
 * @module
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { answer, type BackendPlan, type BackendResult, planOf } from "./plan.ts";
import { cpuMs, Window } from "./window.ts";
import { createWriters, tokenOf, wallMicros } from "./writers.ts";

const plan = planOf<BackendPlan>();
const perMs = plan.streams * (plan.perSecond ?? 1) / 1000;
const writers = await createWriters(plan);
const program = fileURLToPath(new URL("backend_readers.ts", import.meta.url));
const readers = fork(program, [JSON.stringify(plan)]);

/** Spreads the tokens evenly over streams and time. Returns their number. */
async function write(seconds: number, isMeasured: boolean): Promise<number> {
  const total = Math.round(seconds * 1000 * perMs);
  const startMs = performance.now();
  for (let count = 0; count < total; await setTimeout(1)) {
    const due = Math.min(total, (performance.now() - startMs) * perMs);
    for (; count < due; count++) {
      writers[count % writers.length]?.[1](tokenOf(isMeasured ? wallMicros() : 0));
    }
  }
  return total;
}

readers.send(writers.map(([name]) => name));
await once(readers, "message");
await write(plan.warmSeconds, false);
const window = new Window(plan.pids);
const readersBeforeMs = cpuMs(readers.pid ?? 0);
const count = await write(plan.seconds, true);
readers.send(count);
const [{ missing, p50Ms }] = await once(readers, "message");
const { serverCpuMs, loadShare, wallMs, othersShare } = window.end();
if (missing !== 0) throw new Error(`readers are missing ${missing} of ${count} tokens`);
answer(
  {
    serverMicros: serverCpuMs * 1000 / count,
    writerMicros: loadShare * wallMs * 1000 / count,
    p50Ms,
    othersShare: Math.max(0, othersShare - (cpuMs(readers.pid ?? 0) - readersBeforeMs) / wallMs),
  } satisfies BackendResult,
);
process.exit(0);
