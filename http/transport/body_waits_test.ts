import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { BodyReader } from "./body.ts";
import { BodyBudget, type BodyBudgetOptions, sharedBodyCount } from "./body_budget.ts";

const KiB = 2 ** 10, MiB = 2 ** 20;
const BYTES_MAX = 16 * MiB, WAIT_MS = 4_300, COMMIT_MS = 20;
const PIECE = new Uint8Array(64 * KiB);

interface Sending {
  readonly isChunked?: boolean;
  /** The client sends nothing more after this many bytes. */
  readonly stopsAt?: number;
  readonly signal?: AbortSignal;
  readonly sharesWindow?: boolean;
  readonly inBlocks?: boolean;
}

/** A shard whose clients send a piece every millisecond. */
function given(options: Partial<BodyBudgetOptions> = {}, clock = new SimClock()) {
  const budget = new BodyBudget({ bytesMax: BYTES_MAX, ...options });
  const reader = new BodyReader(clock, budget, undefined, WAIT_MS);
  const seen = { peakBytes: 0, sentBytes: 0, waitedMs: 0 };
  const upload = async (length: number, sending: Sending = {}): Promise<string> => {
    const { isChunked, stopsAt = Infinity, signal, sharesWindow, inBlocks } = sending;
    let sent = 0;
    const body = new ReadableStream<Uint8Array>(
      {
        async pull(controller) {
          await (sent < stopsAt ? pause(clock, 1) : new Promise(() => {}));
          seen.peakBytes = Math.max(seen.peakBytes, budget.bytes);
          if (sent === length) return controller.close();
          const piece = PIECE.subarray(0, length - sent);
          sent += piece.length;
          seen.sentBytes += piece.length;
          controller.enqueue(piece);
        },
      },
      { highWaterMark: 0 },
    );
    const headers = new Headers(isChunked ? {} : { "content-length": `${length}` });
    const request = new Request("http://node/", { method: "POST", body, headers, signal });
    Object.assign(request, { sharesWindow });
    const result =
      await (inBlocks
        ? reader.readBlocks(request, length, () => {})
        : reader.read(request, length));
    seen.waitedMs = Math.max(seen.waitedMs, reader.waitedMs(request));
    if (typeof result === "string") return result;
    await budget.hold(length, () => pause(clock, COMMIT_MS));
    return "stored";
  };
  const burst = (count: number, length: number, sending?: Sending) =>
    Promise.all(Array.from({ length: count }, () => upload(length, sending)));
  return { clock, budget, reader, seen, upload, burst };
}

for (const [count, length] of [[60, MiB], [10, 5 * MiB], [2, 20 * MiB]] as const) {
  for (const sending of [{}, { isChunked: true }, { inBlocks: true }]) {
    const kind = Object.keys(sending)[0] ?? "plain";
    Deno.test(`${count} bodies of ${length} bytes wait for each other (${kind})`, async () => {
      const { clock, budget, seen, burst } = given();
      const results = await clock.until(burst(count, length, sending));
      assert.deepEqual(new Set(results), new Set(["stored"]));
      assert.ok(seen.waitedMs > 0 && seen.waitedMs < WAIT_MS, `${seen.waitedMs} ms`);
      assert.ok(seen.peakBytes <= BYTES_MAX + length, `${seen.peakBytes} bytes`);
      assert.equal(budget.bytes, 0);
    });
  }
}

Deno.test("partly read bodies finish if the limit shrinks, also in several shards", async () => {
  let freeBytes = Infinity;
  const options = { shared: sharedBodyCount(), freeBytes: () => freeBytes }, one = given(options);
  const { clock } = one, shards = [one, given(options, clock)];
  const results = Promise.all(shards.map(({ burst }) => burst(3, 5 * MiB)));
  await clock.run(40);
  freeBytes = 0;
  assert.deepEqual(new Set((await clock.until(results)).flat()), new Set(["stored"]));
  assert.ok(clock.monotonicMs() < 1_000, `${clock.monotonicMs()} ms`);
  assert.deepEqual([options.shared[0], options.shared[1], one.budget.turn.id], [0, 0, undefined]);
});

Deno.test("a body waits unread until the deadline, while short ones pass", async () => {
  const { clock, budget, reader, seen, upload } = given();
  for (let count = 0; count < 16; count++) budget.add(MiB);
  const large = upload(MiB);
  await clock.run(100);
  assert.equal(await clock.until(upload(KiB)), "stored");
  assert.ok(clock.monotonicMs() < 110 + COMMIT_MS);
  assert.equal(await clock.until(large), "overloaded");
  assert.deepEqual([clock.monotonicMs(), seen.sentBytes, reader.refused], [WAIT_MS, KiB, 1]);
});

