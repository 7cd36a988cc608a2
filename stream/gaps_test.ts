import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  cutBefore,
  GAP_BYTES as G,
  type Gaps,
  gapsAfter,
  gapsFrom,
  gapsOfFork,
  lastCut,
  offsetAt,
  positionAt,
  RECOVERIES_MAX,
} from "./gaps.ts";

function check(gaps: Gaps, rows: readonly (readonly [position: number, offset: number])[]) {
  for (const [position, offset] of rows) {
    assert.equal(offsetAt(gaps, position), offset, `offset at ${position}`);
    assert.equal(positionAt(gaps, offset), position, `position at ${offset}`);
  }
}

Deno.test("offsetAt() and positionAt() match on both sides of each gap", () => {
  check(undefined, [[0, 0], [7, 7]]);
  const once = gapsAfter(undefined, 10, 1);
  check(once, [[0, 0], [9, 9], [10, 10 + G], [11, 11 + G]]);
  check(gapsAfter(once, 15, 2), [[9, 9], [10, 10 + G], [14, 14 + G], [15, 15 + 2 * G]]);
  check(gapsFrom(3), [[0, 3 * G], [5, 5 + 3 * G]]);
});

Deno.test("positionAt() returns the end of a gap for all offsets in it", () => {
  const gaps = gapsAfter(gapsAfter(undefined, 10, 1), 10, 2);
  for (const offset of [10, 11, G, 10 + G, 9 + 2 * G]) assert.equal(positionAt(gaps, offset), 10);
  assert.equal(positionAt(gapsFrom(1), 0), 0);
});

Deno.test("cutBefore() returns the cut for clients that were ahead of it", () => {
  const gaps = gapsAfter(gapsAfter(undefined, 10, 1), 15, 3);
  const rows = [
    [0, undefined],
    [10, undefined],
    [11, 10],
    [9 + G, 10],
    // Not lost: the tail after the first recovery, and later data.
    [10 + G, undefined],
    [15 + G, undefined],
    [16 + G, 15 + G],
    // From another cluster that was recovered from the same backup.
    [17 + 2 * G, 15 + G],
    [15 + 3 * G, undefined],
    [99 + 3 * G, undefined],
  ] as const;
  for (const [offset, cut] of rows) assert.equal(cutBefore(gaps, offset), cut, `${offset}`);
  assert.equal(lastCut(gaps), 15 + G);
  assert.equal(cutBefore(undefined, 5), undefined);
  assert.equal(lastCut(undefined), undefined);
  // The stream was created later, perhaps instead of a lost one.
  assert.deepEqual([cutBefore(gapsFrom(1), 5), cutBefore(gapsFrom(1), 0)], [0, undefined]);
  assert.equal(lastCut(gapsFrom(1)), 0);
  // Nothing was written between two recoveries.
  const twice = gapsAfter(gapsAfter(undefined, 10, 1), 10, 2);
  assert.deepEqual([10 + G, 12 + G].map((offset) => cutBefore(twice, offset)), [undefined, 10]);
});

Deno.test("gapsAfter() has one gap if nothing was written between recoveries", () => {
  assert.deepEqual(gapsAfter(gapsAfter(undefined, 10, 1), 10, 2), [10, 2]);
  assert.deepEqual(gapsAfter(gapsFrom(1), 0, 2), gapsFrom(2));
});

Deno.test("gapsOfFork() lets a fork end at the offset where it was created", () => {
  const source = gapsAfter(undefined, 10, 1);
  assert.equal(gapsOfFork(undefined, 4, 0), undefined);
  assert.equal(gapsOfFork(source, 10, 1), source);
  assert.equal(gapsOfFork(source, 12, 1), source);
  const early = gapsOfFork(source, 4, 1);
  check(early, [[3, 3], [4, 4], [5, 5 + G], [6, 6 + G]]);
  for (const offset of [5, 10, G, 4 + G]) assert.equal(positionAt(early, offset), 4);
  // After another recovery.
  check(gapsAfter(early, 4, 2), [[3, 3], [4, 4 + 2 * G]]);
  check(gapsOfFork(early, 4, 2), [[4, 4], [5, 5 + 2 * G]]);
  check(gapsOfFork(early, 6, 2), [[4, 4], [5, 5 + G], [6, 6 + G], [7, 7 + 2 * G]]);
});

Deno.test("offsets are integers below 2^53 even after the last possible recovery", () => {
  const gaps = gapsAfter(undefined, 10, RECOVERIES_MAX);
  const last = offsetAt(gaps, 2 ** 52 - 1);
  assert.ok(last < 2 ** 53 && positionAt(gaps, last) === 2 ** 52 - 1);
});

Deno.test("offsetAt() increases with the position, and positionAt() is its inverse", async () => {
  const step = fc.record({
    grows: fc.nat(3),
    forksAt: fc.option(fc.nat(9)),
    recovers: fc.boolean(),
  });
  await fc.assert(fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
    let gaps: Gaps, tail = 0, recoveries = 0;
    for (const { grows, forksAt, recovers } of steps) {
      tail += grows;
      if (forksAt !== null) gaps = gapsOfFork(gaps, tail = Math.min(tail, forksAt), recoveries);
      if (recovers) gaps = gapsAfter(gaps, tail, ++recoveries);
    }
    let before = -1;
    for (let position = 0; position < tail + 3; position++) {
      const offset = offsetAt(gaps, position);
      assert.ok(offset > before);
      assert.equal(positionAt(gaps, offset), position);
      before = offset;
    }
  }));
});
