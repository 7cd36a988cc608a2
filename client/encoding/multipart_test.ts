import assert from "node:assert/strict";
import fc from "fast-check";
import { type Part, readMultipart } from "./multipart.ts";

const BOUNDARY = "4f1c";
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A response that arrives in chunks of these sizes, followed by the rest. */
function respond(
  body: Uint8Array<ArrayBuffer>,
  sizes: readonly number[] = [],
): Response {
  const chunks = new ReadableStream({
    start(controller) {
      let at = 0;
      for (const size of [...sizes, body.length]) {
        controller.enqueue(body.subarray(at, at + size));
        at += size;
      }
      controller.close();
    },
  });
  const headers = { "content-type": `multipart/mixed; boundary=${BOUNDARY}` };
  return new Response(chunks, { headers });
}

async function partsOf(text: string): Promise<[type: string, body: string][]> {
  const parts = await Array.fromAsync(
    readMultipart(respond(encoder.encode(text))),
  );
  return parts.map((
    { contentType, body },
  ) => [contentType, decoder.decode(body)]);
}

Deno.test("readMultipart() returns each part with its type", async () => {
  const text = `--4f1c\r\nContent-Type: application/json\r\n\r\n{"a":1}\r\n` +
    `--4f1c\r\ncontent-type: text/plain\r\nX-Other: 1\r\n\r\n\r\n--4f1c\r\n\r\nb\r\n--4f1c--\r\n`;
  assert.deepEqual(await partsOf(text), [
    ["application/json", '{"a":1}'],
    ["text/plain", ""],
    ["", "b"],
  ]);
});

Deno.test("readMultipart() returns the offset and time of a message", async () => {
  const time = "2030-01-31T14:05:00.123Z";
  const text = `--4f1c\r\nContent-Type: text/plain\r\nStream-First-Offset: 0042\r\n` +
    `Stream-Appended-At: ${time}\r\n\r\na\r\n` +
    `--4f1c\r\n\r\nb\r\n--4f1c--\r\n`;
  const parts = await Array.fromAsync(readMultipart(respond(encoder.encode(text))));
  assert.deepEqual(parts.map(({ offset }) => offset), ["0042", undefined]);
  assert.deepEqual(parts.map((part) => part.time), [new Date(time), undefined]);
});

Deno.test("readMultipart() skips data before the first boundary and after the last one", async () => {
  assert.deepEqual(
    await partsOf("hello\r\n--4f1c\r\n\r\na\r\n--4f1c--\r\n--4f1c\r\n"),
    [[
      "",
      "a",
    ]],
  );
  assert.deepEqual(await partsOf("--4f1c--\r\n"), []);
});

Deno.test("readMultipart() returns any data unchanged, however it arrives", async () => {
  const part = fc.oneof(
    fc.uint8Array({ maxLength: 40 }),
    // Data that looks like the start of a boundary.
    fc.constantFrom(
      "\r",
      "\r\n",
      "\r\n--",
      "\r\n--4f1",
      "--4f1c",
      "\r\r\n--4f1d",
    ).map((text) => encoder.encode(text)),
  );
  await fc.assert(fc.asyncProperty(
    fc.array(part),
    fc.array(fc.integer({ min: 0, max: 30 })),
    async (parts, sizes) => {
      const head = encoder.encode("--4f1c\r\n\r\n");
      const between = encoder.encode("\r\n");
      const pieces = parts.flatMap((
        body,
      ) => [head, new Uint8Array(body), between]);
      const whole = new Blob([...pieces, "--4f1c--\r\n"]);
      const body = new Uint8Array(await whole.arrayBuffer());
      const read: Part[] = await Array.fromAsync(
        readMultipart(respond(body, sizes)),
      );
      assert.deepEqual(
        read.map((found) => [...found.body]),
        parts.map((sent) => [...sent]),
      );
    },
  ));
});

Deno.test("readMultipart() fails if the response ends too early, or isn't multipart", async () => {
  await assert.rejects(partsOf("--4f1c\r\n\r\na\r\n--4f1"), TypeError);
  await assert.rejects(Array.fromAsync(readMultipart(new Response("a"))), SyntaxError);
});
