import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import * as Y from "yjs";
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

Deno.test("isBinary() accepts stray control bytes in a log", () => {
  const lines = "a line\n".repeat(100);
  for (const stray of ["\0", "\x04", "\x04\b\b", ".\0./a\0./b\0", "a\0b\x04c\x01d"]) {
    for (const log of [`${stray}ok\n`, stray + lines, `${lines}${stray}Ren\xe9e\n${lines}cut`]) {
      assert.equal(isBinary(bytesOf(log)), false, JSON.stringify(log));
    }
  }
  assert.equal(isBinary(bytesOf(lines + "\0".repeat(4_096) + lines)), false);
  assert.equal(isBinary(bytesOf("www/a\0".repeat(1_000))), false);
});

Deno.test("isBinary() finds Yjs updates of any size and content type", () => {
  for (const clientID of [1, 65, 300, 0xfedcba98]) {
    const doc = Object.assign(new Y.Doc(), { clientID }), updates: Uint8Array[] = [];
    doc.on("update", (update) => updates.push(update));
    doc.on("updateV2", (update) => updates.push(update));
    for (const text of ["a line\n".repeat(1_000), "x", "a secret\n", "a line\n".repeat(1_000)]) {
      doc.getText("text").insert(3, text);
    }
    for (const update of [...updates, Y.encodeStateAsUpdate(doc)]) {
      for (const type of ["", "text/plain"]) assert.ok(isBinary(update, type), `${clientID}`);
    }
  }
});

Deno.test("isBinary() finds archives, images and records", () => {
  const lines = "a line\n".repeat(1_000);
  const tar = `${"folder/".repeat(9).padEnd(257, "\0")}ustar`;
  for (const header of [tar, "PK\x03\x04", "\xff\xd8\xff\xe0\0\x10JFIF", "%PDF-1.7\n"]) {
    assert.equal(isBinary(bytesOf(header + lines)), true, header);
  }
  const numbers = Array.from({ length: 1_000 }, (_, at) => at ** 3).join();
  assert.equal(isBinary(Buffer.concat([bytesOf("a line\n".repeat(9)), gzipSync(numbers)])), true);
  assert.equal(isBinary(bytesOf(`\n(${"x".repeat(40)}\x10\x01`)), true);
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
