import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { PIECE_BYTES } from "../copy/source/pieces.ts";
import type { SourceDescription, SourceStream } from "../copy/source/source.ts";
import { maskedStream } from "./masked_stream.ts";
import { Secret } from "./secret.ts";

const JSON_TYPE = "application/json";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

function sourceOf(content_type: string, pages: readonly Uint8Array[][], base = ""): SourceStream {
  return {
    description: { content_type } as SourceDescription,
    read: () =>
      ReadableStream.from(pages.map((messages) => ({
        bytes: new Uint8Array(Buffer.concat(messages)),
        lengths: messages.map(({ length }) => length),
      }))),
    base: () => Promise.resolve(bytesOf(base)),
    module: () => assert.fail(),
    scheduled: () => assert.fail(),
  };
}

async function maskPages(secret: string, type: string, pages: readonly Uint8Array[][]) {
  const masked = maskedStream(sourceOf(type, pages), new Secret(bytesOf(secret)));
  // Copy each piece at once, because it must be final when it is yielded.
  const pieces = await Array.fromAsync(masked.read(""), ({ bytes }) => bytes.slice());
  return { text: Buffer.concat(pieces).toString(), matches: masked.matches.inMessages };
}

function mask(secret: string, type: string, ...messages: string[]) {
  return maskPages(secret, type, [
    messages.map((one) => bytesOf(type === JSON_TYPE ? `${one},` : one)),
  ]);
}

Deno.test("maskedStream() masks each way to escape a secret with as many stars", async () => {
  const secret = 'k/ü"😀\\\n<';
  const forms = [
    String.raw`k/ü\"😀\\\n<`,
    String.raw`k\/\u00fc\"\ud83d\ude00\\\n\u003c`,
    String.raw`\u006b\u002F\u00FC\u0022\uD83D\uDE00\u005C\u000A\u003C`,
    String.raw`k/ü\"😀\\\r\n<`,
  ];
  for (const form of forms) {
    let [before, after] = [form, "*".repeat(bytesOf(form).length)].map((text) =>
      `"\\\\${text}\\t"`
    );
    for (let depth = 0; depth < 4; depth++) {
      const { text, matches } = await mask(secret, JSON_TYPE, `${before}`);
      assert.equal(bytesOf(text).length, bytesOf(`${before},`).length);
      assert.deepEqual([text.replace(/\*+/, "*"), matches], [`${after?.replace(/\*+/, "*")},`, 1]);
      [before, after] = [before, after].map((json) => JSON.stringify({ json }));
    }
  }
});

Deno.test("maskedStream() masks all of overlapping matches, and counts adjacent ones", async () => {
  assert.deepEqual(await mask("aba", "text/plain", "xababa abaaba ab"), {
    text: "x***** ****** ab",
    matches: 3,
  });
});

Deno.test("maskedStream() gives the same result however bytes are cut into pages", async () => {
  const parts = fc.constantFrom(
    "ü/a",
    "\\u00fc\\/a",
    "\\\\u00FC/a",
    "\\",
    "ü",
    "a",
    "x".repeat(300),
  );
  const cuts = fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(parts, { maxLength: 30 }), cuts, async (texts, sizes) => {
      const all = bytesOf(texts.join("")), pages: Uint8Array[][] = [];
      for (let at = 0; at < all.length;) {
        pages.push([all.subarray(at, at += sizes[pages.length % sizes.length] ?? 1)]);
      }
      const whole = await maskPages("ü/a", "text/plain", [[all]]);
      assert.deepEqual(await maskPages("ü/a", "text/plain", pages), whole);
      assert.doesNotMatch(whole.text, /(ü|u00fc)\\?\/a/i);
    }),
    { examples: [[["\\", "\\\\u00FC/a", "x".repeat(300)], [1]]] },
  );
});

Deno.test("maskedStream() only reads one page ahead", async () => {
  let read = 0, yielded = 0;
  const source: SourceStream = {
    ...sourceOf("text/plain", []),
    async *read() {
      while (read++ < 20) yield { bytes: new Uint8Array(10_000), lengths: [10_000] };
    },
  };
  for await (const _ of maskedStream(source, new Secret(bytesOf("key"))).read("")) {
    assert.ok(read <= ++yielded + 1);
  }
  assert.equal(yielded, 20);
});

Deno.test("maskedStream() masks a secret anywhere in a large snapshot", async () => {
  const padding = "x".repeat(PIECE_BYTES - 4);
  const source = sourceOf(JSON_TYPE, [], `"${padding}secret${padding}secret"`);
  const masked = maskedStream(source, new Secret(bytesOf("secret")));
  assert.equal(Buffer.from(await masked.base()).toString(), `"${padding}******${padding}******"`);
  assert.equal(masked.matches.inBase, 2);
});

Deno.test("maskedStream() doesn't join JSON messages", async () => {
  assert.deepEqual(await mask('a","b', JSON_TYPE, '"a"', '"b"'), { text: '"a","b",', matches: 0 });
});

