/** A large audience on a node with simulated time. */

import assert from "node:assert/strict";
import { pause } from "../io/mod.ts";
import { Feed } from "../shard/feed.ts";
import { CountingReader, READER_KINDS, type ReaderKind } from "../tests/fixtures/audience.ts";
import { givenPlane } from "../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../tests/fixtures/tokens.ts";
import { SimClock } from "../tests/sim/clock.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"], limits: { connections: "none" } };
const JSON_TYPE = { "content-type": "application/json" };
const SIZE = 300;

/** A clock on which each slice of the scheduler takes a millisecond. */
class BusyClock extends SimClock {
  override afterIo(callback: () => void): void {
    this.setTimer(1, callback);
  }
}

/** A node with the streams `demo/news` and `demo/chat`, and the tokens `owner` and `guest`. */
async function given() {
  const clock = new BusyClock();
  const tokens = authFileOf({ owner: ALL, guest: ALL });
  const node = await givenPlane({ liveReadersMax: 10_000 }, {}, undefined, tokens, clock);
  const send = async (method: string, stream: string, body?: string, more = {}) => {
    const headers = { ...JSON_TYPE, ...bearer("owner"), ...more };
    assert.ok((await node.ask(method, `/v1/stream/${stream}`, body, headers)).ok);
  };
  for (const stream of ["demo/news", "demo/chat"]) await send("PUT", stream);
  let isOver = false;
  const reads: Promise<void>[] = [];
  const join = (kind: ReaderKind, count = SIZE, stream = "demo/news"): CountingReader[] =>
    Array.from({ length: count }, () => {
      const reader = new CountingReader(kind, stream);
      reads.push((async () => {
        while (reader.end === undefined && !isOver) {
          await reader.take(await node.begin("GET", reader.path, { headers: bearer("guest") }));
        }
      })());
      return reader;
    });
  return {
    ...node,
    send,
    join,
    revoke: () =>
      node.plane.context.gate?.reload({ text: authFileOf({ owner: ALL }), keyFiles: new Map() }),
    async [Symbol.asyncDispose]() {
      isOver = true;
      await node.close();
      await clock.until(Promise.all(reads));
      assert.deepEqual([node.errors, node.lines.filter((line) => /reader/.test(line))], [[], []]);
      assert.equal(node.runtime.fanOut.retainedBytes, 0);
    },
  };
}

/** The distinct states of some readers. */
function statesOf(readers: readonly CountingReader[]): string[] {
  return [...new Set(readers.map(({ count, end = "open" }) => `${count} ${end}`))].sort();
}

for (const kind of READER_KINDS) {
  Deno.test(`a writer and a chat don't wait for an audience (${kind})`, async () => {
    await using node = await given();
    const audience = node.join(kind), chat = node.join(kind, 1, "demo/chat");
    await node.clock.run(1_000);
    await node.send("POST", "demo/news", "0");
    assert.deepEqual(statesOf(audience), ["0 open"]);
    await node.send("POST", "demo/chat", "0");
    while (chat[0]?.count === 0) await node.clock.step();
    assert.ok(audience.filter(({ count }) => count === 0).length > SIZE / 2);
    await node.clock.run(1_000);
    assert.deepEqual(statesOf(audience), ["1 open"]);
  });

  Deno.test(`more messages mean larger batches (${kind})`, async () => {
    await using node = await given();
    const audience = node.join(kind);
    await node.clock.run(1_000);
    for (let n = 0; n < 100; n++) {
      await node.send("POST", "demo/news", `${n}`);
      await node.clock.run(1);
    }
    await node.clock.run(300);
    assert.deepEqual(statesOf(audience), ["100 open"]);
    const most = Math.max(...audience.map(({ batches }) => batches));
    assert.ok(most <= 25, `${most} batches`);
  });

  Deno.test(`a close or delete doesn't overtake a delivery (${kind})`, async () => {
    for (const end of ["closed", "deleted"]) {
      await using node = await given();
      const audience = node.join(kind);
      await node.clock.run(1_000);
      await node.send("POST", "demo/news", "0");
      await node.clock.run(0);
      assert.deepEqual(statesOf(audience).slice(0, 1), ["0 open"]);
      if (end === "deleted") await node.send("DELETE", "demo/news");
      else await node.send("POST", "demo/news", undefined, { "stream-closed": "true" });
      await node.clock.run(1_000);
      assert.deepEqual(statesOf(audience), [`1 ${end}`]);
    }
  });

  Deno.test(`a revoked token gets no later message (${kind})`, async () => {
    await using node = await given();
    const audience = node.join(kind);
    await node.clock.run(1_000);
    await node.send("POST", "demo/news", "0");
    // These still wait for their first turn.
    audience.push(...node.join(kind));
    await node.clock.run(1);
    node.revoke();
    await node.send("POST", "demo/news", "1");
    await node.clock.run(1_000);
    assert.deepEqual(statesOf(audience), ["0 revoked", "1 revoked"]);
  });

  Deno.test(`writes continue while readers return at once (${kind})`, async () => {
    await using node = await given();
    await node.send("POST", "demo/news", "[0, 1]");
    const audience = node.join(kind);
    const startMs = node.clock.monotonicMs();
    await node.send("POST", "demo/news", "2");
    const chat = node.join(kind, 1, "demo/chat");
    await node.send("POST", "demo/chat", "0");
    while (chat[0]?.count === 0) await node.clock.step();
    assert.ok(node.clock.monotonicMs() - startMs <= 5);
    assert.ok(audience.filter(({ count }) => count === 0).length > SIZE / 2);
    await node.clock.run(1_000);
    assert.deepEqual(statesOf(audience), ["3 open"]);
  });
}

