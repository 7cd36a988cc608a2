import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { APPEND_WAIT_MS_MAX, IN_FLIGHT_MIN } from "../../shard/load/admission.ts";
import { batchOf } from "../../tests/fixtures/batch.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { givenWriteQueue, occupy } from "../../tests/fixtures/write_queue.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpSettings } from "../settings.ts";
import { BYTES_PER_COST } from "./fairness.ts";
import {
  AHEAD_MAX,
  BATCH_COST,
  type EarlyWrite,
  LONG_BACKLOG,
  REJECTION_DELAY_MS,
  REQUEST_BYTES,
  SHARED_FACTOR,
  WAIT_MS_MAX,
} from "./write_queue.ts";

const A = "/v1/stream/demo/a";
const DEADLINE_MS = APPEND_WAIT_MS_MAX + WAIT_MS_MAX;
const TEXT = { "content-type": "text/plain" };
/** The parts of an exchange that the queue uses. */
const EXCHANGE = { request: new Request("http://node/") } as unknown as Exchange;

type Sent = [method: string, path: string, body?: string | Uint8Array<ArrayBuffer>, more?: object];

const multiWrite = (text: string): Sent => {
  const items = Array.from(text, () => ({ path: A, headers: TEXT, length: 1 }));
  return ["POST", "/__ursula/writes", `${JSON.stringify(items)}\n${text}`];
};

/** A node with the stream `A`, on which no write starts until `release()` is called. */
async function occupied(settings: Partial<HttpSettings> = {}) {
  const node = await givenPlane(settings);
  await node.ask("PUT", A);
  const sendFrom = (hostname: string, ...[method, path, body = "", more]: Sent) => {
    const headers = { ...TEXT, "content-length": `${body.length}`, ...more };
    const request = new Request(`http://node${path}`, { method, body, headers });
    return node.plane.fetch(request, { remoteAddr: { hostname, port: 1 } });
  };
  return {
    ...node,
    sendFrom,
    send: (...sent: Sent) => sendFrom("backend", ...sent),
    release: occupy(node.runtime.admission),
    read: async (path = A) => await node.clock.until((await node.ask("GET", path)).text()),
    async [Symbol.asyncDispose]() {
      await node.close();
      assert.deepEqual(node.errors, []);
    },
  };
}

Deno.test("a write starts at once if there is room, without identifying its caller", () => {
  const queue = givenWriteQueue({ callerOf: () => assert.fail() });
  const started: number[] = [];
  for (const bytes of [1, 32 << 20]) {
    void queue.run(EXCHANGE, "a", bytes, () => Promise.resolve(started.push(bytes)));
  }
  assert.deepEqual(started, [1, 32 << 20]);
});

/** A queue with a burst of 2,000 writes, which never end, and of which `IN_FLIGHT_MIN` have begun. */
function givenBurst() {
  const clock = new SimClock(), started: string[] = [];
  let caller = "", sent = 0;
  const queue = givenWriteQueue({ clock, groupOf: Number, callerOf: () => caller });
  const send = (from: string): void => {
    caller = from;
    void queue.run(EXCHANGE, `${sent++}`, 0, () => new Promise(() => started.push(from)));
  };
  while (sent < 2_000) send("heavy");
  assert.equal(started.length, IN_FLIGHT_MIN);
  const nextBatch = async (): Promise<number> => {
    const before = started.length;
    while (started.length === before) await clock.step();
    return started.length - before;
  };
  return { clock, started, send, nextBatch };
}

Deno.test("a burst starts in batches", async () => {
  const { clock, started, nextBatch } = givenBurst();
  assert.equal(await nextBatch(), BATCH_COST);
  await clock.run(1);
  assert.equal(started.length, 2_000);
});

Deno.test("a few callers without a backlog start one write ahead of each batch", async () => {
  const { started, send, nextBatch } = givenBurst();
  for (const round of ["a", "b"]) {
    const before = started.length, callers = Array.from({ length: 50 }, (_, n) => round + n);
    for (const caller of ["heavy", ...callers]) [caller, caller].forEach(send);
    assert.deepEqual(started.slice(before), callers.slice(0, AHEAD_MAX));
    assert.equal(await nextBatch(), BATCH_COST / SHARED_FACTOR);
  }
});

