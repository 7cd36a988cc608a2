import assert from "node:assert/strict";
import { decodeCbor, encodeCbor, SHORT_TEXT_BYTES_MAX, shortText } from "./cbor.ts";

const encoder = new TextEncoder();

/** Reads `text` between other bytes. */
function read(text: string): string | undefined {
  const bytes = encoder.encode(`<<${text}>>`);
  return shortText(bytes, 2, bytes.length - 2);
}

Deno.test("shortText() returns the right text for more texts than it can cache", () => {
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 20_000; i++) {
      const text = `bucket-${i % 7}/${(i * 7919).toString(36)}`;
      assert.equal(read(text), text);
    }
  }
});

Deno.test("shortText() distinguishes texts that only differ in length or one character", () => {
  const longest = "x".repeat(SHORT_TEXT_BYTES_MAX);
  for (const text of ["", "a", "aa", "ab", "ba", "\u0000", "\u0000\u0000", "\u007f", longest]) {
    assert.equal(read(text), text);
    assert.equal(read(text), text);
  }
});

Deno.test("shortText() returns undefined for non-ASCII texts", () => {
  for (const text of ["é", "plainé", "é then plain", "日本"]) {
    assert.equal(read(text), undefined);
  }
});

Deno.test("decodeCbor() keeps a leading byte order mark, at every length and place", () => {
  for (const length of [0, 1, 13, 20, 28, 61, 62, 70, 253, 300, 70_000]) {
    const marked = `\uFEFF${"a".repeat(length)}`;
    const values = [marked, marked.slice(1), [`é${marked}`, marked], "after"];
    assert.deepEqual(decodeCbor(encodeCbor(values)), values);
    assert.deepEqual(decodeCbor(encodeCbor([marked])), [marked]);
  }
});

Deno.test("decodeCbor() rejects a text that exceeds the data", () => {
  for (const length of [5, 40, 300]) {
    assert.throws(() => decodeCbor(encodeCbor(["a".repeat(length)]).slice(0, -1)));
  }
});
