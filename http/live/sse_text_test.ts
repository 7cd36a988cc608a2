import assert from "node:assert/strict";
import * as fc from "fast-check";
import { anyCharacter } from "../../tests/fixtures/characters.ts";
import { textOf } from "../../tests/fixtures/commands.ts";
import { charsetOf, incompleteTail, textAfter, TextReader, WHOLE } from "./sse_text.ts";

const encoder = new TextEncoder();

Deno.test("charsetOf() returns the encoding of text that isn't UTF-8", () => {
  const charsets = [
    ["text/plain", undefined],
    ["text/plain; charset=UTF-8", undefined],
    [`text/plain;charset="utf8"`, undefined],
    ["text/plain; charset=us-ascii", undefined],
    ["text/plain; format=flowed; charset=ISO-8859-1", "windows-1252"],
    [`text/csv; Charset="latin1"; header=present`, "windows-1252"],
    ["text/plain; charset=utf-16", "utf-16"],
    ["text/plain; charset=UTF-16LE", "utf-16le"],
    ["text/plain; charset=utf-16be", "utf-16be"],
    ["text/plain; charset=Shift_JIS", "shift_jis"],
    ["text/plain; charset=utf-32", "unknown"],
  ] as const;
  for (const [type, charset] of charsets) assert.equal(charsetOf(type), charset, type);
});

Deno.test("TextReader converts text to UTF-8", () => {
  const read = (charset: string | undefined, bytes: number[]) =>
    textOf(new TextReader(charset).read(new Uint8Array(bytes), true));
  assert.equal(read(undefined, [0xc3, 0xa9]), "é");
  assert.equal(read("windows-1252", [0xe9, 0x80]), "é€");
  assert.equal(read("utf-16", [0xff, 0xfe, 0xe9, 0]), "é");
  assert.equal(read("utf-16", [0xfe, 0xff, 0, 0xe9]), "é");
  assert.equal(read("utf-16", [0xe9, 0, 0xff, 0xfe, 0x61, 0]), "éa", "a mark for each message");
  const text = new TextReader("utf-16be");
  const pieces = [[0xd8], [0x3d, 0xde], [0x00]].map((bytes, i) =>
    textOf(text.read(new Uint8Array(bytes), i === 2))
  );
  assert.equal(pieces.join(""), "😀");
});

Deno.test("textAfter() preserves text except for the type of line breaks, wherever it is split", async () => {
  const texts = fc.string({ unit: fc.constantFrom("a", "\n", "\r", "é", "€", "😀") });
  await fc.assert(fc.property(texts, fc.array(fc.nat(60)), (text, at) => {
    const bytes = encoder.encode(text);
    const cuts = at.map((cut) => cut % (bytes.length + 1)).sort((a, b) => a - b);
    let end = WHOLE, from = 0, lines = "";
    for (const cut of [...cuts, bytes.length]) {
      const next = textAfter(end, bytes.subarray(from, cut), false);
      const piece = new TextDecoder("utf-8", { fatal: true }).decode(next.text);
      lines += piece.replace(/\r\n|\r/g, "\n");
      [end, from] = [next.end, cut];
    }
    assert.equal(lines, text.replace(/\r\n|\r/g, "\n"));
  }));
});

Deno.test("textAfter() returns everything at the end", () => {
  const { text } = textAfter(WHOLE, new Uint8Array([0x61, 0xf0]), true);
  assert.deepEqual([...text], [0x61, 0xf0]);
});

Deno.test("incompleteTail() counts the bytes of an incomplete character", () => {
  for (const text of ["", "a", "é", "€", "😀", "a😀"]) {
    const bytes = encoder.encode(text);
    assert.equal(incompleteTail(bytes), 0, text);
    const last = encoder.encode([...text].at(-1) ?? "").length;
    for (let cut = 1; cut < last; cut++) {
      assert.equal(incompleteTail(bytes.subarray(0, bytes.length - cut)), last - cut, text);
    }
  }
  assert.equal(incompleteTail(new Uint8Array([0x80, 0x80, 0x80, 0x80])), 0, "no beginning");
  assert.equal(incompleteTail(new Uint8Array([0x80])), 0);
});

Deno.test("incompleteTail() finds all incomplete characters", async () => {
  await fc.assert(fc.property(fc.string({ unit: anyCharacter }), fc.nat(), (text, at) => {
    const bytes = encoder.encode(text);
    const cut = bytes.subarray(0, at % (bytes.length + 1));
    const whole = cut.subarray(0, cut.length - incompleteTail(cut));
    assert.doesNotThrow(() => new TextDecoder("utf-8", { fatal: true }).decode(whole));
  }));
});
