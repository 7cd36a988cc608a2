import assert from "node:assert/strict";
import { wholeMessagesLength } from "./json_nesting.ts";

Deno.test("wholeMessagesLength() only ends after a message, and includes the first one", () => {
  const messages = ['{"a":[1,2],"b":"x,\\",y"},', '"é,",', "[3,4],", "5,"];
  const stored = new TextEncoder().encode(messages.join(""));
  const ends = [25, 31, 37, 39];
  assert.equal(stored.length, ends.at(-1));
  for (let bytesMax = 0; bytesMax <= 40; bytesMax++) {
    const expected = ends.findLast((end) => end <= bytesMax) ?? ends[0];
    assert.equal(wholeMessagesLength(stored, bytesMax), expected, `${bytesMax}`);
  }
});
