import assert from "node:assert/strict";
import { toOffset } from "../encoding/offsets.ts";
import { ERA_BYTES as ERA } from "./lineage.ts";
import { finishedOffset, offsetToStore } from "./position.ts";

const offsets = [
  { incarnation: "a", shift: 0, to: 20 },
  { incarnation: "a", shift: 5 * ERA, to: 40 },
  { incarnation: "a", shift: 9 * ERA, to: 60 },
];
const STREAM = { incarnation: "a", tail_offset: toOffset(9 * ERA + 60), history: offsets, offsets };
const POSITIONS: Record<string, [offset: number, next: number, finished: number | undefined]> = {
  "at a cut": [20, 0, 5 * ERA + 20],
  "beyond a cut": [30, 0, 5 * ERA + 20],
  "of an era in between": [5 * ERA + 30, 0, 5 * ERA + 30],
  "of an unknown era, at a cut": [3 * ERA + 20, 0, undefined],
  "of an unknown era, behind the waiting events": [3 * ERA + 10, 10, 10],
  "of an unknown era, older than the waiting events": [3 * ERA + 50, 5 * ERA + 20, 3 * ERA + 50],
  "beyond the tail": [9 * ERA + 70, 0, undefined],
};

for (const [what, [offset, next, finished]] of Object.entries(POSITIONS)) {
  Deno.test(`finishedOffset() handles a position ${what}`, () => {
    const stream = { ...STREAM, records: STREAM };
    const found = finishedOffset(stream, `${toOffset(offset)}~a`, toOffset(next));
    assert.equal(found, finished && toOffset(finished));
  });
}

Deno.test("offsetToStore() only changes an offset at a cut", () => {
  const ends = [5 * ERA + 20, 5 * ERA + 30, 9 * ERA + 40, 9 * ERA + 60];
  const stored = ends.map((end) => Number(offsetToStore(STREAM, toOffset(end))));
  assert.deepEqual(stored, [20, 5 * ERA + 30, 5 * ERA + 40, 9 * ERA + 60]);
});
