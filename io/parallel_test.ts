import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { inParallel, pause } from "./mod.ts";

Deno.test("inParallel() starts the next item as soon as one has ended", async () => {
  const clock = new SimClock(), startedMs: number[] = [], beganMs = clock.monotonicMs();
  await clock.until(inParallel([30, 10, 10, 10, 10], 2, (ms) => {
    startedMs.push(clock.monotonicMs() - beganMs);
    return pause(clock, ms);
  }));
  assert.deepEqual(startedMs, [0, 0, 10, 20, 30]);
});

Deno.test("inParallel() starts nothing after a failure, waits for the rest, and throws the first", async () => {
  const clock = new SimClock(), ended: number[] = [];
  const running = inParallel([30, 10, 20, 1, 1], 3, async (ms) => {
    await pause(clock, ms);
    ended.push(ms);
    if (ms !== 20) throw new Error(`after ${ms} ms`);
  });
  await assert.rejects(clock.until(running), /after 10 ms/);
  assert.deepEqual(ended, [10, 20, 30]);
});

Deno.test("inParallel() also stops if a function throws before it returns a promise", async () => {
  const started: number[] = [];
  const running = inParallel([1, 2, 3], 3, (item) => {
    started.push(item);
    if (item === 2) throw new Error("at once");
    return Promise.resolve();
  });
  await assert.rejects(running, /at once/);
  assert.deepEqual(started, [1, 2]);
});
