import assert from "node:assert/strict";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { GlobalTimers } from "../sim/globals.ts";
import type { HttpSettings } from "../../http/settings.ts";

const LIVE = "/__ursula/live";
/** Memory for a pattern with 16 streams. */
const SMALL = { liveReadersMax: 3, liveStreamsMax: 1_000 };

/** A node with the streams `chats/0` and so on, each with the message `1`, and a client. */
async function given(chats: number, settings: Partial<HttpSettings>) {
  const node = await givenPlane(settings);
  const timers = new GlobalTimers(node.clock), stop = new AbortController();
  const headers = { "content-type": "application/json" };
  async function create(from: number, to: number): Promise<void> {
    for (let at = from; at < to; at += 1_000) {
      const items = Array.from({ length: Math.min(1_000, to - at) }, (_, n) => {
        return { method: "PUT", path: `/v1/stream/chats/${at + n}`, headers, length: 1 };
      });
      const body = `${JSON.stringify(items)}\n${"1".repeat(items.length)}`;
      const response = await node.ask("POST", "/__ursula/writes", body);
      const text = await node.clock.until(response.text());
      assert.equal(text.match(/"status":201/g)?.length, items.length);
    }
  }
  await create(0, chats);
  const { fanOut, streams } = node.plane.context;
  let mostWaiting = 0;
  for (const method of ["read", "readLive"] as const) {
    const read = streams[method].bind(streams);
    streams[method] = (asked) => {
      mostWaiting = Math.max(mostWaiting, fanOut.waiting);
      return read(asked);
    };
  }
  const statuses: number[] = [], seen = new Set<string>(), waits: (UrsulaError | undefined)[] = [];
  const ursula = new Ursula("http://node", {
    async fetch(url, init) {
      const response = await node.plane.fetch(new Request(url, init));
      statuses.push(response.status);
      return response;
    },
  });
  const options = { signal: stop.signal, onWait: (reason?: UrsulaError) => waits.push(reason) };
  return {
    ...node,
    ...node.plane.context,
    clock: node.clock,
    create,
    /** The longest that the shard's queue of reads has been. */
    mostWaiting: () => mostWaiting,
    statuses,
    seen,
    waits,
    /** Follows the chats until it has seen so many. */
    async follow(count: number): Promise<void> {
      for await (const { stream } of ursula.follow("chats/*", { from: "beginning", ...options })) {
        if (seen.add(stream).size === count) break;
      }
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await node.close();
      timers[Symbol.dispose]();
      assert.deepEqual(node.errors, []);
    },
  };
}

Deno.test("follow() reads 10,000 streams with the limits of 512 MiB, a few hundred at a time", async () => {
  await using node = await given(10_000, { liveReadersMax: 3_856, liveStreamsMax: 100_000 });
  await node.clock.until(node.follow(10_000));
  assert.deepEqual(node.statuses, [200]);
  assert.ok(node.mostWaiting() <= 256, `${node.mostWaiting()} reads have waited`);
});

Deno.test("many responses that open their streams together leave room for other readers", async () => {
  await using node = await given(250, { liveReadersMax: 3_856, liveStreamsMax: 100_000 });
  const body = Array.from({ length: 250 }, (_, n) => `stream=chats/${n}&`).join("");
  const polls = Array.from({ length: 40 }, async () => {
    const response = await node.begin("POST", LIVE, { body: `${body}live=long-poll` });
    return (await response.json()).events.length;
  });
  assert.deepEqual(await node.clock.until(Promise.all(polls)), Array(40).fill(250));
  assert.ok(node.mostWaiting() < 2_000, `${node.mostWaiting()} reads have waited`);
});

