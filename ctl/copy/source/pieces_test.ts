import assert from "node:assert/strict";
import * as fc from "fast-check";
import { COPY_BATCH_MESSAGES_MAX } from "../../../protocol/mod.ts";
import { ByteGatherer, inBatches, JsonGatherer, type Piece, skipping } from "./pieces.ts";

const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { fatal: true });

function messagesOf(pieces: readonly Piece[]): string[] {
  return pieces.flatMap(({ bytes, lengths }) => {
    let at = 0;
    return lengths.map((length) => decoder.decode(bytes.subarray(at, at += length)));
  });
}

Deno.test("JsonGatherer finds the same messages, wherever a response is cut into chunks", async () => {
  await fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.nat(9), fc.boolean(), (values, size, isArray) => {
      const texts = values.map((value) => JSON.stringify(value));
      const bytes = encoder.encode(
        isArray ? JSON.stringify(values, null, "\t") : texts.map((text) => `${text}\r\n`).join(""),
      );
      const gatherer = new JsonGatherer(isArray ? "array" : "lines"), pieces: Piece[] = [];
      for (let at = 0; at < bytes.length; at += size + 1) {
        assert.equal(gatherer.endResponse(), !isArray || at === 0);
        gatherer.add(bytes.subarray(at, at + size + 1));
        if (at % 3 === 0) pieces.push(gatherer.take());
      }
      assert.ok(gatherer.endResponse() && !gatherer.isWithinMessage);
      assert.deepEqual(messagesOf([...pieces, gatherer.take()]), texts.map((text) => `${text},`));
    }),
  );
});

Deno.test("ByteGatherer cuts long responses between lines, or else between characters", () => {
  for (const unit of ["€".repeat(300) + "\n", "€"]) {
    const text = unit.repeat(1_500_000 / unit.length), gatherer = new ByteGatherer();
    gatherer.add(encoder.encode(text));
    gatherer.endResponse();
    const messages = messagesOf([gatherer.take()]);
    assert.deepEqual(messages.map((message) => message.length % unit.length), [0, 0]);
    assert.ok(messages.join("") === text);
  }
});

Deno.test("skipping() leaves out bytes, and keeps the offsets that follow them", async () => {
  const pieces = [
    { bytes: encoder.encode("abc"), lengths: [1, 2], offset: "x" },
    { bytes: encoder.encode("de"), lengths: [2], offset: "y" },
  ];
  const wanted = ["a bc de xy", "bc de xy", "c de xy", "de xy", "e y", "y", ""];
  for (const [count, text] of wanted.entries()) {
    const left = await Array.fromAsync(skipping(ReadableStream.from(pieces), count));
    assert.equal([...messagesOf(left), left.map(({ offset }) => offset).join("")].join(" "), text);
  }
});

Deno.test("inBatches() gives only the last part of a piece its offset", async () => {
  const count = 2 * COPY_BATCH_MESSAGES_MAX + 1;
  const piece = { bytes: new Uint8Array(2 * count), lengths: Array(count).fill(2), offset: "x" };
  const parts = await Array.fromAsync(inBatches(ReadableStream.from([piece])));
  const full = [2 * COPY_BATCH_MESSAGES_MAX, COPY_BATCH_MESSAGES_MAX, undefined];
  assert.deepEqual(
    parts.map(({ bytes, lengths, offset }) => [bytes.length, lengths.length, offset]),
    [full, full, [2, 1, "x"]],
  );
});
