import assert from "node:assert/strict";
import { SHORT_TEXT_BYTES_MAX, shortText } from "./cbor.ts";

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
  for (const text of ["é", "plainé", "é then plain", "日本"]) assert.equal(read(text), undefined);
});