/** How many deliveries an audience gets while 200 of 1,000 arriving reads have their turns. */
async function deliveriesDuring(kind: ReaderKind, addresses: number): Promise<number> {
  await using node = await given();
  const { fanOut } = node.runtime;
  const { path } = new CountingReader(kind, "demo/news");
  await node.send("POST", "demo/news", "0");
  // Lets the server remember the token, so that the requests needn't wait for its hash.
  await (await node.ask("GET", "/v1/stream/demo/news", undefined, bearer("guest"))).text();
  const responses = Array.from({ length: 1_000 }, (_, n) => {
    const hostname = `10.0.${n % addresses >> 8}.${n % addresses & 255}`;
    const request = new Request(`http://node${path}`, { headers: bearer("guest") });
    return node.plane.fetch(request, { remoteAddr: { hostname, port: 1 } });
  });
  await node.clock.run(0);
  const until = fanOut.waiting - 200;
  assert.ok(until > 600);
  let deliveries = 0;
  fanOut.deliver(() => {
    fanOut.chargeWrite(0);
    deliveries++;
    return fanOut.waiting > until;
  });
  for (const response of await node.clock.until(Promise.all(responses))) {
    await response.body?.cancel();
  }
  return deliveries;
}

for (const kind of READER_KINDS) {
  Deno.test(`only event streams of many callers get a larger share (${kind})`, async () => {
    const factor = await deliveriesDuring(kind, 1) / await deliveriesDuring(kind, 1_000);
    const [least, most] = kind.endsWith("long-poll") ? [0.9, 1.1] : [4, 9];
    assert.ok(factor >= least && factor <= most, `${factor} times fewer deliveries`);
  });
}

Deno.test("readers that have waited for a leader are served in turns", async () => {
  await using node = await given();
  await node.send("POST", "demo/news", "0");
  const { streams } = node.runtime, read = streams.readLive.bind(streams);
  const elected = Promise.withResolvers<void>();
  streams.readLive = (request) => elected.promise.then(() => read(request));
  const audience = node.join("sse");
  await node.clock.run(1_000);
  elected.resolve();
  await node.clock.run(0);
  assert.ok(audience.filter(({ count }) => count > 0).length <= 22);
  await node.clock.run(1_000);
  assert.deepEqual(statesOf(audience), ["1 open"]);
});

Deno.test("a reader that needs several reads finishes before the next ones begin", async () => {
  await using node = await given();
  const count = 30_000;
  for (let from = 0; from < count; from += 1_000) {
    await node.send("POST", "demo/news", `[${Array.from({ length: 1_000 }, (_, n) => from + n)}]`);
  }
  const audience = node.join("multiplexed", 100);
  for (let ms = 0; audience.some((reader) => reader.count < count); ms++) {
    const midway = audience.filter((reader) => reader.count > 0 && reader.count < count).length;
    assert.ok(midway <= 22 && ms < 1_000, `${midway} readers are midway after ${ms} ms`);
    await node.clock.run(1);
  }
});

