import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { BYTES_TYPE, JSON_TYPE } from "../encoding/content.ts";
import { Results } from "./results.ts";

Deno.test("Results keeps bytes as they were returned, and never turns them into JSON", () => {
  const bytes = Uint8Array.of(0, 1, 2), view = new DataView(bytes.buffer, 1);
  const all = [bytes.subarray(1), bytes.slice(1).buffer, view, Buffer.from([1, 2])]
    .map((message) => new Results([message], undefined));
  bytes.fill(9);
  for (const results of all) {
    assert.deepEqual(results.bodyFor(BYTES_TYPE, undefined), Uint8Array.of(1, 2));
    assert.throws(() => results.bodyFor(JSON_TYPE, undefined), /a JSON stream can't hold bytes/);
  }
});

Deno.test("Results takes bytes for the text of JSON if the output has exact texts", () => {
  assert.equal(new Results([Buffer.from("1.0")], "text").bodyFor(JSON_TYPE, "text"), "1.0");
});