Deno.test("small bodies don't wait during a burst of large ones", async () => {
  const { clock, upload, burst } = given();
  const results = burst(10, 10 * MiB, { isChunked: true });
  for (let count = 0; count < 20; count++) {
    const sinceMs = clock.monotonicMs();
    assert.equal(await clock.until(upload(count % 2 ? KiB : 60 * KiB)), "stored");
    assert.equal(clock.monotonicMs() - sinceMs, COMMIT_MS + 2);
  }
  assert.deepEqual(new Set(await clock.until(results)), new Set(["stored"]));
});

Deno.test("clients that stop sending don't hold back a burst", async () => {
  const { clock, reader, burst } = given();
  const stopped = burst(20, 10 * MiB, { stopsAt: 256 * KiB });
  await clock.run(100);
  const results = await clock.until(burst(40, MiB, { isChunked: true }));
  assert.deepEqual(new Set(results), new Set(["stored"]));
  assert.ok(clock.monotonicMs() < WAIT_MS, `${clock.monotonicMs()} ms`);
  reader.close();
  assert.deepEqual(new Set(await stopped), new Set(["request_timeout"]));
});

Deno.test("a wait ends when its client leaves or the server stops", async () => {
  const { clock, budget, reader, upload } = given(), leaving = new AbortController();
  const left = upload(5 * MiB, { signal: leaving.signal });
  await clock.run(10);
  budget.add(BYTES_MAX);
  const stopped = upload(5 * MiB);
  await clock.run(100);
  leaving.abort();
  assert.equal(await clock.until(left), "body_broken_off");
  assert.deepEqual([budget.bytes, clock.monotonicMs() < 130], [BYTES_MAX, true]);
  await clock.until(reader.settle());
  assert.equal(await clock.until(stopped), "shutting_down");
  const closed = upload(5 * MiB);
  reader.close();
  assert.deepEqual([await closed, reader.refused], ["request_timeout", 0]);
});

Deno.test("a body is refused at once if too many wait, or if it would block its connection", async () => {
  const { clock, budget, reader, upload, burst } = given();
  budget.add(BYTES_MAX);
  assert.equal(await upload(5 * MiB, { sharesWindow: true }), "overloaded");
  const results = burst(130, 5 * MiB);
  await clock.run(0);
  assert.equal(reader.refused, 1 + 2);
  await clock.until(results);
});

Deno.test("no body exceeds the limit while flushes have to make room", async () => {
  let hasBacklog = true, freeBytes = Infinity;
  const { clock, budget, burst } = given({
    freeBytes: () => freeBytes,
    hasBacklog: () => hasBacklog,
  });
  const results = burst(8, MiB, { isChunked: true });
  await clock.run(8);
  freeBytes = 0;
  const { bytes } = budget;
  await clock.run(2_000);
  assert.deepEqual([budget.bytes, bytes > BYTES_MAX / 8], [bytes, true]);
  hasBacklog = false;
  assert.deepEqual(new Set(await clock.until(results)), new Set(["stored"]));
});

Deno.test("a body that arrives quickly keeps its turn to exceed the limit", async () => {
  const { clock, seen, burst } = given({ bytesMax: 64 * MiB, freeBytes: () => 64 * MiB });
  const results = await clock.until(burst(4, 30 * MiB, { isChunked: true }));
  assert.deepEqual(new Set(results), new Set(["stored"]));
  assert.ok(seen.peakBytes <= (16 + 30) * MiB, `${seen.peakBytes} bytes`);
});

Deno.test("a very large body that has waited only goes on if the process has memory for it", async () => {
  let freeBytes = -20 * MiB;
  const { clock, burst, seen } = given({ freeBytes: () => freeBytes, reservedFor: 10 * MiB });
  assert.deepEqual(await clock.until(burst(3, 4 * MiB)), ["stored", "stored", "stored"]);
  seen.sentBytes = 0;
  const results = burst(3, 10 * MiB);
  await clock.run(2_000);
  assert.ok(seen.sentBytes < 15 * MiB, `${seen.sentBytes} bytes`);
  freeBytes = 0;
  assert.deepEqual(await clock.until(results), ["stored", "stored", "stored"]);
});