Deno.test("a pattern follows a named stream that is replaced during a delivery", async () => {
  await using node = await given();
  node.join("sse");
  await node.clock.run(1_000);
  const path = "/__ursula/live?stream=demo/news&pattern=demo/*";
  const { body } = await node.clock.until(node.begin("GET", path, { headers: bearer("guest") }));
  const text = new Response(body).text();
  await node.clock.run(100);
  await node.send("POST", "demo/news", "0", { "stream-closed": "true" });
  await node.send("DELETE", "demo/news");
  await node.send("PUT", "demo/news", "7");
  await node.clock.run(1_000);
  node.plane.endLiveReads();
  assert.deepEqual((await text).match(/"data":\[\d\]|"recreated"/g), [
    '"data":[0]',
    '"recreated"',
    '"data":[7]',
  ]);
});

Deno.test("a long-poll whose patterns are still opening gets nothing after its token is revoked", async () => {
  await using node = await given();
  const { streams } = node.runtime, read = streams.readLive.bind(streams);
  const elected = Promise.withResolvers<void>();
  streams.readLive = (request) => elected.promise.then(() => read(request));
  const path = "/__ursula/live?pattern=demo/*&id=~&live=long-poll";
  const text = node.begin("GET", path, { headers: bearer("guest") }).then((got) => got.text());
  await node.clock.run(100);
  node.revoke();
  await node.send("POST", "demo/news", '"secret"');
  elected.resolve();
  assert.doesNotMatch(await node.clock.until(text), /secret/);
});

Deno.test("reads don't wait for a turn after the node has closed", async () => {
  const { begin, close } = await givenPlane();
  await close();
  const responses = await Promise.all(
    Array.from({ length: 100 }, () => begin("GET", "/demo/news")),
  );
  assert.ok(responses.every(({ ok }) => !ok));
});

Deno.test("a stream with too many waiting reads is refused, and another one isn't", async () => {
  const { runtime: { fanOut }, ask, close } = await givenPlane();
  for (const stream of ["demo/news", "demo/chat"]) await ask("PUT", `/v1/stream/${stream}`);
  for (let n = 0; n < 4_200; n++) fanOut.start("demo/news", () => {});
  const statuses = [await ask("GET", "/demo/news"), await ask("GET", "/demo/chat")];
  assert.deepEqual(statuses.map(({ status }) => status), [503, 200]);
  await close();
});

/** Reads a response as text until it ends, and pauses before each chunk. */
async function readSlowly(clock: SimClock, response: Promise<Response>, pauseMs = 0) {
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of (await response).body ?? []) {
    text += decoder.decode(chunk, { stream: true });
    if (pauseMs > 0) await pause(clock, pauseMs);
  }
  return text;
}

const LIVE_PATHS = {
  "sse": "/demo/news?offset=now&live=sse",
  "long-poll": "/demo/news?offset=now&live=long-poll",
  "multiplexed": "/__ursula/live?stream=demo/news&from=now",
};