for (const live of ["sse", "long-poll"]) {
  for (
    const [option, settings] of [
      ["--max-memory", SMALL],
      ["--max-live-readers", { liveReadersMax: 17, liveStreamsMax: 17 }],
    ] as const
  ) {
    Deno.test(`a pattern gets 503 if its matches exceed ${option}, with live=${live}`, async () => {
      await using node = await given(16, settings);
      const ask = () => node.ask("GET", `${LIVE}?pattern=chats/*&id=~&live=${live}`);
      const fitting = await ask();
      assert.equal(fitting.status, 200);
      await fitting.body?.cancel();
      await node.create(16, 17);
      const refused = await ask(), { error } = await refused.json();
      assert.deepEqual([refused.status, error.code], [503, "overloaded"]);
      assert.ok(error.message.includes(option), error.message);
      assert.ok(refused.headers.has("retry-after"));
      const { liveReaders, outgoing } = node;
      assert.deepEqual([liveReaders.count, liveReaders.refused, outgoing.bytes], [0, 1, 0]);
    });
  }

  Deno.test(`a pattern gets 503 no_leader if its listing fails, with live=${live}`, async () => {
    await using node = await given(1, SMALL);
    node.listings.streams = () => Promise.resolve({ unavailable: "no_leader" });
    const refused = await node.ask("GET", `${LIVE}?pattern=chats/*&live=${live}`);
    assert.deepEqual([refused.status, (await refused.json()).error.code], [503, "no_leader"]);
    assert.equal(node.liveReaders.count, 0);
  });
}

Deno.test("an EventSource and its polyfills can reconnect after a pattern is refused", async () => {
  await using node = await given(17, SMALL);
  async function textFor(headers: HeadersInit): Promise<string> {
    const response = await node.ask("GET", `${LIVE}?pattern=chats/*`, undefined, headers);
    assert.equal(response.status, 200);
    return await response.text();
  }
  const accept = "text/event-stream";
  const browser = { accept, "user-agent": "Mozilla/5.0", "cache-control": "no-cache" };
  assert.match(await textFor(browser), /"overloaded".*--max-memory/);
  assert.doesNotMatch(await textFor({ accept, "last-event-id": "~" }), /data:/);
});

Deno.test("the response to a pattern begins before its streams are open", async () => {
  await using node = await given(1, SMALL);
  node.streams.watch = () => new Promise(() => {});
  const response = await node.ask("GET", `${LIVE}?pattern=chats/*`);
  assert.equal(response.status, 200);
  await response.body?.cancel();
});

Deno.test("follow() backs off if its streams don't fit, and then throws the server's message", async () => {
  await using node = await given(17, SMALL);
  await assert.rejects(node.clock.until(node.follow(17)), {
    code: "overloaded",
    message: /--max-memory/,
  });
  assert.ok(node.statuses.length < 30, `${node.statuses.length} requests in 30 seconds`);
});

Deno.test("follow() tells onWait that it has outgrown the limit, and resumes after deletes", async () => {
  await using node = await given(16, SMALL);
  const following = node.follow(17);
  await node.clock.run(1_000);
  await node.create(16, 17);
  await node.clock.run(120_000);
  assert.equal(node.seen.size, 16);
  assert.match(`${node.waits.at(-1)?.message}`, /--max-memory/);
  assert.ok(node.statuses.length < 80, `${node.statuses.length} requests in two minutes`);
  await node.ask("DELETE", "/v1/stream/chats/0");
  await node.clock.until(following);
  assert.deepEqual([node.seen.has("chats/16"), node.waits.at(-1)], [true, undefined]);
});

Deno.test("a deleted stream that a client still names leaves its place to a new match", async () => {
  await using node = await given(10_000, { liveReadersMax: 20_000 });
  const body = "stream=chats/deleted&from=1~1&pattern=chats/*&ids=first";
  const response = await node.ask("POST", LIVE, body);
  async function untilUpToDate(): Promise<string> {
    let text = "";
    for await (const part of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      if ((text += part).includes("upToDate")) break;
    }
    return text;
  }
  const text = await node.clock.until(untilUpToDate());
  assert.match(text, /"chats\/deleted","error".*stream_not_found[^]*upToDate/);
  assert.doesNotMatch(text, /"more"/);
});
