import assert from "node:assert/strict";
import { bytesBetween } from "./offsets.ts";

const TiB = 2 ** 40;

Deno.test("bytesBetween() leaves out the gaps of recoveries", () => {
  assert.equal(bytesBetween(10, 50), 40);
  assert.equal(bytesBetween(50, 10), 0);
  assert.equal(bytesBetween(0, 2 * TiB + 43e6), 43e6);
  assert.equal(bytesBetween(TiB + 10, 2 * TiB + 50, 50), 40);
});

Deno.test("bytesBetween() believes the size of a large stream, and never exceeds it", () => {
  assert.equal(bytesBetween(0, 3 * TiB, 3 * TiB), 3 * TiB);
  // The first offset is that of lost data.
  assert.equal(bytesBetween(90, TiB + 50, 50), 50);
});
