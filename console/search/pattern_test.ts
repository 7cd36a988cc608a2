import * as fc from "fast-check";
import assert from "node:assert/strict";
import { previewOf } from "../messages/preview.ts";
import { unescapeJson } from "../text/json.ts";
import { patternOf } from "./pattern.ts";

function isFound(text: string, json: string): boolean {
  return patternOf(text, "application/json").test(unescapeJson(json));
}

Deno.test("patternOf() finds decoded text, and what is stored", () => {
  const json = String.raw`{"Stra\u00DFe":"Z\u00fcrich \ud83d\ude00","a":["\/x","C:\\temp\n\"b\""]}`;
  const texts = ["ZÜRICH 😀", "straße", '"/x', "C:\\temp", '↵"b"', "C:\\\\temp", "Z\\u00fcrich"];
  for (const text of [...texts, '"Straße": "Z', '😀", a: ["/x", "C', json]) {
    assert.ok(isFound(text, json), text);
  }
  for (const text of ["u00fc", "tempn", "Z.rich", "C: "]) assert.ok(!isFound(text, json), text);
});

Deno.test("patternOf() finds any message by its preview", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: "binary" }), (value) => {
      const json = JSON.stringify(value);
      const pieces = previewOf(new TextEncoder().encode(json), "json");
      assert.ok(isFound(pieces.map(([, piece]) => piece).join(""), json));
    }),
    { seed: 1 },
  );
});

Deno.test("patternOf() only expects escapes in text that contains JSON", () => {
  const line = String.raw`{"city":"Z\u00fcrich\/Nord"}`;
  assert.ok(patternOf("Zürich/Nord", "application/x-ndjson").test(line));
  assert.ok(!patternOf("Zürich", "text/plain").test(line));
  assert.ok(!patternOf("C:\\temp", "text/plain").test("C:\temp"));
});
