import assert from "node:assert/strict";
import { StallFreeClock } from "./stall_free_clock.ts";

Deno.test("tick() counts short gaps in full, and a stall as the longest step", () => {
  const clock = new StallFreeClock(100, 5_000);
  const steps = [5_020, 5_120, 65_000, 65_030].map((nowMs) => clock.tick(nowMs));
  assert.deepEqual(steps, [20, 100, 100, 30]);
  assert.equal(clock.elapsedMs, 250);
});

Deno.test("StallFreeClock starts at its first tick if it has no start time", () => {
  const clock = new StallFreeClock(100);
  assert.equal(clock.elapsedMsAt(4_000), 0);
  assert.deepEqual([clock.tick(5_000), clock.tick(5_020)], [0, 20]);
});

Deno.test("elapsedMsAt() includes the time since the last tick, but doesn't advance the clock", () => {
  const clock = new StallFreeClock(100, 0);
  clock.tick(50);
  assert.deepEqual([80, 140, 230].map((nowMs) => clock.elapsedMsAt(nowMs)), [80, 140, 150]);
  assert.equal(clock.elapsedMs, 50);
  assert.equal(clock.tick(230), 100);
});
