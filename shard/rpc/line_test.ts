import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { isLong } from "../../tests/long.ts";
import { Line, newLine } from "./line.ts";

/** Lengths around those where the ring wraps, is full, or is too small. */
const LENGTHS = [1, 3, 4, 300, 262_139, 262_140, 262_141, 262_144, 1, 1_000_000, 70_000, 4_092, 2];

function messageOf(length: number, seed: number): Uint8Array {
  const message = new Uint8Array(length);
  for (let at = 0; at < length; at++) message[at] = at * 7 + seed;
  return message;
}

for (const busy of [true, false]) {
  Deno.test(`a ${busy ? "busy" : "quiet"} line brings messages of any length to another thread and back`, async () => {
    const [near, far] = newLine(busy);
    const url = new URL("../../tests/fixtures/line_echo.ts", import.meta.url);
    const worker = new Worker(url, { type: "module" });
    worker.postMessage(far);
    const line = new Line(near, setImmediate);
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

Deno.test("what was sent before close() still arrives, and nothing later", async () => {
  const [near, far] = newLine(true);
  const [one, other] = [new Line(near, setImmediate), new Line(far, setImmediate)];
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
