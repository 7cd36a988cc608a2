import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { isLong } from "../../tests/long.ts";
import { lineOn, twoEnds } from "../../tests/fixtures/lines.ts";

/** Lengths around those where the ring wraps, is full, or is too small. */
const LENGTHS = [1, 3, 4, 300, 262_139, 262_140, 262_141, 262_144, 1, 1_000_000, 70_000, 4_092, 2];

function messageOf(length: number, seed: number): Uint8Array {
  const message = new Uint8Array(length);
  for (let at = 0; at < length; at++) message[at] = at * 7 + seed;
  return message;
}

for (const busy of [true, false]) {
  Deno.test(`a ${busy ? "busy" : "quiet"} line brings messages of any length to another thread and back`, async () => {
    const [near, far] = twoEnds(busy);
    const url = new URL("../../tests/fixtures/line_echo.ts", import.meta.url);
    const worker = new Worker(url, { type: "module" });
    worker.postMessage(far);
    const line = lineOn(near);
    const sent = Array.from(
      { length: isLong ? 200 : 5 * LENGTHS.length },
      (_, at) => messageOf((LENGTHS[at % LENGTHS.length] ?? 0) + at % 5, at),
    );
    const received = await new Promise<Uint8Array[]>((resolve) => {
      const messages: Uint8Array[] = [];
      line.receive((message) => {
        if (messages.push(message) === sent.length) resolve(messages);
      });
      for (const message of sent) line.send([message]);
    });
    for (const [at, message] of sent.entries()) {
      assert.equal(Buffer.compare(received[at] ?? new Uint8Array(), message), 0, `message ${at}`);
    }
    line.close();
    worker.terminate();
  });
}

Deno.test("messages overtake bulk messages, but don't starve them", async () => {
  const [near, far] = twoEnds(false);
  const [one, other] = [lineOn(near), lineOn(far)];
  const bulk = [10_000, 10_001, 10_002].map((length) => messageOf(length, 1));
  for (const message of bulk) one.sendBulk([message.subarray(0, 5_000), message.subarray(5_000)]);
  // There is always a message that waits for room.
  for (let n = 0; n < 2; n++) one.send([messageOf(9_000, 2)]);
  const received: Uint8Array[] = [];
  await new Promise<void>((resolve) =>
    other.receive((message) => {
      if (received.push(message) === 10) resolve();
      if (message.length === 9_000) one.send([message]);
    })
  );
  one.close();
  other.close();
  assert.deepEqual(received.slice(0, 3).map(({ length }) => length), [10_000, 9_000, 9_000]);
  assert.deepEqual(received.filter(({ length }) => length !== 9_000), bulk);
});

Deno.test("what was sent before close() still arrives, and nothing later", async () => {
  const [near, far] = twoEnds(true);
  const [one, other] = [lineOn(near), lineOn(far)];
  one.send([messageOf(5, 1)]);
  one.close();
  one.send([messageOf(6, 1)]);
  const received: number[] = [];
  const first = Promise.withResolvers<void>();
  other.receive(({ length }) => {
    received.push(length);
    first.resolve();
  });
  await first.promise;
  await new Promise((resolve) => setTimeout(resolve, 20));
  assert.deepEqual(received, [5]);
  other.close();
});
