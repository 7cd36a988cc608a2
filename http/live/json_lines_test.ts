import assert from "node:assert/strict";
import * as fc from "fast-check";
import { JsonLines } from "./json_lines.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The lines of a JSON text that arrives in pieces of this length. */
function linesOf(json: string, lineBytes: number, pieceBytes = Infinity): string[] {
  const bytes = encoder.encode(json);
  const splitter = new JsonLines(lineBytes);
  const places: number[] = [];
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    const piece = bytes.subarray(at, Math.min(bytes.length, at + pieceBytes));
    const isLast = at + piece.length === bytes.length;
    places.push(...splitter.breaks(piece, isLast).map((place) => at + place));
  }
  return [0, ...places].map((place, index) => decoder.decode(bytes.subarray(place, places[index])));
}

Deno.test("JsonLines only splits between tokens", async () => {
  const json = fc.json({ maxDepth: 3 }).map((text) => `${text},`);
  const hostile = fc.array(
    fc.string({ unit: fc.constantFrom('"', "\\", ",", ":", "[", "{", "}", " ", "a", "é") }),
  ).map((all) => `${JSON.stringify(all)},`);
  const texts = fc.array(fc.oneof(json, hostile), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(
      texts,
      fc.integer({ min: 1, max: 40 }),
      fc.integer({ min: 1, max: 60 }),
      (all, lineBytes, pieceBytes) => {
        const text = `[${all.join("").slice(0, -1)}]`;
        for (const bytes of [Infinity, pieceBytes]) {
          const lines = linesOf(text, lineBytes, bytes);
          assert.equal(lines.join(""), text);
          assert.deepEqual(JSON.parse(lines.join("\n")), JSON.parse(text), lines.join("\n"));
        }
      },
    ),
    { numRuns: 2_000 },
  );
});

Deno.test("JsonLines limits the length of lines without long strings", () => {
  const rows = [
    ["numbers", JSON.stringify(Array.from({ length: 5_000 }, (_, n) => n / 7)), 120],
    [
      "objects",
      JSON.stringify(Array.from({ length: 2_000 }, (_, n) => ({ n, text: "a, b" }))),
      120,
    ],
    ["quotes", JSON.stringify(Array.from({ length: 2_000 }, () => ["", ",", '"'])), 120],
    ["a string", JSON.stringify(["a".repeat(80), "b".repeat(500), 1]), 503],
  ] as const;
  for (const [name, text, longest] of rows) {
    const lines = linesOf(text, 100);
    assert.ok(lines.length > 1, name);
    assert.ok(Math.max(...lines.map((line) => line.length)) <= longest, name);
  }
});
