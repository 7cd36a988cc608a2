import assert from "node:assert/strict";
import { Results } from "./results.ts";
import { Unstored } from "./unstored.ts";

const MIB = 1024 * 1024;
const entryOf = (bytes: number) => ({
  results: new Results(["x".repeat(bytes)], undefined),
  end: "1",
});

Deno.test("Unstored drops the oldest results above its limit, but none for one that can't fit", () => {
  const unstored = new Unstored(),
    kept = () => [..."abcd"].filter((key) => unstored.get(key)).join("");
  for (const key of "aab") unstored.keep(key, entryOf(30 * MIB));
  unstored.keep("d", entryOf(65 * MIB));
  assert.equal(kept(), "ab");
  unstored.keep("c", entryOf(30 * MIB));
  assert.equal(kept(), "bc");
});
