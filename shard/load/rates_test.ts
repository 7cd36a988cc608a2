import assert from "node:assert/strict";
import { count, largestKeysOf } from "./rates.ts";

Deno.test("count() finds the largest sums among many names with limited memory", () => {
  const counts = new Map<string, number>();
  for (let n = 1; n <= 200_000; n++) {
    count(counts, n % 10 ? `demo/${n}` : "demo/often", 1);
    if (n % 50_000 === 1) count(counts, "demo/large", 10_000);
  }
  assert.ok(counts.size <= 2_000);
  assert.deepEqual([...largestKeysOf(counts)].slice(0, 2), ["demo/large", "demo/often"]);
});