Deno.test("with several callers, only a long backlog of small writes starts in full batches", async () => {
  const long = 2 * LONG_BACKLOG;
  const cases = [[long, 0, BATCH_COST], [long, BYTES_PER_COST, 52], [1_000, 0, 64]] as const;
  for (const [count, bytes, batch] of cases) {
    const clock = new SimClock(), queue = givenWriteQueue({ clock, groupOf: Number });
    let started = 0;
    const early: EarlyWrite = { handle: (turn) => (started++, turn.end()) };
    for (let n = 0; n < count; n++) queue.addEarly(`${n % 2}`, `${n}`, bytes, 0, early);
    started = 0;
    while (started === 0) await clock.step();
    assert.equal(started, batch);
    queue.close();
  }
});

Deno.test("a burst is accepted whole on a slow disk", async () => {
  const clock = new SimClock(), queue = givenWriteQueue({ clock });
  const write = () => queue.run(EXCHANGE, "a", 1, () => pause(clock, 250).then(() => "stored"));
  const results = await clock.until(Promise.all(Array.from({ length: 12_000 }, write)));
  assert.deepEqual(new Set(results), new Set(["stored"]));
});

Deno.test("a flood of a group without a leader doesn't delay the writes of other groups", async () => {
  const clock = new SimClock(), queue = givenWriteQueue({ clock, groupOf: Number });
  for (let n = 0; n < 2_000; n++) void queue.run(EXCHANGE, "0", 1, () => new Promise(() => {}));
  let stored = 0;
  for (let n = 0; n < 2_000; n++) void queue.run(EXCHANGE, "1", 1, () => Promise.resolve(stored++));
  await clock.run(1);
  assert.equal(stored, 2_000);
});

Deno.test("all kinds of writes wait, and keep the order of their stream", async () => {
  await using node = await occupied();
  assert.equal((await node.ask("DELETE", A)).status, 204, "a delete doesn't wait");
  const large = "L".repeat(100_000);
  const writes: Sent[] = [
    ["PUT", A, "a"],
    ["POST", A, large],
    ["POST", "/demo/a/append-batch", batchOf(["b", "c"])],
    multiWrite("de"),
    ["POST", A, "f"],
    ["POST", A, "", { "stream-closed": "true" }],
  ];
  const responses: Promise<Response>[] = [];
  for (const write of writes) {
    responses.push(node.send(...write));
    assert.equal((await node.ask("GET", "/readyz")).status, 200);
    await node.clock.run(600);
  }
  assert.equal(node.plane.context.writes.size, 7);
  node.release();
  const statuses = (await node.clock.until(Promise.all(responses))).map(({ status }) => status);
  assert.deepEqual(statuses, [201, 204, 200, 200, 204, 204]);
  assert.equal((await node.read()).replace(large, "L"), "aLbcdef");
  assert.deepEqual(
    [node.runtime.admission.inFlight, node.plane.context.bodies.budget.bytes],
    [0, 0],
  );
});

Deno.test("a write doesn't overtake waiting ones when there is room again", async () => {
  await using node = await occupied();
  const first = node.send("POST", A, "a");
  await node.clock.run(1);
  node.release();
  await node.clock.until(Promise.all([first, node.send("POST", A, "b")]));
  assert.equal(await node.read(), "ab");
});

Deno.test("a write doesn't overtake one whose quota is being measured", async () => {
  await using node = await occupied({ limits: { bucketBytes: 10_000 } });
  node.release();
  const bodies = ["a".repeat(8_000), "b"];
  await node.clock.until(Promise.all(bodies.map((body) => node.send("POST", A, body))));
  assert.equal((await node.read()).indexOf("b"), 8_000);
});

Deno.test("a write is rejected at its deadline, and is never stored", async () => {
  await using node = await occupied();
  const sinceMs = node.clock.monotonicMs();
  const response = await node.clock.until(node.send("POST", A, "a"));
  const waitedMs = node.clock.monotonicMs() - sinceMs;
  assert.ok(waitedMs >= DEADLINE_MS && waitedMs < DEADLINE_MS + 100, `${waitedMs} ms`);
  assert.deepEqual([response.status, response.headers.get("retry-after")], [503, "1"]);
  assert.equal((await response.json()).error.code, "overloaded");
  node.release();
  await node.clock.run(1_000);
  assert.equal(await node.read(), "");
  assert.match(await node.read("/metrics"), /bound_refused_total\{bound="writes_in_flight"\} 1\n/);
  const lines = node.lines.filter((line) => line.includes("overloaded"));
  assert.deepEqual(lines.map((line) => line.split(":")[0]), ["overloaded", "no longer overloaded"]);
});

