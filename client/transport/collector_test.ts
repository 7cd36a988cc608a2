/** Writes that share requests, with simulated time. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { failure } from "../../tests/client/answers.ts";
import {
  after,
  type Behavior,
  collectingClient,
  PATIENCE_MS,
  type Seen,
} from "../../tests/client/multi_writes.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { GlobalTimers } from "../../tests/sim/globals.ts";
import type { Ursula } from "../mod.ts";
import { PACE_MS } from "./pace.ts";

const never = () => new Promise<never>(() => {});

/** Runs a test with simulated time. */
function test(name: string, body: () => Promise<unknown>): void {
  Deno.test(name, async () => {
    const clock = new SimClock();
    using _timers = new GlobalTimers(clock);
    await clock.until(body());
  });
}

/** Returns a client that has begun to collect, but has sent nothing but plain requests. */
async function given(...args: Parameters<typeof collectingClient>) {
  const [behavior = {}, options] = args;
  const own: Behavior = {};
  const client = collectingClient(own, options);
  await appendAll(client.ursula, 2);
  await after(100);
  client.seen.length = 0;
  return { ...client, behavior: Object.assign(own, behavior) };
}

function appendAll(ursula: Ursula, count: number, message: unknown = 1): Promise<unknown[]> {
  const streams = Array.from({ length: count }, (_, at) => ursula.stream(`a/${at}`));
  return Promise.all(streams.map((stream) => stream.append(message)));
}

/** The number of items in each request, or `plain`. */
function shapeOf(seen: readonly Seen[]): (number | "plain")[] {
  return seen.map(({ isMulti, items }) => isMulti ? items.length : "plain");
}

test("creates, appends and closes of many streams take one request each", async () => {
  const { ursula, seen } = await given();
  const created = await Promise.all(Array.from({ length: 50 }, async (_, at) => {
    const stream = ursula.stream(`b/${at}`);
    const isNew = await stream.create();
    assert.deepEqual(await stream.append({ text: `ä${at}` }), { offset: "100" });
    await stream.close();
    return isNew;
  }));
  assert.deepEqual([new Set(created), shapeOf(seen)], [new Set([true]), [50, 50, 50]]);
  const { path, headers, body } = seen[1]?.items[7] ?? assert.fail();
  assert.deepEqual(
    [path, headers["producer-seq"], new TextDecoder().decode(body)],
    ["/v1/stream/b/7", "0", '{"text":"ä7"}'],
  );
});

test("a lone writer sends plain requests without waiting, also right after many", async () => {
  const { ursula, seen } = await given();
  await appendAll(ursula, 50);
  const startMs = Date.now();
  for (let at = 0; at < 3; at++) await ursula.stream(`a/${at}`).append(1);
  assert.deepEqual([shapeOf(seen), Date.now() - startMs], [[50, "plain", "plain", "plain"], 6]);
});

test("loops that wait for their appends aren't slowed down", async () => {
  const { ursula } = await given();
  const startMs = Date.now();
  await Promise.all([0, 1, 2].map(async (at) => {
    await after(at / 2);
    for (let n = 0; n < 100; n++) await ursula.stream(`a/${at}`).append(n);
  }));
  assert.ok(Date.now() - startMs < 200 + 2 * PACE_MS, `${Date.now() - startMs} ms`);
});

test("appends that keep coming are sent at one pace", async () => {
  const { ursula, seen } = await given();
  const waits: Promise<number>[] = [];
  for (let at = 0; at < 1_000; at++) {
    const startMs = Date.now();
    waits.push(ursula.stream(`a/${at % 100}`).append(at).then(() => Date.now() - startMs));
    await after(1);
  }
  assert.ok(Math.max(...await Promise.all(waits)) <= PACE_MS + 3);
  assert.ok(seen.length < 1_000 / PACE_MS + 15, `${seen.length} requests`);
});

/** Appends to one of 100 streams each millisecond, without waiting for results, while `work` runs. */
async function besideAnswers<T>(ursula: Ursula, work: () => Promise<T>): Promise<T> {
  const appends: Promise<unknown>[] = [];
  let isOver = false;
  const result = after(50).then(work).finally(() => isOver = true);
  for (let at = 0; !isOver; at++) {
    appends.push(ursula.stream(`a/${at % 100}`).append(at));
    await after(1);
  }
  await Promise.all(appends);
  return await result;
}

for (const [name, options] of [["", {}], [", with a token", { token: () => "t" }]] as const) {
  test(`a loop that awaits each append skips the timer beside other answers${name}`, async () => {
    const { ursula } = await given({}, options);
    const kept = ursula.stream("a/kept"), { signal } = new AbortController();
    const loops = [
      { pauseMs: 0, append: () => kept.append(1) },
      { pauseMs: 2, append: () => kept.append(1) },
      { pauseMs: 0, append: () => kept.append(1, { signal }) },
      { pauseMs: 0, append: () => ursula.stream("a/new").append(1) },
    ];
    for (const { pauseMs, append } of loops) {
      const waits = await besideAnswers(ursula, async () => {
        const waits: number[] = [];
        await append();
        for (let n = 0; n < 20; n++) {
          if (pauseMs > 0) await after(pauseMs);
          const startMs = Date.now();
          await append();
          waits.push(Date.now() - startMs);
        }
        return waits;
      });
      // The round trip takes 2 ms.
      assert.deepEqual(new Set(waits), new Set([2]));
    }
  });
}

