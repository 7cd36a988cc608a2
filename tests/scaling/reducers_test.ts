import assert from "node:assert/strict";
import v8 from "node:v8";
import { Builtins } from "../../folds/builtin/mod.ts";
import { collector } from "../../folds/instance_memory.ts";
import type { Reducer } from "../../folds/reducer.ts";
import type { BuiltinReducer } from "../../folds/types.ts";

const KEYS = 3_000;
const ROWS = "state-protocol/compact";
const LONG = "€".repeat(300);
const collect = collector(), encoder = new TextEncoder();

const row = (key: number | string, value: unknown, more = {}) => ({
  type: "user",
  key: `${key}`,
  value,
  headers: { operation: "update" },
  ...more,
});

/** By name: a fold, and the messages for one key. */
const SHAPES: Record<string, [BuiltinReducer, (key: number) => unknown[]]> = {
  "totals": ["totals-by-key", (key) => [{ key: `k${key}`, value: key + 0.5 }]],
  "totals with long keys": ["totals-by-key", (key) => [{ key: LONG + key, value: 1 }]],
  "tiny rows": [ROWS, (key) => [row(key, 1)]],
  "usual rows": [ROWS, (key) => [row(`user-${key}`, { name: `Name ${key}`, active: true })]],
  "rows with long keys": [ROWS, (key) => [row(LONG + key, 1), row(LONG + key, 2)]],
  "rows from long messages": [ROWS, (key) => [row(key, 1, { old_value: LONG })]],
  "rows with earlier fields": [
    ROWS,
    (key) =>
      ["a", "b", "c", "d"].map((name) =>
        row(key, { [name]: `the value of field ${name}` }, { old_value: LONG })
      ),
  ],
};

function usedBytes(): number {
  collect();
  collect();
  return v8.getHeapStatistics().used_heap_size;
}

/** Returns the estimate for the reducer that `make` returns, divided by what it frees at its end. */
function estimatedShare(make: () => Reducer): number {
  const held: Reducer[] = [];
  const estimate = (() => {
    const reducer = make();
    held.push(reducer);
    reducer.state();
    return reducer.heapBytes?.() ?? 0;
  })();
  const bytes = usedBytes();
  held.pop();
  // The last match of a regular expression keeps its text alive.
  /./.test("x");
  return estimate / (bytes - usedBytes());
}

for (const [name, [fold, messagesOf]] of Object.entries(SHAPES)) {
  Deno.test(`heapBytes() is near the memory of ${name}`, () => {
    const folded = () => {
      const reducer = new Builtins().open(fold, new Uint8Array());
      for (let key = 0; key < KEYS; key++) {
        for (const one of messagesOf(key)) reducer.fold(encoder.encode(JSON.stringify(one)));
      }
      return reducer;
    };
    const state = folded().state();
    for (const make of [folded, () => new Builtins().open(fold, state)]) {
      const share = estimatedShare(make);
      assert.ok(share > 0.9 && share < 3, `the estimate is ${share} times the memory`);
    }
  });
}
