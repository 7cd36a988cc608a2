import * as fc from "fast-check";
import assert from "node:assert/strict";
import { colorJson, compactJson, isContainer, type JsonPart, partsOf } from "./json.ts";

/** Returns the value of a part, parsed with `partsOf()`. */
function valueOf(text: string, part: JsonPart): unknown {
  if (!isContainer(text, part)) return JSON.parse(text.slice(part.start, part.end));
  const parts = partsOf(text, part);
  if (text[part.start] === "[") return parts.map((inner) => valueOf(text, inner));
  const named = (inner: JsonPart) => [JSON.parse(inner.key ?? ""), valueOf(text, inner)];
  return Object.fromEntries(parts.map(named));
}

Deno.test("partsOf() returns the values of any JSON text", async () => {
  await fc.assert(fc.property(fc.json(), (json) => {
    const value = JSON.parse(json);
    const text = JSON.stringify(value);
    assert.deepEqual(JSON.stringify(valueOf(text, { start: 0, end: text.length })), text);
  }));
});

Deno.test("compactJson() removes the white space between tokens, and no other", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom(" ", "\t", "\r\n "), (value, space) => {
      const text = space + JSON.stringify(value, null, space) + space;
      assert.equal(compactJson(text), JSON.stringify(value));
    }),
  );
  assert.equal(compactJson('{ "a" : 1.50 , "b" : "c , d'), '{"a":1.50,"b":"c , d');
  assert.equal(compactJson("not\n JSON"), "not JSON");
});

Deno.test("colorJson() preserves the text, wherever it ends", async () => {
  await fc.assert(fc.property(fc.json(), fc.nat(200), (json, length) => {
    const text = JSON.stringify(JSON.parse(json)).slice(0, length);
    assert.equal(colorJson(text).map(([, piece]) => piece).join(""), text);
  }));
});

Deno.test("colorJson() distinguishes names and values", () => {
  assert.deepEqual(colorJson('{"a":"b","c":[1.50,null'), [
    ["mark", "{"],
    ["key", '"a"'],
    ["mark", ":"],
    ["string", '"b"'],
    ["mark", ","],
    ["key", '"c"'],
    ["mark", ":"],
    ["mark", "["],
    ["number", "1.50"],
    ["mark", ","],
    ["word", "null"],
  ]);
});
