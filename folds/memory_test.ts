import assert from "node:assert/strict";
import { hasMoreMemory, outOfMemory } from "./memory.ts";
import type { FoldFailure } from "./types.ts";

const MIB = 2 ** 20;

Deno.test("hasMoreMemory() only holds if the worker would get a clearly larger heap", () => {
  for (const hadMib of [1, 53.3, 138.6, 4_000, Infinity]) {
    assert.equal(hasMoreMemory(outOfMemory(hadMib * MIB), hadMib * MIB), false);
  }
  const failure = outOfMemory(100 * MIB);
  const results = [50, 105, 120, Infinity].map((mib) => hasMoreMemory(failure, mib * MIB));
  assert.deepEqual(results, [false, false, true, true]);
  assert.equal(hasMoreMemory(outOfMemory(4_000 * MIB), Infinity), false);
  const timeout: FoldFailure = { reason: "timeout", detail: "1000 ms" };
  assert.equal(hasMoreMemory(timeout, Infinity), false);
});
