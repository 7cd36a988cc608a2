import assert from "node:assert/strict";
import { findPathBelow, pathsOf } from "./path.ts";

Deno.test("pathsOf() refuses half a character, as at the end of a text that was cut", () => {
  assert.throws(() => pathsOf(`chats/${"Hi 👍".slice(0, 4)}`), /not the name of a stream/);
  assert.equal(pathsOf("chats/👍").flat, "/v1/stream/chats/%F0%9F%91%8D");
});

Deno.test("findPathBelow() has no path for a checkpoint that any server takes for something else", () => {
  for (const name of ["v1/proxy", "v1/state", "v1/streams"]) {
    assert.equal(findPathBelow(pathsOf(name), "checkpoint"), undefined);
    assert.equal(findPathBelow(pathsOf(name), "checkpoint", "0"), undefined);
  }
  assert.equal(findPathBelow(pathsOf("shop/state"), "checkpoint"), "/shop/state/checkpoint");
});
