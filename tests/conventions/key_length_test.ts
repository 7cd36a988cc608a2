import assert from "node:assert/strict";
import { STREAM_KEY_BYTES_MAX } from "../../protocol/names.ts";
import { key } from "../../stream/codec/fields.ts";

Deno.test("key accepts keys up to the maximum length for clients", () => {
  const longest = "demo/".padEnd(STREAM_KEY_BYTES_MAX, "x");
  assert.ok(key.accepts(longest));
  assert.ok(key.accepts(`${longest}\0`), "its draft");
  assert.ok(!key.accepts(`${longest}x`));
});
