import assert from "node:assert/strict";
import { liveReadersMax } from "./live_readers.ts";

const GIB = 2 ** 30;

Deno.test("liveReadersMax() leaves half of the memory to everything else", () => {
  assert.equal(liveReadersMax(100_000, 64 * GIB), 100_000);
  assert.equal(liveReadersMax(100_000, GIB), 7_711);
});
