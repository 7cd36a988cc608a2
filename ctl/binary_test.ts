import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { isBinary, readableText } from "./binary.ts";

const bytesOf = (text: string): Uint8Array => Buffer.from(text, "latin1");

Deno.test("isBinary() accepts the output of programs, whatever its encoding", () => {
  const logs = ["", "\x1b[1mok\x1b[m\x0f\x07\b\t\f\r\n", "\xdcber Ren\xe9e\n", "5 \xe2\x82"];
  for (const log of logs) assert.equal(isBinary(bytesOf(log)), false, log);
});

Deno.test("isBinary() finds a short header before a long text", () => {
  for (const header of ["loro\0\0", "\x12\x7f", "\x89DOC\xf3\x9c"]) {
    assert.equal(isBinary(bytesOf(header + "a line\n".repeat(1_000))), true, header);
  }
  assert.equal(isBinary(bytesOf("DOC\xf3\x9c\xff text")), true);
});

Deno.test("isBinary() needs more evidence against a content type for text", () => {
  assert.equal(isBinary(bytesOf("a\0b\0"), "text/plain"), false);
  assert.equal(isBinary(bytesOf("Ren\xe9e"), "text/plain"), false);
  assert.equal(isBinary(bytesOf("\x85oJ\x83\x01\0 text"), "text/plain"), true);
});

Deno.test("readableText() decodes text with invalid bytes, but not binary data", () => {
  assert.equal(readableText(bytesOf("Ren\xe9e")), "Ren\ufffde");
  assert.equal(readableText(bytesOf("\xa9 2030\0 ERROR")), "\ufffd 2030\0 ERROR");
  assert.equal(readableText(bytesOf("E \xee\xf8\xe8\xe1\n")), `E ${"\ufffd".repeat(4)}\n`);
  const numbers = Array.from({ length: 1_000 }, (_, at) => at ** 3).join();
  assert.equal(readableText(gzipSync(numbers)), undefined);
});
