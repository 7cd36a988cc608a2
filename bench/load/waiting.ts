/**
 * Each stream appends a token as soon as its last one is stored: see {@linkcode BackendPlan}.
 *
 * @module
 */

import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { answer, type BackendPlan, type BackendResult, planOf } from "./plan.ts";
import { Latencies } from "./stamp.ts";
import { Window } from "./window.ts";
import { createWriters, tokenOf, wallMicros } from "./writers.ts";

/**
 * The warm-up, in which JIT compilation dominates. A count, because a busy machine needs longer.
 */
const WARM_APPENDS_PER_STREAM = 1_500;
const WARM_APPENDS_MAX = 100_000;

const plan = planOf<BackendPlan>();
const latencies = new Latencies(1 << 20);
let count = 0;

for (const [, write] of await createWriters(plan)) {
  void (async () => {
    for (;; count++) {
      const start = wallMicros();
      await write(tokenOf(start));
      latencies.add(wallMicros() - start);
    }
  })();
}
await setTimeout(plan.warmSeconds * 1000);
const warmAppends = Math.min(plan.streams * WARM_APPENDS_PER_STREAM, WARM_APPENDS_MAX);
while (count < warmAppends) await setTimeout(100);
latencies.clear();
count = 0;
const window = new Window(plan.pid);
await setTimeout(plan.seconds * 1000);
const { serverCpuMs, loadShare, wallMs, othersShare } = window.end();
answer(
  {
    serverMicros: serverCpuMs * 1000 / count,
    writerMicros: loadShare * wallMs * 1000 / count,
    p50Ms: latencies.percentileMs(0.5),
    othersShare,
  } satisfies BackendResult,
);
process.exit(0);
