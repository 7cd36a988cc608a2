import assert from "node:assert/strict";
import { sliceOf } from "../hot/log.ts";
import { planRead, WHOLE_BYTES_MAX } from "./read.ts";
import { GroupState } from "../state.ts";
import { rareOf } from "../stream.ts";
import { table } from "../testing/script_test.ts";
import { compareUtf8 } from "../text.ts";

table(
  "planRead() ends after a message, and returns at least one",
  `
  read demo/a start          -> refused stream_not_found
  put demo/a type=bytes body=abc
  post demo/a type=bytes body=defgh
  post demo/a type=bytes body=i
  read demo/a start          -> 0..9 "abcdefghi" up-to-date
  read demo/a start max=9    -> 0..9 "abcdefghi" up-to-date
  read demo/a start max=8    -> 0..8 "abcdefgh"
  read demo/a start max=7    -> 0..3 "abc"
  read demo/a start max=3    -> 0..3 "abc"
  read demo/a start max=2    -> 0..3 "abc"
  read demo/a start max=0    -> 0..3 "abc"
  read demo/a 4 max=3        -> 4..8 "efgh"
  read demo/a 4 max=4        -> 4..8 "efgh"
  read demo/a 8              -> 8..9 "i" up-to-date
  read demo/a 9              -> 9..9 "" up-to-date
  read demo/a now            -> 9..9 "" up-to-date
  read demo/a 12             -> 12..12 "" up-to-date
  read demo/a 0 inc=f.3.2    -> 0..9 "abcdefghi" up-to-date
  read demo/a 0 inc=f.3.1    -> refused incarnation_mismatch tail=9
  put demo/e
  read demo/e start          -> 0..0 "" up-to-date
  `,
);

table(
  "planRead() can end after any item of a batch",
  `
  put demo/a type=bytes body=abc
  post demo/a type=bytes items=de|fghi|j -> appended tail=10
  read demo/a start          -> 0..10 "abcdefghij" up-to-date
  read demo/a start max=9    -> 0..9 "abcdefghi"
  read demo/a start max=8    -> 0..5 "abcde"
  read demo/a start max=4    -> 0..3 "abc"
  read demo/a 3 max=1        -> 3..5 "de"
  read demo/a 6 max=2        -> 6..9 "ghi"
  read demo/a 6 max=3        -> 6..9 "ghi"
  `,
);

table(
  "planRead() returns whole JSON messages",
  `
  put demo/a json=[1,22,333]
  post demo/a json=[4444]
  post demo/a json=[5,6]
  read demo/a start          -> 0..18 "1,22,333,4444,5,6," up-to-date
  read demo/a start max=17   -> 0..16 "1,22,333,4444,5,"
  read demo/a start max=8    -> 0..5 "1,22,"
  read demo/a start max=1    -> 0..2 "1,"
  read demo/a 5 max=1        -> 5..9 "333,"
  read demo/a 9 max=1        -> 9..14 "4444,"
  read demo/a 14 max=3       -> 14..16 "5,"
  read demo/a 3              -> refused offset_not_boundary tail=18
  read demo/a 10             -> refused offset_not_boundary tail=18
  read demo/a 15             -> refused offset_not_boundary tail=18
  read demo/a 18             -> 18..18 "" up-to-date
  read demo/a 19             -> 19..19 "" up-to-date
  `,
);

Deno.test("planRead() returns the start of a message that is too long, and where it ends", () => {
  const length = WHOLE_BYTES_MAX + 10;
  for (const type of ["application/json", "text/plain"]) {
    const state = new GroupState({ group: 0, formation: "f" });
    const stream = state.addStream("demo/a", state.buckets.obtain("demo"), 1, type, 0);
    for (let n = 0; n < 2; n++) {
      state.addBytes(stream, sliceOf(new Uint8Array(length)), undefined);
    }
    const read = (from: number, maxBytes: number, midMessage?: boolean) => {
      const plan = planRead(stream, from, maxBytes, undefined, state.cold, midMessage);
      assert.ok("next" in plan);
      return [plan.next, plan.messageEnd, plan.upToDate];
    };
    assert.deepEqual(read(0, 7), [WHOLE_BYTES_MAX, length, false]);
    assert.deepEqual(read(length, length - 1), [length + WHOLE_BYTES_MAX + 9, 2 * length, false]);
    assert.deepEqual(read(0, length), [length, undefined, false]);
    assert.deepEqual(read(5, 7, true), [12, undefined, false]);
    assert.deepEqual(read(length + 5, length, true), [2 * length, undefined, true]);
  }
});

Deno.test("planRead() rejects trimmed offsets", () => {
  const state = new GroupState({ group: 0, formation: "f" });
  const stream = state.addStream("demo/a", state.buckets.obtain("demo"), 1, "text/plain", 0);
  state.addBytes(stream, sliceOf(new Uint8Array(20).fill(0x61)), undefined);
  rareOf(stream).earliest = 5;
  for (const from of [4, 0] as const) {
    const plan = planRead(stream, from, 7, undefined, state.cold);
    assert.ok("refused" in plan);
    assert.equal(plan.refused, "offset_trimmed");
    assert.equal(plan.facts.earliest, 5);
  }
  for (const from of [5, "now"] as const) {
    assert.ok("next" in planRead(stream, from, 7, undefined, state.cold));
  }
  const beginning = planRead(stream, "start", 20, undefined, state.cold);
  assert.ok("next" in beginning);
  assert.equal(beginning.from, 5);
  // The reader needs the snapshot first.
  const object = { number: 1, term: 1, length: 3 };
  state.cold.objects.add(object, 0);
  state.cold.setSnapshot(stream, { ...object, offset: 5, contentType: "text/plain", digest: "d" });
  assert.ok("refused" in planRead(stream, "start", 20, undefined, state.cold));
});

Deno.test("compareUtf8() has the order of UTF-8 bytes", () => {
  const texts = [
    "",
    "a",
    "ab",
    "b",
    "\u00e9",
    "\ud7ff",
    "\ue000",
    "\uffff",
    "\u{10000}",
    "\u{10ffff}",
  ];
  for (const [i, a] of texts.entries()) {
    for (const [j, b] of texts.entries()) {
      assert.equal(Math.sign(compareUtf8(a, b)), Math.sign(i - j), `${i} ${j}`);
    }
  }
});
