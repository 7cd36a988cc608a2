import assert from "node:assert/strict";
import { anomaliesOf, type Anomaly } from "./check.ts";
import type { Append, Operation, Read } from "./history.ts";

/** A message of one letter takes four bytes. */
function append(message: string, startMs: number, endMs: number, more?: Partial<Append>): Append {
  return { type: "append", client: "c", message, startMs, endMs, outcome: "acknowledged", ...more };
}

function read(tail: number, startMs: number, endMs: number): Read {
  return { type: "read", client: "c", tail, startMs, endMs };
}

/** @param stored one letter for each message, like `received` */
function kindsOf(operations: Operation[], stored: string, received = stored): Anomaly["kind"][] {
  const history = { operations, stored: [...stored], received: new Map([["r", [...received]]]) };
  return anomaliesOf(history).map(({ kind }) => kind);
}

Deno.test("anomaliesOf() accepts concurrent operations in any order", () => {
  const operations = [append("a", 0, 5), append("b", 1, 4), read(0, 2, 3), read(8, 2, 3)];
  assert.deepEqual(kindsOf([...operations, read(8, 6, 7)], "ab"), []);
  assert.deepEqual(kindsOf(operations, "ba"), []);
});

Deno.test("anomaliesOf() lets an unknown append take effect late, or never", () => {
  const operations = [append("a", 0, 1, { outcome: "unknown" }), read(0, 2, 3), append("b", 4, 5)];
  for (const stored of ["ab", "ba", "b"]) assert.deepEqual(kindsOf(operations, stored), [], stored);
});

Deno.test("anomaliesOf() finds a lost write", () => {
  assert.deepEqual(kindsOf([append("a", 0, 1), append("b", 2, 3)], "b"), ["lost write"]);
});

Deno.test("anomaliesOf() finds a duplicate, and a message that nobody has sent", () => {
  assert.deepEqual(kindsOf([append("a", 0, 1)], "aa"), ["duplicate"]);
  assert.deepEqual(kindsOf([append("a", 0, 1)], "ab"), ["unknown message"]);
});

Deno.test("anomaliesOf() finds a rejected write that is stored", () => {
  const rejected = append("a", 0, 1, { outcome: "rejected" });
  assert.deepEqual(kindsOf([rejected], ""), []);
  assert.deepEqual(kindsOf([rejected], "a"), ["rejected write stored"]);
  const mismatch = append("a", 0, 1, { outcome: "mismatch", ifTail: 0 });
  assert.deepEqual(kindsOf([mismatch], "a"), ["rejected write stored"]);
});

Deno.test("anomaliesOf() finds writes that are stored against the order of time", () => {
  assert.deepEqual(kindsOf([append("a", 0, 1), append("b", 2, 3)], "ba"), ["reordered write"]);
  assert.deepEqual(kindsOf([read(4, 0, 1), append("a", 2, 3)], "a"), ["reordered write"]);
});

Deno.test("anomaliesOf() finds a read that misses an acknowledged write", () => {
  const appends = [append("a", 0, 3), append("b", 1, 2)];
  assert.deepEqual(kindsOf([...appends, read(4, 4, 5)], "ab"), ["stale read"]);
});

Deno.test("anomaliesOf() finds a read that misses what an earlier read has seen", () => {
  assert.deepEqual(kindsOf([append("a", 0, 9), read(4, 1, 2), read(0, 3, 4)], "a"), ["stale read"]);
});

Deno.test("anomaliesOf() finds offsets that don't fit the stream", () => {
  assert.deepEqual(kindsOf([append("a", 0, 1, { tail: 4 })], "a"), []);
  assert.deepEqual(kindsOf([append("a", 0, 1, { tail: 8 })], "a"), ["wrong offset"]);
  for (const tail of [2, 8]) {
    assert.deepEqual(kindsOf([append("a", 0, 3), read(tail, 1, 2)], "a"), ["wrong offset"]);
  }
});

Deno.test("anomaliesOf() finds a condition that was ignored, or has failed without a reason", () => {
  const first = append("a", 2, 3, { ifTail: 0 });
  const failed = (endMs: number) => append("b", 0, endMs, { outcome: "mismatch", ifTail: 0 });
  assert.deepEqual(kindsOf([first, append("b", 2, 3, { ifTail: 0 })], "ab"), ["wrong condition"]);
  assert.deepEqual(kindsOf([first, failed(4)], "a"), []);
  assert.deepEqual(kindsOf([first, failed(1)], "a"), ["wrong condition"]);
});

Deno.test("anomaliesOf() finds a reader that misses, repeats or reorders messages", () => {
  for (const received of ["a", "b", "aab", "abb", "ba"]) {
    const kinds = kindsOf([append("a", 0, 1), append("b", 2, 3)], "ab", received);
    assert.deepEqual(kinds, ["wrong delivery"], received);
  }
});