test("appends that come later after their stream's last result keep the pace", async () => {
  const { ursula, seen } = await given();
  const stream = ursula.stream("a/slow"), startMs = Date.now();
  await besideAnswers(ursula, async () => {
    for (let n = 0; n < 50; n++) await after(3).then(() => stream.append(n));
    await stream.append((async function* () {
      for (let n = 0; n < 200; n++) yield await after(1).then(() => n);
    })());
  });
  const tookMs = Date.now() - startMs;
  assert.ok(seen.length < tookMs / PACE_MS + 15, `${seen.length} requests in ${tookMs} ms`);
});

test("a loop waits for the timer while another request is under way", async () => {
  const { ursula, seen } = await given({
    respond: ({ path }) => path.includes("slow") ? never() : undefined,
  });
  const stream = ursula.stream("a/loop"), stop = new AbortController();
  ursula.stream("slow/0").append(1, stop).catch(() => {});
  await after(1);
  for (let n = 0; n < 5; n++) await stream.append(n);
  const startMs = Date.now();
  await stream.append(5);
  assert.deepEqual([Date.now() - startMs, seen.length], [PACE_MS, 7]);
  stop.abort();
});

test("a slow stream holds up no other, even if a proxy waits for whole responses", async () => {
  for (const isBuffered of [false, true]) {
    const { ursula } = await given({
      respond: ({ path }) => path.includes("slow") ? never() : undefined,
      intercept: ({ items }) =>
        isBuffered && items.some(({ path }) => path.includes("slow")) ? never() : undefined,
    });
    const stop = new AbortController();
    const slow = (at: number) => ursula.stream(`slow/${at}`).append(1, stop).catch(() => {});
    for (let at = 0; at < 5; at++) {
      const startMs = Date.now();
      slow(at);
      if (isBuffered) await after(100);
      await appendAll(ursula, 3);
      assert.ok(Date.now() - startMs <= (isBuffered ? 100 + 5 * PACE_MS : PATIENCE_MS) + 2);
    }
    stop.abort();
  }
});

test("a server that doesn't respond gets few connections", async () => {
  const { ursula, seen, behavior } = await given();
  await appendAll(ursula, 2);
  behavior.intercept = never;
  const stop = new AbortController();
  for (let at = 0; at < 1_000; at++) {
    ursula.stream(`a/${at}`).append(1, stop).catch(() => {});
    await after(1);
  }
  assert.ok(seen.length < 15, `${seen.length} requests`);
  stop.abort();
  await after(1);
  assert.ok(seen.slice(1).every(({ signal }) => signal.aborted));
});

test("each item gets the token of its caller, and only equal ones share a request", async () => {
  const user = new AsyncLocalStorage<string>();
  const { ursula, seen } = await given({}, { token: () => user.getStore() ?? "nobody" });
  await Promise.all(Array.from({ length: 30 }, async (_, at) => {
    const name = `user${at % 3}`;
    await after(at / 10);
    await user.run(name, () => ursula.stream(`${name}/${at}`).append(1));
  }));
  assert.ok(seen.length < 15);
  for (const { token, items } of seen) {
    for (const { path } of items) assert.equal(token, `Bearer ${path.split("/")[3]}`);
  }
});

test("nothing is collected if the option says so, or by default with a fetch of one's own", async () => {
  for (const collect of [false, undefined]) {
    const { ursula, seen } = await given({}, { collect });
    await appendAll(ursula, 3);
    assert.deepEqual(shapeOf(seen), ["plain", "plain", "plain"]);
  }
});

test("an item fails with its own error, and the others succeed", async () => {
  const closed = () => failure(409, "stream_closed", { "stream-next-offset": "7" });
  const { ursula } = await given({
    respond: ({ path }) => path.endsWith("b") ? closed() : undefined,
  });
  const expected = { code: "stream_closed", status: 409, offset: "7", maybeApplied: false };
  await Promise.all([
    appendAll(ursula, 2),
    assert.rejects(ursula.stream("a/b").append(1), expected),
  ]);
});

test("refused items wait, and go together again", async () => {
  for (const level of ["respond", "intercept"] as const) {
    const { ursula, seen, behavior } = await given();
    behavior[level] = () => failure(503, "overloaded", { "retry-after": "1" });
    after(500).then(() => behavior[level] = undefined);
    await appendAll(ursula, 100);
    const again = seen.slice(1);
    assert.ok(again.length <= 3, `${shapeOf(again)}`);
    assert.ok(again.every(({ ms }) => ms >= (seen[0]?.ms ?? NaN) + 1_000));
  }
});

