/**
 * Ten times the input must take about ten times the work. Each row of {@linkcode FOLDS} is measured
 * with two sizes.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Builtins } from "../../folds/builtin/mod.ts";
import type { BuiltinFold } from "../../folds/mod.ts";

const times = (count: number, text: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => text(at));
const change = (key: number, value: string, headers = "") =>
  `{"type":"t","key":"${key}","value":${value},"headers":{"operation":"update"${headers}}}`;

/** A fold, and messages whose size grows with the number. */
const FOLDS: Record<string, [BuiltinFold, (count: number) => string[]]> = {
  "a compacted row with different fields": [
    "state-protocol/compact",
    (count) => times(count, (at) => change(0, `{"field${at}":1}`)),
  ],
  "compacted rows with transactions": [
    "state-protocol/compact",
    (count) => times(count, (at) => change(at >> 1, "{}", `,"txid":"${at}"`)),
  ],
  "rows": ["state-protocol", (count) => times(count, (at) => change(at, "{}"))],
  "patches with different fields": ["json-merge-patch", (n) => times(n, (at) => `{"f${at}":1}`)],
  "deeply nested patches": [
    "json-merge-patch",
    (count) => times(2, (at) => `${'{"a":'.repeat(count)}${at}${"}".repeat(count)}`),
  ],
  "latest values": ["latest-by-key", (n) => times(n, (at) => `{"key":"${at}","value":1}`)],
};

/** Folds in two turns, so that a state is read, too. */
function fold(name: BuiltinFold, messages: readonly string[]): void {
  let state: Uint8Array = new Uint8Array();
  const half = messages.length / 2;
  for (const part of [messages.slice(0, half), messages.slice(half)]) {
    const reducer = new Builtins().open(name, state);
    for (const message of part) assert.ok(reducer.fold(new TextEncoder().encode(message)));
    state = reducer.state();
  }
}

/** Counts the characters that are looked at. V8's coverage misses loops that it has optimized. */
function countReads(work: () => void): number {
  const { charCodeAt } = String.prototype;
  let reads = 0;
  String.prototype.charCodeAt = function (at) {
    reads++;
    return charCodeAt.call(this, at);
  };
  try {
    work();
  } finally {
    String.prototype.charCodeAt = charCodeAt;
  }
  return reads;
}

for (const [name, [builtin, messagesOf]] of Object.entries(FOLDS)) {
  Deno.test(`folding ${name} grows no faster than the messages`, () => {
    const readsOf = (count: number) => countReads(() => fold(builtin, messagesOf(count)));
    const few = readsOf(100), many = readsOf(1_000);
    assert.ok(few > 0 && many < 13 * few, `${few} characters, and then ${many}`);
  });
}
