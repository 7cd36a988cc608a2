import assert from "node:assert/strict";
import { Recoveries } from "../export/recoveries.ts";
import { GAP_BYTES, type Gaps, offsetAt } from "../gaps.ts";
import {
  historyOf,
  inheritedId,
  inheritedPosition,
  type LineageSegment,
  originsOf,
} from "./lineage.ts";

function streamOf(incarnation: string, tail: number, lineage: LineageSegment[] = [], gaps?: Gaps) {
  return {
    index: 5,
    incarnation,
    tail,
    gaps,
    rare: { copy: { revision: 1, writtenMs: 0, note: "", lineage } },
  };
}

const RECOVERIES = new Recoveries(0, "third");
RECOVERIES.add({ formation: "first", index: 5, number: 1 });
RECOVERIES.add({ formation: "second", index: 9, number: 2 });

/** Each was recovered once, the copy before its copied messages end. */
const SOURCE = streamOf("a", 10, [], [4, 1]);
const COPY = streamOf("b", 15, historyOf(SOURCE, RECOVERIES), [7, 2]);

Deno.test("events keep their ids through recoveries and further copies", () => {
  const last = streamOf("c", 20, historyOf(COPY, RECOVERIES));
  for (let position = 0; position < 15; position++) {
    const { incarnation, gaps } = position < 10 ? SOURCE : COPY, offset = offsetAt(gaps, position);
    assert.equal(inheritedId(last, position), `${incarnation}.${offset.toString(36)}`);
    assert.equal(inheritedPosition(historyOf(last, RECOVERIES), incarnation, offset), position);
  }
  assert.equal(inheritedId(last, 15), undefined);
});

Deno.test("inheritedPosition() knows no offset that was lost, or that came after the copy", () => {
  for (const offset of [5, GAP_BYTES + 11]) {
    assert.equal(inheritedPosition(historyOf(COPY, RECOVERIES), "a", offset), undefined);
  }
  assert.equal(inheritedPosition(historyOf(COPY, RECOVERIES), "other", 0), undefined);
});

Deno.test("originsOf() lets a worker make the same ids from the offsets of the copy", () => {
  for (let position = 0; position < 15; position++) {
    const offset = offsetAt(COPY.gaps, position);
    const found = originsOf(COPY, RECOVERIES, position).lineage?.find(({ endOffset }) =>
      endOffset > offset
    );
    assert.equal(
      found && `${found.incarnation}.${(offset + found.shift).toString(36)}`,
      inheritedId(COPY, position),
    );
  }
});

Deno.test("historyOf() doesn't grow while an idle stream is copied back and forth", () => {
  let lineage: LineageSegment[] = [];
  for (const incarnation of "ab".repeat(20)) {
    lineage = historyOf(streamOf(incarnation, 5, lineage), RECOVERIES);
  }
  assert.ok(lineage.length <= 3, JSON.stringify(lineage));
});

Deno.test("offsets have the id of their recovery, unless the stream was created after it", () => {
  const stream = streamOf("a", 10, [], [4, 1, 8, 2]), ids = [undefined, "second", "third"];
  assert.deepEqual(historyOf(stream, RECOVERIES).map(({ recovery }) => recovery), ids);
  assert.deepEqual([3, 4, 10].map((to) => originsOf(stream, RECOVERIES, 0, to).recovery), ids);
  assert.deepEqual(originsOf({ ...stream, index: 10 }, RECOVERIES, 0), {});
});
