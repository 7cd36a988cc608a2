import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { SimClock } from "../sim/clock.ts";
import { schedule, threadsMaxOf } from "./schedule.ts";
import type { Stage } from "./stages.ts";

/** Returns the second at which each stage starts, if each takes one. */
function startsOf(threadsMax: number, sizes: readonly Partial<Stage>[]): Promise<number[]> {
  const clock = new SimClock(), beganMs = clock.monotonicMs();
  const stage: Stage = { name: "stage", args: [], tally: "exit", minutesMax: 1 };
  const stages = sizes.map((size) => ({ ...stage, ...size }));
  return clock.until(schedule(stages, threadsMax, async () => {
    const second = (clock.monotonicMs() - beganMs) / 1_000;
    await pause(clock, 1_000);
    return second;
  }));
}

Deno.test("schedule() runs more stages together on a larger machine, and keeps their order", async () => {
  const sizes = [{ jobs: 2 }, { jobs: 2 }, { jobs: 2 }, {}, { threads: 15 }, {}];
  assert.deepEqual(await startsOf(5, sizes), [0, 0, 1, 1, 2, 3]);
  assert.deepEqual(await startsOf(33, sizes), [0, 0, 0, 0, 0, 0]);
  assert.deepEqual(await startsOf(1, sizes), [0, 1, 2, 3, 4, 5]);
});

Deno.test("schedule() runs a stage that measures time alone on any machine", async () => {
  assert.deepEqual(await startsOf(129, [{}, { threads: Infinity }, {}]), [0, 1, 2]);
});

Deno.test("threadsMaxOf() is limited by cores and by memory", () => {
  const machines = [[2, 24], [16, 8], [1, 0.5]] as const;
  assert.deepEqual(machines.map(([cores, gib]) => threadsMaxOf(cores, gib * 2 ** 30)), [5, 8, 1]);
});