test("after a response breaks off, only items without a result go to the next node", async () => {
  const { ursula, seen, behavior } = await given({}, { urls: ["http://one", "http://two"] });
  behavior.respond = ({ path }) =>
    seen.length === 1 && path.endsWith("1")
      ? after(5).then(() => Promise.reject(new TypeError("reset")))
      : undefined;
  await appendAll(ursula, 3);
  const [first, second] = seen as [Seen, Seen];
  assert.deepEqual([shapeOf(seen), second.host], [[3, "plain"], "two"]);
  for (const name of ["producer-id", "producer-epoch", "producer-seq"]) {
    assert.equal(second.items[0]?.headers[name], first.items[1]?.headers[name]);
  }
});

const UNKNOWN_ROUTE: Record<string, [() => Response | Promise<never>, maybeApplied: boolean]> = {
  "a gateway without the route": [() => failure(404, "not_found"), false],
  "a proxy that forbids the path": [() => new Response("no", { status: 403 }), false],
  "a proxy with another server for it": [() => new Response("bad", { status: 502 }), true],
  "an app that has a page for all paths": [() => new Response("<html>"), true],
  "a response without CORS": [() => Promise.reject(new TypeError("Failed to fetch")), true],
};

for (const [name, [response, maybeApplied]] of Object.entries(UNKNOWN_ROUTE)) {
  test(`writes go alone for a while after ${name}`, async () => {
    const intercept = ({ isMulti }: Seen) => isMulti ? response() : undefined;
    const respond = ({ path }: { path: string }) =>
      path.endsWith("b") ? failure(409, "stream_closed") : undefined;
    const { ursula, seen, behavior } = await given({ intercept, respond }, { retryMs: 0 });
    const refused = ursula.stream("a/b").append(1);
    await Promise.all([
      appendAll(ursula, 1),
      assert.rejects(refused, { code: "stream_closed", maybeApplied }),
    ]);
    await appendAll(ursula, 2);
    assert.deepEqual(shapeOf(seen.splice(0)), [2, "plain", "plain", "plain", "plain"]);
    behavior.intercept = undefined;
    await after(5_000);
    await appendAll(ursula, 2);
    assert.deepEqual(shapeOf(seen), [2]);
  });
}

test("writes go alone if a proxy never responds to multi-writes", async () => {
  const { ursula, seen } = await given({
    intercept: ({ isMulti }) => isMulti ? never() : undefined,
  });
  await appendAll(ursula, 2);
  assert.deepEqual([shapeOf(seen), seen[0]?.signal.aborted], [[2, "plain", "plain"], true]);
});

test("a token that is refused fails its own writes, and doesn't end collecting", async () => {
  const { ursula, seen, behavior } = await given({ intercept: () => failure(401, "unauthorized") });
  await assert.rejects(appendAll(ursula, 3), { code: "unauthorized", maybeApplied: false });
  await after(1);
  behavior.intercept = undefined;
  await appendAll(ursula, 3);
  assert.deepEqual(shapeOf(seen), [3, "plain", "plain", "plain", 3]);
});

test("requests stay short, get shorter after 413, and long messages go alone", async () => {
  const { ursula, seen, behavior } = await given();
  await appendAll(ursula, 200, { text: "€".repeat(3_000) });
  assert.ok(seen.length < 20 && seen.splice(0).every(({ bytes }) => bytes < 200_000));
  await appendAll(ursula, 2, { text: "x".repeat(20_000) });
  assert.deepEqual(shapeOf(seen.splice(0)), ["plain", "plain"]);
  behavior.intercept = ({ bytes }) =>
    bytes > 2_000 ? new Response("no", { status: 413 }) : undefined;
  await appendAll(ursula, 100);
  seen.length = 0;
  await appendAll(ursula, 100);
  assert.ok(seen.length < 30 && seen.every(({ bytes }) => bytes <= 2_000), `${shapeOf(seen)}`);
});

test("an odd header only concerns its own write", async () => {
  const { ursula, seen } = await given();
  const odd = ["x".repeat(20_000), " a", "a\x01"].map((seq, at) =>
    ursula.stream(`b/${at}`).append(1, { seq })
  );
  await Promise.all([...odd, appendAll(ursula, 3)]);
  assert.deepEqual(shapeOf(seen), ["plain", "plain", "plain", 3]);
});

test("an item that is aborted while it waits is never sent", async () => {
  const { ursula, seen } = await given();
  const first = ursula.stream("a/first").append(1);
  await after(1);
  const stop = new AbortController();
  const aborted = ursula.stream("a/b").append(1, stop);
  const others = appendAll(ursula, 2);
  await after(0.5);
  stop.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  await Promise.all([first, others]);
  assert.deepEqual(shapeOf(seen), ["plain", 2]);
});
