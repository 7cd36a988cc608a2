import assert from "node:assert/strict";
import { toBytes } from "./content.ts";
import { encodeItem, joinItems } from "./multi_write.ts";

Deno.test("a multi-write has the length and bytes of each body, whether it is ASCII, other text or bytes", () => {
  const bytes = new Uint8Array([0, 10, 255]);
  const bodies = [bytes, "a", "", '"\x7f"', "\x80", "ä😀", "\ud83d", "\ude00", bytes, "b\n", "c"];
  const encoded = bodies.map((body) =>
    encodeItem("/a/b", { method: "POST", body }) ?? assert.fail()
  );
  const joined = joinItems(encoded);
  let at = joined.indexOf(10) + 1;
  const heads: { length: number }[] = JSON.parse(new TextDecoder().decode(joined.subarray(0, at)));
  assert.deepEqual(heads.map(({ length }) => joined.slice(at, at += length)), bodies.map(toBytes));
  assert.equal(at, joined.length);
});
