import assert from "node:assert/strict";
import * as fc from "fast-check";
import { chunksOf } from "../transport/body.ts";
import { type Part, partsOf as partsByChunk, readMultipart, timedBodiesOf } from "./multipart.ts";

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
  await fc.assert(fc.property(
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

Deno.test("readMultipart() returns the same wherever a chunk ends, and notices each cut", async () => {
  const times = ["2030-01-31T14:05:00.123Z", "2030-01-31T14:05:00.123Z", "2031-01-01T00:00:00Z"];
  const sent = [...times, undefined].map((time, index) => ({
    contentType: "text/plain",
    offset: `0${index}`,
    time: time === undefined ? undefined : new Date(time),
    body: encoder.encode(["--\r\n", "", "\r\n\r\ncontent-type: a/b", "\r"][index]),
  }));
  const texts = sent.map(({ offset, body }, index) =>
    `--4f1c \r\nX-Content-Type: a/b\r\nCONTENT-TYPE:text/plain\r\nstream-first-offset: ${offset}` +
    `${times[index] ? `\r\nStream-Appended-At: ${times[index]}` : ""}\r\n\r\n` +
    `${decoder.decode(body)}\r\n`
  );
  const whole = encoder.encode(`${texts.join("")}--4f1c--\r\n`);
  for (let at = 0; at < whole.length; at++) {
    const parts = await Array.fromAsync(readMultipart(respond(whole, [at])));
    assert.deepEqual(parts, sent);
    assert.notEqual(parts[0]?.time, parts[1]?.time);
    for (const { body } of parts) assert.equal(body.buffer.byteLength, body.length);
    await assert.rejects(Array.fromAsync(readMultipart(respond(whole.slice(0, at)))), TypeError);
  }
});

Deno.test("partsOf() yields the parts that a chunk completes together", async () => {
  const part = "--4f1c\r\n\r\na\r\n";
  const body = encoder.encode(`${part.repeat(1_000)}--4f1c--\r\n`);
  const chunks = chunksOf(respond(body, [301 * part.length - 3]));
  const contentType = `multipart/mixed; boundary=${BOUNDARY}`;
  const counts = await Array.fromAsync(
    partsByChunk({ contentType, chunks }),
    (parts) => [...parts].length,
  );
  assert.deepEqual(counts, [300, 700]);
});

Deno.test("timedBodiesOf() returns the time of each part, wherever its header is", async () => {
  const part = fc.record({ timeMs: fc.nat(2), isLast: fc.boolean(), text: fc.string() });
  const contentType = `multipart/mixed; boundary=${BOUNDARY}`;
  await fc.assert(fc.property(fc.array(part), fc.array(fc.nat(90)), async (sent, sizes) => {
    const texts = sent.map(({ timeMs, isLast, text }) => {
      const time = timeMs === 0 ? "" : `\r\nStream-Appended-At: ${new Date(timeMs).toISOString()}`;
      return `--4f1c${time}${isLast ? "" : "\r\nOther: 1"}\r\n\r\n.${text}\r\n`;
    });
    const chunks = chunksOf(respond(encoder.encode(`${texts.join("")}--4f1c--\r\n`), sizes));
    const batches = await Array.fromAsync(
      timedBodiesOf({ contentType, chunks }),
      (one) => [...one],
    );
    assert.deepEqual(
      batches.flat().map(({ timeMs, body }) => [timeMs, decoder.decode(body)]),
      sent.map(({ timeMs, text }) => [timeMs, `.${text}`]),
    );
  }));
});
