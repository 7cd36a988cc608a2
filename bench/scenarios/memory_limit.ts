/** Whether a node with default options stays within `--max-memory`. @module */

import { randomBytes } from "node:crypto";
import { pause } from "../../ctl/time.ts";
import { BUDGETS } from "../budgets.ts";
import { residentBytes } from "../load/window.ts";
import { CORES } from "../peers/cores.ts";
import { ours, RUNTIMES } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { type Figures, interleave, type Subject } from "../samples.ts";
import { each, type Scenario } from "./scenario.ts";

const MiB = 2 ** 20;
const STREAMS = 64;
const RETRY_MS = 300;
/** The limits, with the number of shards that a node starts in each on two cores. */
const LIMITS = [{ limitMiB: 512, shards: 1 }, { limitMiB: 2_048, shards: 2 }];
const LOADS = [
  { connections: 4, bytes: 32e6 },
  { connections: 64, bytes: 1e6 },
  { connections: 2_000, bytes: 4e3 },
];

/** See the budget `memoryLimit`. */
export const memoryLimit: Scenario = {
  name: "memory-limit",
  about: "peak memory under uploads and a flood, against --max-memory",
  async run(settings) {
    const subjects = LIMITS.flatMap(({ limitMiB, shards }) =>
      LOADS.flatMap((load) =>
        RUNTIMES.map((runtime): Subject => ({
          name: `${limitMiB} MiB, ${load.connections} connections of ${load.bytes} B, ${runtime}`,
          peer: ours("fsync", {
            runtime,
            shards,
            cores: CORES,
            flags: ["--max-memory", `${limitMiB}MiB`],
          }),
          measure: (server) => measure(server, load, limitMiB, settings.seconds),
        }))
      )
    );
    const samples = await interleave(subjects, settings);
    return { samples, verdicts: each(BUDGETS.memoryLimit, "peak : limit", samples) };
  },
};

async function measure(
  { port, prefix, pid }: Running,
  { connections, bytes }: typeof LOADS[number],
  limitMiB: number,
  seconds: number,
): Promise<Figures> {
  // JSON is the worst case, because it is copied once more.
  const messages = Array.from({ length: bytes / 1_000 }, () => randomBytes(747).toString("base64"));
  const all = new TextEncoder().encode(JSON.stringify(messages));
  const send = async (method: string, n: number, body?: BodyInit): Promise<boolean> => {
    const url = `http://127.0.0.1:${port}${prefix}s${n % STREAMS}`;
    const response = await fetch(url, {
      method,
      body,
      headers: { "content-type": "application/json" },
    });
    await response.text();
    return response.ok;
  };
  for (let n = 0; n < STREAMS; n++) await send("PUT", n);
  const endMs = performance.now() + 1_000 * seconds;
  let sent = 0, stored = 0;
  await Promise.all(Array.from({ length: connections }, async () => {
    while (performance.now() < endMs) {
      // A node that rejects an upload closes its connection.
      if (await send("POST", sent++, all).catch(() => false)) stored++;
      else await pause(RETRY_MS);
    }
  }));
  if (stored === 0) throw new Error("no append has succeeded");
  const peakMiB = residentBytes(pid, "VmHWM") / MiB;
  return {
    "peak MiB": peakMiB,
    "peak : limit": peakMiB / limitMiB,
    "MB/s": stored * bytes / 1e6 / seconds,
  };
}