for (const [kind, path] of Object.entries(LIVE_PATHS)) {
  Deno.test(`a delete doesn't overtake long messages (${kind})`, async () => {
    const long = `"${"x".repeat(40_000)}"`, short = Array<string>(4_000).fill('"12345678"');
    const last = long.replace(/"$/, 'end"');
    const cases = [
      { type: "application/json", bodies: [long, `[${short}]`, last] },
      {
        type: "text/plain",
        bodies: [long, ...Array<string>(100).fill(`${short.slice(-40)}`), last],
      },
    ];
    // The delete arrives before the first turn, or in the middle of the sweep.
    const runs = cases.flatMap((one) =>
      [0, 2].flatMap((delayMs) => [false, true].map((closes) => ({ ...one, delayMs, closes })))
    );
    for (const { type, bodies, delayMs, closes } of runs) {
      await using node = await given();
      const headers = { "content-type": type };
      await node.send("DELETE", "demo/news");
      await node.send("PUT", "demo/news", undefined, headers);
      const texts = Array.from(
        { length: 40 },
        () => readSlowly(node.clock, node.begin("GET", path, { headers: bearer("guest") })),
      );
      await node.clock.run(1_000);
      node.runtime.fanOut.charge(1_000);
      await Promise.all(bodies.map((body) => {
        const closed = `${closes && body === last}`;
        return node.send("POST", "demo/news", body, { ...headers, "stream-closed": closed });
      }));
      await node.clock.run(delayMs);
      await node.send("DELETE", "demo/news");
      for (const text of await node.clock.until(Promise.all(texts))) {
        assert.equal(text.split(long.slice(1, -1)).length - 1, 2);
        assert.equal(text.split("12345678").length - 1, 4_000);
        assert.match(text, /xend/);
        if (kind === "long-poll") continue;
        assert.ok(text.split("\n").every((line) => line.length < 41_000), "messages aren't merged");
      }
    }
  });
}

for (const kind of ["sse", "multiplexed"] as const) {
  Deno.test(`a revoked reader only finishes the long message that it has begun (${kind})`, async () => {
    await using node = await given();
    const response = node.begin("GET", LIVE_PATHS[kind], { headers: bearer("guest") });
    const text = readSlowly(node.clock, response, 300);
    await node.clock.run(1_000);
    const long = "x".repeat(2_000_000);
    await node.send("POST", "demo/news", `"${long}public"`);
    await node.clock.run(400);
    node.revoke();
    for (let n = 0; n < 2; n++) await node.send("POST", "demo/news", `"secret${long}"`);
    assert.deepEqual((await node.clock.until(text)).match(/public|secret/g), ["public"]);
  });

  Deno.test(`an error in a reader's turn aborts its response (${kind})`, async () => {
    await using node = await given();
    const response = node.begin("GET", LIVE_PATHS[kind], { headers: bearer("guest") });
    const aborted = assert.rejects(readSlowly(node.clock, response), /a bug/);
    await node.clock.run(1_000);
    const { batchFrom } = Feed.prototype;
    Feed.prototype.batchFrom = () => assert.fail("a bug");
    try {
      await node.send("POST", "demo/news", "0");
      await node.clock.run(100);
    } finally {
      Feed.prototype.batchFrom = batchFrom;
    }
    await node.clock.until(aborted);
  });
}

Deno.test("a stream's name doesn't select another reader's rendering", async () => {
  for (const name of ["room", "end", "text", "long-poll"]) {
    await using node = await given();
    const headers = { "content-type": "text/plain" };
    await node.send("PUT", name, undefined, headers);
    const [, , multiplexed] = [
      `/v1/stream/${name}?offset=now&live=sse`,
      `/v1/stream/${name}?offset=now&live=long-poll`,
      `/__ursula/live?stream=${name}&from=now`,
    ].map((path, at) => {
      const begin = () => node.begin("GET", path, { headers: bearer("guest") });
      return readSlowly(node.clock, pause(node.clock, 10 * at).then(begin));
    });
    await node.clock.run(1_000);
    await node.send("POST", name, "x".repeat(9_000), { ...headers, "stream-closed": "true" });
    assert.match(await node.clock.until(multiplexed ?? assert.fail()), /"data":"x{9000}"/, name);
  }
});

/** Reads of 4 MB in short messages, and the most bytes that each may send without yielding. */
const DOWNLOADS: Readonly<Record<string, number>> = {
  "/demo/news?max_bytes=all": 3.5e6,
  "/demo/news?offset=-1&live=sse": 3e6,
  "/__ursula/live?stream=demo/news": 3e6,
  "/demo/news?since=1h": 1e6,
  "/demo/news/bootstrap": 1e6,
  "/v1/state/demo/news": 0.25e6,
};

/** Reads a response at full speed. Fails if it sends over `bytesMax` between two events. */
async function assertPaced(clock: SimClock, { body }: Response, bytesMax: number): Promise<void> {
  const chunks: number[] = [];
  let isOver = false, total = 0;
  const sink = new WritableStream<Uint8Array>({ write: ({ length }) => void chunks.push(length) });
  void body?.pipeTo(sink).then(() => isOver = true);
  await new Promise((resolve) => setTimeout(resolve, 0));
  while (!isOver || chunks.length > 0) {
    const bytes = chunks.splice(0).reduce((sum, length) => sum + length, 0);
    assert.ok(bytes <= bytesMax, `${bytes} bytes at once`);
    total += bytes;
    await clock.step();
  }
  assert.ok(total >= 4e6, `only ${total} bytes`);
}

for (const [path, bytesMax] of Object.entries(DOWNLOADS)) {
  Deno.test(`a client that reads at full speed can't block the event loop (${path})`, async () => {
    await using node = await given();
    const messages = JSON.stringify(Array(40_000).fill("x".repeat(100)));
    await node.send("POST", "demo/news", messages, { "stream-closed": "true" });
    const headers = { ...bearer("guest"), accept: "multipart/mixed" };
    await assertPaced(node.clock, await node.ask("GET", path, undefined, headers), bytesMax);
  });
}
