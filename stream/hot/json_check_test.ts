import assert from "node:assert/strict";
import * as fc from "fast-check";
import { END, expectation, JSON_DEPTH_MAX, type JsonFault, normalizeJson } from "./json.ts";
import { JsonCheck } from "./json_check.ts";

const encoder = new TextEncoder();

function faultOfAppend(bytes: Uint8Array): JsonFault | undefined {
  const options = { flatten: false, messagesMax: 1 };
  const result = normalizeJson(bytes, new Uint8Array(bytes.length + 1), 0, options);
  return "fault" in result ? result : undefined;
}

/** Checks a text in blocks of several sizes, so that a block ends at each of its bytes. */
function assertAsAppend(bytes: Uint8Array, sizes = [1, 2, 3, 5, 7, 11, bytes.length]): void {
  const expected = faultOfAppend(bytes);
  for (const size of sizes) {
    const check = new JsonCheck();
    for (let at = 0; at < bytes.length; at += size) check.add(bytes.subarray(at, at + size));
    const found = check.end(), what = `${JSON.stringify([...bytes])} in blocks of ${size}`;
    assert.equal(found?.position, expected?.position, what);
    // For a control character after the whole value, an append says that it expects a comma.
    const isAfterEnd = found?.fault === expectation(END) && (bytes[found.position] ?? 0) < 0x20;
    if (!isAfterEnd) assert.equal(found?.fault, expected?.fault, what);
  }
}

const FRAGMENTS = [
  ...'{ } [ ] , : " " " \\ \\\\ \\" \\u \\u00e9 \\n 0 00 12 - . e E+ true fals null NaN é € 😀 a'
    .split(" "),
  ...[" ", "\n", "\0"],
].map((text) => encoder.encode(text)).concat([[0xe2], [0x80], [0xf0, 0x9f]].map(bytesOf));

function bytesOf(bytes: Iterable<number>) {
  return Uint8Array.from(bytes);
}

Deno.test("JsonCheck finds the same fault as an append, wherever the blocks end", async () => {
  const noise = fc.array(fc.constantFrom(...FRAGMENTS), { maxLength: 8 })
    .map((parts) => parts.flatMap((part) => [...part]));
  const valid = fc.tuple(fc.jsonValue({ stringUnit: "binary" }), fc.nat(1))
    .map(([value, indent]) => [...encoder.encode(JSON.stringify(value, undefined, indent))]);
  const edited = fc.tuple(valid, fc.nat(), fc.nat(2), noise).map(([text, at, deleted, added]) =>
    text.toSpliced(at % (text.length + 1), deleted, ...added)
  );
  const cut = fc.tuple(valid, fc.nat()).map(([text, at]) => text.slice(0, at % text.length));
  const quoted = noise.map((bytes) => [0x22, ...bytes, 0x22]);
  const texts = fc.oneof(noise, valid, edited, cut, quoted);
  await fc.assert(fc.property(texts, (text) => assertAsAppend(bytesOf(text))), {
    numRuns: 3_000,
  });
});

Deno.test("JsonCheck checks tokens that are longer than a block, and the nesting", () => {
  const long = (text: string) => text.repeat(101);
  for (
    const text of [
      ...[
        `"${long("\\\\")}"`,
        `"${long("\\")}"`,
        `"${long("\\u20ac€")}"`,
        `["\\n",${long(" ")}""]`,
      ],
      ...[
        `-${long("10")}.${long("0")}e-${long("9")}`,
        long("0"),
        `${long("1")}.`,
        `1.${long("1")}.1`,
      ],
      ...[0, 1].map((more) =>
        "[".repeat(JSON_DEPTH_MAX + more) + "]".repeat(JSON_DEPTH_MAX + more)
      ),
    ]
  ) assertAsAppend(encoder.encode(text));
});