Deno.test("maskedStream() throws if JSON would become invalid", async () => {
  for (const type of [JSON_TYPE, "application/ld+json"]) {
    await assert.rejects(mask("1234", type, '"1234"', '{"pin":1234}'), /invalid JSON/);
    await assert.rejects(mask("nabc", type, '"\\nabc"'), /invalid JSON/);
    await assert.rejects(mask("00fc", type, '"\\u00fc"'), /invalid JSON/);
  }
  const masked = maskedStream(sourceOf(JSON_TYPE, [], "[1234]"), new Secret(bytesOf("1234")));
  await assert.rejects(masked.base(), /invalid JSON/);
  assert.equal((await mask("1234", "text/plain", "1234")).text, "****");
});

Deno.test("Secret ignores what editors add, and refuses a text that hides nothing", async () => {
  for (const input of ["a b", "a b\n", "a b\r\n", "\ufeffa b\n\n"]) {
    assert.equal((await mask(input, "text/plain", "a b\na b")).text, "***\n***");
  }
  assert.equal((await mask("a\r\nb\r\n", "text/plain", "a\nb a\r\nb")).text, "*** ****");
  for (const input of ["", "\n", " \n", "***\n"]) {
    assert.throws(() => new Secret(bytesOf(input)), /is empty/);
  }
});

Deno.test("Secret refuses one line with white space at an end", () => {
  for (
    const input of ["key \r\n", " key\n", "key\t", "\nkey", "key\n \n", "key\u00a0", "\u200bkey"]
  ) {
    assert.throws(() => new Secret(bytesOf(input)), /remove the white space/);
  }
  // The last byte of this letter is a space in Latin-1.
  for (const input of ["voilà", "  a\n  b "]) {
    assert.equal(new Secret(bytesOf(input)).findIn(bytesOf(input)).length, 1);
  }
});

const KEY_LINES = [
  `${"Ab3/+xyz".repeat(8)}`,
  `${"Qr".repeat(15)}==`,
  "0f".repeat(16),
  "aB3-_z".repeat(6),
];
const OTHER_LINES = [
  "-----BEGIN OPENSSH PRIVATE KEY-----",
  '"project_id": "a-long-name-of-a-project",',
  "x".repeat(31),
  "-".repeat(40),
  "a_long_name_that_other_lines_have_too",
];

Deno.test("maskedStream() masks the Base64 and hex lines of a secret alone, and no others", async () => {
  const log = (lines: string[]): string => lines.map((line) => `#7 0.3 ${line}\n`).join("");
  const lines = [...OTHER_LINES, ...KEY_LINES];
  const expected = log([...OTHER_LINES, ...KEY_LINES.map(({ length }) => "*".repeat(length))]);
  for (const separator of ["\n", "\r\n", " \n    "]) {
    const secret = lines.join(separator);
    assert.deepEqual(await mask(secret, "text/plain", log(lines)), { text: expected, matches: 4 });
    const { text } = await mask(secret, JSON_TYPE, JSON.stringify(log(lines)));
    assert.equal(text, `${JSON.stringify(expected)},`);
  }
});

Deno.test("maskedStream() counts a whole key once, even if its lines arrive first", async () => {
  const key = [...KEY_LINES, "end"].join("\n");
  const pages = key.split(/(?=\n)/).map((line) => [bytesOf(line)]);
  assert.deepEqual(await maskPages(key, "text/plain", pages), {
    text: "*".repeat(key.length),
    matches: 1,
  });
});

Deno.test("maskedStream() says whether a match is in binary data", async () => {
  const rows: [boolean, ...messages: string[]][] = [
    [true, "text\n", "\0\0\0\x06secret"],
    [true, "text\n", "\0\0\0\x06sec", "ret"],
    [true, "\x89DOC\0\x01", "text\n", "the secret in the middle of a file\n"],
    [true, "\x81\xa3key\xa6secret"],
    [true, "text\n", "loro\0\0\0\0the secret\n"],
    [false, "1\n2\nwww\0www/a\0\n1\n2\nthe secret\n"],
    [false, "text\n", "\0\0\0\x04the secret\n"],
    [false, "text\n", "\0\x01\x02", "the secret\n"],
    [false, "\x1b[32mRen\xe9e has the secret\x1b[0m\r\n"],
    [false, "5 \xe2", "\x82\xac for the secret \xe2\x82", "\xac"],
  ];
  for (const [expected, ...texts] of rows) {
    const messages = texts.map((text) => Buffer.from(text, "latin1"));
    for (const pages of [[messages], messages.map((one) => [one])]) {
      const source = sourceOf("application/octet-stream", pages);
      const masked = maskedStream(source, new Secret(bytesOf("secret")));
      await Array.fromAsync(masked.read(""));
      assert.deepEqual(masked.matches, { inMessages: 1, inBase: 0, isInBinary: expected });
    }
  }
});
