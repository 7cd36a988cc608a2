import assert from "node:assert/strict";
import { MessageReader } from "./message_reader.ts";

/** Cuts stored messages into stretches of `size` bytes, and reads them. */
function read(stored: readonly string[], size: number, isJson: boolean) {
  const bytes = new TextEncoder().encode(stored.join(""));
  const ends: number[] = [];
  for (const message of stored) ends.push((ends.at(-1) ?? 0) + message.length);
  const reader = new MessageReader(isJson);
  for (let from = 0; from < bytes.length; from += size) {
    const within = ends.filter((end) => end > from && end <= from + size);
    const counted = Uint32Array.from(within, (end) => end - from);
    Array.from(reader.add({ bytes: bytes.subarray(from, from + size), ends: counted }));
  }
  const total = reader.bytes;
  const { messages, lengths } = reader.take();
  assert.equal(reader.bytes, 0);
  return { texts: messages.map((message) => new TextDecoder().decode(message)), lengths, total };
}

Deno.test("MessageReader finds the same messages, however they are cut into stretches", () => {
  for (const size of [1, 2, 3, 5, 100]) {
    const json = read(["1,", "[22],", '{"a":3},'], size, true);
    assert.deepEqual(json, { texts: ["1", "[22]", '{"a":3}'], lengths: [2, 5, 8], total: 15 });
    const text = read(["a,", "bcd"], size, false);
    assert.deepEqual(text, { texts: ["a,", "bcd"], lengths: [2, 3], total: 5 });
  }
});

Deno.test("MessageReader can pause within a stretch of many short messages", () => {
  const reader = new MessageReader(false), bytes = new Uint8Array(3_000);
  const steps = reader.add({ bytes, ends: Uint32Array.from(bytes, (_, n) => n + 1) });
  assert.deepEqual([...steps.map(() => reader.count), reader.count], [1_024, 2_048, 3_000]);
});
