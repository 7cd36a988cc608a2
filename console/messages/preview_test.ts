import assert from "node:assert/strict";
import { previewOf } from "./preview.ts";

function shown(json: string): string {
  return previewOf(new TextEncoder().encode(json), "json").map(([, piece]) => piece).join("");
}

Deno.test("previewOf() decodes strings, and keeps digits and invisible characters visible", () => {
  assert.equal(
    shown(String.raw`{"\u00e4":"\/\\n\n\u202e\ud800","id":12345678901234567890}`),
    String.raw`{ä: "/\n↵\u202e\ud800", id: 12345678901234567890}`,
  );
});

Deno.test("previewOf() cuts neither an escape nor an emoji", () => {
  for (const start of ["", "a", "ab"]) {
    assert.match(shown(`"${start}${"\\ud83d\\ude00".repeat(500)}"`), /^"a?b?😀{159,160}$/u);
  }
});
