import assert from "node:assert/strict";
import * as fc from "fast-check";
import { diffLines, jsonLines } from "./diff.ts";

Deno.test("diffLines() shows what has changed", () => {
  assert.deepEqual(diffLines(["a", "b", "c", "d"], ["a", "x", "c", "d", "e"]), [
    [" ", "a"],
    ["-", "b"],
    ["+", "x"],
    [" ", "c"],
    [" ", "d"],
    ["+", "e"],
  ]);
});

Deno.test("diffLines() contains both texts", async () => {
  const lines = fc.array(fc.constantFrom("a", "b", "c"), { maxLength: 12 });
  await fc.assert(fc.property(lines, lines, (before, after) => {
    const diff = diffLines(before, after);
    const without = (sign: string) => diff.filter(([own]) => own !== sign).map(([, line]) => line);
    assert.deepEqual(without("+"), before);
    assert.deepEqual(without("-"), after);
  }));
});

Deno.test("jsonLines() keeps all digits", () => {
  const json = '{"id":12345678901234567890,"tags":["a,b",1.50],"inner":{"deep":null}}';
  const lines = jsonLines(json);
  assert.ok(lines.length >= 9);
  assert.ok(lines.includes('  "id": 12345678901234567890,'));
  assert.deepEqual(JSON.parse(lines.join("")), JSON.parse(json));
  assert.deepEqual(jsonLines('{"a":{}}'), ["{", '  "a": {}', "}"]);
});
