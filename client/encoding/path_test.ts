import assert from "node:assert/strict";
import { pathsOf } from "./path.ts";

Deno.test("pathsOf() refuses half a character, as at the end of a text that was cut", () => {
  assert.throws(() => pathsOf(`chats/${"Hi 👍".slice(0, 4)}`), /not the name of a stream/);
  assert.equal(pathsOf("chats/👍").flat, "/v1/stream/chats/%F0%9F%91%8D");
});
