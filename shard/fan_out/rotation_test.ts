import assert from "node:assert/strict";
import { Rotation } from "./rotation.ts";

/** Runs jobs with these numbers of steps. Returns after how many steps of all jobs each has ended. */
function endsOf(lengths: readonly number[]): number[] {
  const rotation = new Rotation();
  const ends: number[] = [];
  let steps = 0;
  for (const [job, length] of lengths.entries()) {
    let left = length;
    rotation.add(() => {
      ends[job] = ++steps;
      return --left > 0;
    });
  }
  while (!rotation.isEmpty) rotation.step();
  assert.equal(steps, lengths.reduce((sum, length) => sum + length));
  return ends;
}

Deno.test("Rotation doesn't let a short job wait for long ones", () => {
  const [, , short = NaN] = endsOf([10_000, 10_000, 1]);
  assert.ok(short <= 6, `${short} steps`);
});

Deno.test("Rotation gives the oldest job half of the steps, however many others there are", () => {
  const [long = NaN] = endsOf([1_000, ...Array<number>(1_000).fill(100)]);
  assert.ok(long <= 2_000, `${long} steps`);
});
