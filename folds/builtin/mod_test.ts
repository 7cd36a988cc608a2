import assert from "node:assert/strict";
import * as Y from "yjs";
import type { BuiltinReducer } from "../types.ts";
import { Builtins } from "./mod.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

/** The state of a document with a text. */
function stateOf(text: string): Uint8Array {
  const document = new Y.Doc();
  document.clientID = 1;
  document.getText("t").insert(0, text);
  return Y.encodeStateAsUpdate(document);
}

Deno.test("Builtins finds a kept reducer by the bytes of its state, once", async () => {
  const builtins = new Builtins();
  await builtins.load("yjs");
  const reducer = builtins.open("yjs", stateOf("a"));
  const state = reducer.state();
  builtins.keep("yjs", state, reducer);
  assert.equal(builtins.open("yjs", state.slice()), reducer);
  assert.notEqual(builtins.open("yjs", state.slice()), reducer);
});

Deno.test("Builtins doesn't take a similar state for the same", async () => {
  const builtins = new Builtins();
  await builtins.load("yjs");
  const text = "x".repeat(500);
  const reducer = builtins.open("yjs", stateOf(text));
  const state = reducer.state();
  builtins.keep("yjs", state, reducer);
  for (let at = 0; at < text.length; at++) {
    const other = stateOf(`${text.slice(0, at)}y${text.slice(at + 1)}`);
    assert.equal(other.length, state.length);
    const found = builtins.open("yjs", other);
    assert.notEqual(found, reducer);
    assert.deepEqual(found.state(), other);
  }
  assert.equal(builtins.open("yjs", state), reducer);
});

Deno.test("Builtins opens each fold with its own kind of state", async () => {
  const builtins = new Builtins();
  await builtins.load("json-merge-patch");
  assert.throws(() => builtins.open("latest-by-key", bytes("[]")), /isn't a JSON object/);
  assert.deepEqual(builtins.open("json-merge-patch", bytes("[]")).state(), bytes("[]"));
});

Deno.test("Builtins finds a kept reducer after its state was transferred to another thread", async () => {
  const builtins = new Builtins();
  const messages = [
    ["totals-by-key", bytes(`{"key":"a","value":1}`)],
    [
      "state-protocol/compact",
      bytes(`{"type":"t","key":"a","value":1,"headers":{"operation":"insert"}}`),
    ],
    ["yjs", undefined],
  ] as const;
  for (const [fold, message] of messages) {
    await builtins.load(fold);
    const reducer = builtins.open(fold, message ? new Uint8Array() : stateOf("a"));
    if (message) assert.ok(reducer.fold(message), fold);
    const state = reducer.state();
    builtins.keep(fold, state, reducer);
    const received = structuredClone(state, { transfer: [state.buffer as ArrayBuffer] });
    assert.equal(state.length, 0);
    assert.ok(builtins.open(fold, received) === reducer, fold);
  }
});

Deno.test("Builtins counts totals and rows by their memory, and documents by their states", async () => {
  const capacity = 20_000, builtins = new Builtins(capacity);
  /** Whether a reducer is found again whose state is about `times` the capacity. */
  const isKept = (fold: BuiltinReducer, times: number, messageOf: (key: string) => unknown) => {
    const reducer = builtins.open(fold, new Uint8Array());
    for (let key = 0; key % 100 > 0 || reducer.state().length < times * capacity; key++) {
      reducer.fold(bytes(JSON.stringify(messageOf(`user-${key}`))));
    }
    builtins.keep(fold, reducer.state(), reducer);
    return builtins.open(fold, reducer.state()) === reducer;
  };
  const total = (key: string) => ({ key, value: 1 });
  const row = (key: string) => ({ type: "t", key, value: 1, headers: { operation: "insert" } });
  const longRow = (key: string) => ({ ...row(key), old_value: "x".repeat(2_000) });
  assert.ok(isKept("totals-by-key", 3, total));
  assert.ok(!isKept("totals-by-key", 16, total));
  assert.ok(isKept("state-protocol/compact", 3, row));
  assert.ok(!isKept("state-protocol/compact", 8, row));
  assert.ok(!isKept("state-protocol/compact", 3, longRow), "its messages stay in memory");
  await builtins.load("yjs");
  for (const [length, expected] of [[capacity * 0.9, true], [capacity, false]] as const) {
    const reducer = builtins.open("yjs", stateOf("x".repeat(length)));
    builtins.keep("yjs", reducer.state(), reducer);
    assert.equal(builtins.open("yjs", reducer.state()) === reducer, expected);
  }
});
