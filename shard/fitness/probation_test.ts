import assert from "node:assert/strict";
import { Probation } from "./probation.ts";

/** Checks once a second. */
function given() {
  const probation = new Probation();
  let nowMs = 0;
  const check = (isImpaired = false, hasLost = false) =>
    probation.check(nowMs += 1_000, isImpaired, hasLost);
  const run = (seconds: number, isImpaired = false) => {
    for (let count = 0; count < seconds; count++) check(isImpaired);
  };
  /** Seconds until the probation ends. */
  const rest = () => {
    let seconds = 1;
    while (check()) seconds++;
    return seconds;
  };
  return { run, rest, lose: () => check(false, true) };
}

Deno.test("Probation begins with the second incident, doubles up to a limit, and is forgotten", () => {
  const { run, rest, lose } = given();
  const incident = () => (run(5), lose(), rest());
  assert.deepEqual(Array.from({ length: 7 }, incident), [1, 30, 60, 120, 240, 480, 480]);
  run(15 * 60);
  assert.equal(incident(), 1);
});

Deno.test("Probation counts lost groups and the impairment that explains them once", () => {
  const { run, rest, lose } = given();
  lose();
  lose();
  run(7);
  run(60, true);
  assert.equal(rest(), 1);
  run(2, true);
  assert.equal(rest(), 30);
});
