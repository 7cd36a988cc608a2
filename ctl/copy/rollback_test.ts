import assert from "node:assert/strict";
import { TERM_STARTS_MAX } from "../../protocol/mod.ts";
import { hasLostCreation, hasLostPosition, hasLostWrite } from "./rollback.ts";

/** Group 1 has entries up to index 4 and time 100, and from index 5 and time 200 on. */
const LOGS = { cursor: "p~9~9", terms: [[], [{ index: 5, ms: 200, previous_ms: 100 }]] };

Deno.test("hasLostPosition() finds an index that a later term has reused", () => {
  const cases = [
    ["p~9~4", 150, false],
    ["p~9~5", 199, true],
    ["p~9~5", 200, false],
    ["p~a~4", 150, true],
    ["other~z~z", 150, false],
    ["", 0, false],
  ] as const;
  for (const [position, ms, isLost] of cases) {
    assert.equal(hasLostPosition(LOGS, position, ms), isLost, `${position} at ${ms}`);
  }
});

Deno.test("hasLostPosition() doesn't trust a position from before all remembered terms", () => {
  const starts = Array.from({ length: TERM_STARTS_MAX }, (_, at) => (
    { index: 10 + at, ms: 1_000 + at, previous_ms: 999 + at }
  ));
  const logs = { cursor: "p~zz", terms: [starts] };
  assert.deepEqual([999, 1_000].map((ms) => hasLostPosition(logs, "p~1", ms)), [true, false]);
});

Deno.test("hasLostWrite() finds a write in the pause before a term of its group", () => {
  const lost = (incarnation: string) =>
    [100, 101, 199, 200].filter((ms) => hasLostWrite(LOGS, incarnation, ms));
  assert.deepEqual([lost("p.1.2"), lost("p.0.2"), lost("")], [[101, 199], [], []]);
});

Deno.test("hasLostCreation() finds a stream from beyond the end of its log", () => {
  const lost = ["p.1.9", "p.1.a", ""].map((incarnation) => hasLostCreation(LOGS, incarnation));
  assert.deepEqual(lost, [false, true, false]);
});