Deno.test("a full queue rejects the flood after a delay, and serves a quiet caller next", async () => {
  await using node = await occupied({ waitingBytesMax: 100 * (REQUEST_BYTES + 1) });
  const statuses: number[] = [];
  for (let n = 0; n < 200; n++) {
    void node.send("POST", A, "x").then(({ status }) => statuses.push(status));
  }
  await node.clock.run(REJECTION_DELAY_MS - 1);
  assert.deepEqual([statuses.length, node.plane.context.bodies.budget.bytes], [0, 80]);
  const quiet = node.sendFrom("quiet", "POST", A, "q");
  await node.clock.run(2);
  assert.deepEqual(statuses, Array(120).fill(503));
  node.release();
  assert.equal((await node.clock.until(quiet)).status, 204);
  await node.clock.run(1);
  assert.equal(await node.read(), `xq${"x".repeat(79)}`);
});

Deno.test("a full queue delays its rejections of a multi-write's items, too", async () => {
  await using node = await occupied({ waitingBytesMax: 0 });
  const sinceMs = node.clock.monotonicMs();
  const response = await node.clock.until(node.send(...multiWrite("ab")));
  assert.equal(node.clock.monotonicMs() - sinceMs, REJECTION_DELAY_MS);
  assert.equal((await response.text()).match(/"status":503/g)?.length, 2);
});

Deno.test("slow uploads hold up no other write, even of their stream", async () => {
  await using node = await occupied();
  node.release();
  for (let n = 0; n < 2 * IN_FLIGHT_MIN; n++) {
    void node.begin("POST", A, { body: new ReadableStream(), headers: TEXT });
  }
  const sinceMs = node.clock.monotonicMs();
  assert.equal((await node.ask("POST", A, "a")).status, 204);
  assert.equal(node.clock.monotonicMs(), sinceMs);
});

Deno.test("a write is skipped if its client has given up", async () => {
  await using node = await occupied();
  const leaving = new AbortController();
  void node.begin("POST", A, { body: "a", headers: TEXT, signal: leaving.signal });
  await node.clock.run(3_000);
  leaving.abort();
  node.release();
  await node.ask("POST", A, "b");
  assert.equal(await node.read(), "b");
});

Deno.test("waiting writes aren't rejected because the process was suspended", async () => {
  await using node = await occupied();
  const write = node.send("POST", A, "a");
  await node.clock.run(1);
  const monotonicMs = node.clock.monotonicMs.bind(node.clock);
  node.clock.monotonicMs = () => monotonicMs() + 20_000;
  await node.clock.run(200);
  node.release();
  assert.equal((await node.clock.until(write)).status, 204);
});

Deno.test("a node that stops serves its queue, and rejects what is left at the very end", async () => {
  await using node = await occupied();
  const served = node.send("POST", A, "a");
  await node.clock.run(1);
  await node.plane.endLiveReads();
  node.release();
  assert.equal((await node.clock.until(served)).status, 204);
  occupy(node.runtime.admission);
  const left = node.send("POST", A, "b");
  await node.clock.run(1);
  node.plane.close();
  assert.equal((await left).status, 503);
});

Deno.test("a write's wait for memory counts toward its deadline in the queue", async () => {
  await using node = await occupied();
  const { budget } = node.plane.context.bodies, sinceMs = node.clock.monotonicMs();
  const { promise: isFreed, resolve: free } = Promise.withResolvers<void>();
  for (let count = 0; count < 4; count++) void budget.hold(budget.bytesMax / 4, () => isFreed);
  const response = node.send("POST", A, "x".repeat(100_000));
  await node.clock.run(3_000);
  assert.equal(node.plane.context.writes.size, 0);
  free();
  await node.clock.run(100);
  assert.equal(node.plane.context.writes.size, 1);
  assert.equal((await node.clock.until(response)).status, 503);
  const tookMs = node.clock.monotonicMs() - sinceMs;
  assert.ok(tookMs >= DEADLINE_MS && tookMs <= DEADLINE_MS + 100, `${tookMs}`);
});
