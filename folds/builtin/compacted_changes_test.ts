import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { Reducer } from "../reducer.ts";
import { CompactedChanges, storedChanges } from "./compacted_changes.ts";
import { StateProtocol } from "./state_protocol.ts";

const EMPTY = new Uint8Array(0);
const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes: Uint8Array) => JSON.parse(new TextDecoder().decode(bytes));

function fold(reducer: Reducer, messages: readonly unknown[]): Uint8Array {
  for (const message of messages) reducer.fold(encode(message));
  return reducer.state();
}

function change(operation: string, key: string, value?: unknown, txid?: string) {
  return { type: "row", key, value, headers: { operation, txid } };
}

const compact = (...messages: unknown[]) => decode(fold(new CompactedChanges(EMPTY), messages));
const plain = (...messages: unknown[]) => JSON.parse(JSON.stringify(messages));

Deno.test("CompactedChanges keeps the last change of each row, in their order", () => {
  assert.deepEqual(
    compact(
      ...[change("insert", "a", { n: 1 }), change("insert", "b", 2), change("upsert", "c", 3)],
      { ...change("update", "a", { n: 4 }, "t"), old_value: { n: 1 } },
      ...[change("delete", "b"), { headers: { control: "snapshot-end" } }],
    ),
    plain(false, change("insert", "c", 3), change("insert", "a", { n: 4 }, "t")),
  );
});

Deno.test("CompactedChanges keeps fields that a later value lacks, unless the row was deleted", () => {
  const first = change("insert", "a", { n: 1, m: 1 }), last = change("update", "a", { n: 2 });
  assert.deepEqual(compact(first, last), plain(false, change("insert", "a", { m: 1 }), last));
  assert.deepEqual(
    compact(first, change("delete", "a"), last),
    plain(false, change("insert", "a", { n: 2 })),
  );
});

Deno.test("CompactedChanges keeps no row and no field from before a reset", () => {
  const before = ["a", "b"].map((key) => change("insert", key, { n: 1, m: 1 }));
  const after = change("insert", "a", { n: 2 });
  assert.deepEqual(
    compact(...before, { headers: { control: "reset" } }, after),
    plain(false, after),
  );
});

Deno.test("CompactedChanges keeps the last transactions that were replaced, and says what it skips", () => {
  const changes = Array.from({ length: 100 }, (_, n) => change("upsert", "a", n, `t${n}`));
  const [hasSkipped, ...kept] = compact("other", ...changes);
  assert.deepEqual([hasSkipped, kept.length], [true, 65]);
  assert.deepEqual(
    kept.slice(-2),
    plain(change("delete", "a", undefined, "t98"), change("insert", "a", 99, "t99")),
  );
});

Deno.test("CompactedChanges begins with a snapshot of the fold without compact", () => {
  const state = new CompactedChanges(encode({ row: { a: { n: 1 } } })).state();
  assert.deepEqual(decode(state), plain(false, change("insert", "a", { n: 1 })));
  assert.throws(() => new CompactedChanges(encode([1])), { reason: "invalid_state" });
});

Deno.test("storedChanges() returns the changes as a stream stores them", () => {
  for (const [state, stored] of [[[false], ""], [[true], ""], [[true, 1, 2], "1,2,"]] as const) {
    assert.deepEqual(storedChanges(encode(state)), {
      hasSkipped: state[0],
      stored: new TextEncoder().encode(stored),
    });
  }
});

Deno.test("CompactedChanges has the same state and rows, wherever it was stored in between", async () => {
  const fields = fc.dictionary(
    fc.constantFrom("x", "y", "__proto__", '"é'),
    fc.jsonValue({ maxDepth: 1 }),
  );
  const message = fc.oneof(
    {
      weight: 60,
      arbitrary: fc.tuple(
        fc.constantFrom("insert", "update", "upsert", "delete"),
        fc.constantFrom("a", "b", "", '",'),
        fc.oneof(fields, fc.nat()),
        fc.option(fc.string(), { nil: undefined }),
      ).map((parts) => change(...parts)),
    },
    fc.constantFrom<unknown>({ headers: { control: "reset" } }, 7),
  );
  const parts = fc.array(fc.array(message, { maxLength: 60, size: "max" }), { maxLength: 5 });
  await fc.assert(
    fc.property(parts, (parts) => {
      const whole = fold(new CompactedChanges(EMPTY), parts.flat());
      const stepwise = parts.reduce(
        (state, part) => fold(new CompactedChanges(state), part),
        whole.subarray(0, 0),
      );
      assert.deepEqual(new CompactedChanges(stepwise).state(), whole);
      // A type without rows can be missing.
      const rows = (state: Uint8Array) => decode(state).row ?? {};
      assert.deepEqual(
        rows(new StateProtocol(whole).state()),
        rows(fold(new StateProtocol(EMPTY), parts.flat())),
      );
    }),
    { numRuns: 50 },
  );
});
