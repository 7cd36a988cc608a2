import assert from "node:assert/strict";
import { toOffset } from "../encoding/offsets.ts";
import { ERA_BYTES as ERA } from "./lineage.ts";
import { finishedOffset, positionToStore } from "./position.ts";

const offsets = [
  { incarnation: "a", shift: 0, to: 20 },
  { incarnation: "a", shift: 5 * ERA, to: 40, recovery: "five" },
  { incarnation: "a", shift: 9 * ERA, to: 60, recovery: "nine" },
];
const STREAM = { incarnation: "a", tail_offset: toOffset(9 * ERA + 60), history: offsets, offsets };
const INPUT = { ...STREAM, recovery: "nine", records: STREAM };
const POSITIONS: Record<
  string,
  [offset: number, next: number, finished?: number, recovery?: string]
> = {
  "at a cut": [20, 0, 5 * ERA + 20],
  "beyond a cut": [30, 0, 5 * ERA + 20],
  "of an era in between": [5 * ERA + 30, 0, 5 * ERA + 30],
  "of an unknown era, at a cut": [3 * ERA + 20, 0, undefined],
  "of an unknown era, behind the waiting events": [3 * ERA + 10, 10, 10],
  "of an unknown era, older than the waiting events": [3 * ERA + 50, 5 * ERA + 20, 3 * ERA + 50],
  "beyond the tail": [9 * ERA + 70, 0, undefined],
  "with the id of its era": [5 * ERA + 30, 0, 5 * ERA + 30, "five"],
  "of a twin": [9 * ERA + 50, 9 * ERA + 40, undefined, "twin"],
  "of a twin, behind the waiting events": [9 * ERA + 50, 9 * ERA + 50, 9 * ERA + 50, "twin"],
};

for (const [what, [offset, next, finished, recovery]] of Object.entries(POSITIONS)) {
  Deno.test(`finishedOffset() handles a position ${what}`, () => {
    const position = { offset: toOffset(offset), incarnation: "a", recovery };
    const found = finishedOffset(INPUT, position, toOffset(next));
    assert.equal(found, finished && toOffset(finished));
  });
}

Deno.test("positionToStore() names the recovery, and only changes an offset at a cut", () => {
  const ends = [5 * ERA + 20, 5 * ERA + 30, 9 * ERA + 40, 9 * ERA + 60];
  const stored = ends.map((end) => positionToStore(INPUT, toOffset(end)));
  assert.deepEqual(stored.map(({ recovery }) => recovery), [undefined, "five", "five", "nine"]);
  const found = stored.map(({ offset }) => Number(offset));
  assert.deepEqual(found, [20, 5 * ERA + 30, 5 * ERA + 40, 9 * ERA + 60]);
});
