import assert from "node:assert/strict";
import * as fc from "fast-check";
import { decodeText, DuplicateKey, parseJsonc } from "./jsonc.ts";

Deno.test("parseJsonc() allows comments and trailing commas", () => {
  const text = '{ // one\n "a": [1, 2, /* two */ ], /* three\n */ "b": 3, \n}';
  assert.deepEqual(parseJsonc(text), { a: [1, 2], b: 3 });
});

Deno.test("parseJsonc() doesn't change strings that look like comments or commas", () => {
  const value = { url: "http://a//b", "/* c */": ",]", quote: '\\"// ,}' };
  assert.deepEqual(parseJsonc(JSON.stringify(value)), value);
});

Deno.test("parseJsonc() reads JSON like JSON.parse()", async () => {
  await fc.assert(fc.property(fc.json(), (text) => {
    assert.deepEqual(parseJsonc(text), JSON.parse(text));
  }));
});

Deno.test("parseJsonc() throws when the text is broken", () => {
  for (const text of ["", "{", "{,}", '{"a": /* }', "[1,,2]"]) {
    assert.throws(() => parseJsonc(text), SyntaxError, text);
  }
});

Deno.test("parseJsonc() refuses duplicate keys", () => {
  const text = '{"a": [{"b": 1}, {"b": "{"}], // c\n  "c": {"a": 1, "\\u0061b": 2}, "a" : []}';
  assert.throws(() => parseJsonc(text), {
    message: 'the key "a" is there twice, again at line 2 column 32',
  });
  assert.throws(() => parseJsonc('{"ab": 1, "\\u0061b": 2}'), DuplicateKey);
});

Deno.test("decodeText() reads a file as editors and shells save it", () => {
  const text = '{"a": "é"}\r\n';
  const utf16 = (isLittle: boolean, mark: string) => {
    const units = new DataView(new ArrayBuffer(2 * (mark + text).length));
    Array.from(mark + text, (unit, at) => units.setUint16(2 * at, unit.charCodeAt(0), isLittle));
    return new Uint8Array(units.buffer);
  };
  const utf8 = (text: string) => new TextEncoder().encode(text);
  const saved = [utf8(text), utf8(`\ufeff${text}`)];
  for (const mark of ["", "\ufeff"]) saved.push(utf16(true, mark), utf16(false, mark));
  for (const bytes of saved) assert.equal(decodeText(bytes), text);
  assert.equal(decodeText(new Uint8Array(0)), "");
  assert.deepEqual(parseJsonc('\ufeff{"a": 1 // one\r, "b": 2}'), { a: 1, b: 2 });
  const latin1 = Uint8Array.from(text, (unit) => unit.charCodeAt(0));
  assert.throws(() => decodeText(latin1), /not UTF-8; save the file as UTF-8/);
});
