import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";
import type { HttpSettings } from "../settings.ts";

const S = "/v1/stream/demo/a";
const ALL = { scopes: ["read", "write"], buckets: ["*"] };
const perSecond = (amount: number) => ({ amount, periodMs: 1_000 });

async function given(settings: Partial<HttpSettings>, authFile?: string) {
  const node: GivenPlane = await givenPlane(settings, {}, undefined, authFile);
  /** Sends a request from an address, without letting time pass. */
  const begin = (hostname: string, method: string, path: string, body?: BodyInit, more = {}) => {
    const length: Record<string, string> = typeof body === "string"
      ? { "content-length": `${body.length}` }
      : {};
    const headers = { "content-type": "text/plain", ...length, ...more };
    const request = new Request(`http://node${path}`, { method, body, headers });
    return node.plane.fetch(request, { remoteAddr: { hostname, port: 1 } });
  };
  const ask = (...request: Parameters<typeof begin>) => node.clock.until(begin(...request));
  /** Returns the code of the error, or the status. */
  const outcome = async (...request: Parameters<typeof begin>) => {
    const response = await ask(...request);
    return response.ok ? response.status : (await response.json()).error.code;
  };
  await ask("setup", "PUT", S, undefined, authFile === undefined ? {} : bearer("backend"));
  const close = async () => {
    await node.close();
    assert.deepEqual(node.errors, []);
  };
  return { ...node, begin, ask, outcome, [Symbol.asyncDispose]: close };
}

Deno.test("a caller gets 429 beyond its requests, until Retry-After is over", async () => {
  await using node = await given({ limits: { requests: { amount: 3, periodMs: 60_000 } } });
  for (let n = 0; n < 3; n++) assert.equal(await node.outcome("a", "GET", S), 200);
  const refused = await node.ask("a", "POST", S, "x");
  assert.deepEqual([refused.status, refused.headers.get("retry-after")], [429, "20"]);
  assert.deepEqual((await refused.json()).error, {
    code: "request_limit",
    message: "this address has reached its rate limit for requests, 3/m",
  });
  assert.equal(await node.outcome("b", "GET", S), 200);
  assert.equal(await node.outcome("a", "GET", "/healthz"), 200);
  await node.clock.run(19_000);
  assert.equal(await node.outcome("a", "GET", S), "request_limit");
  await node.clock.run(1_000);
  assert.equal(await node.outcome("a", "GET", S), 200);
  assert.equal(await node.outcome("a", "GET", S), "request_limit");
});

Deno.test("a caller that keeps exactly to its rate is never refused", async () => {
  await using node = await given({ limits: { requests: perSecond(50) } });
  for (let n = 0; n < 500; n++) {
    assert.equal(await node.outcome("a", "HEAD", S), 200, `request ${n}`);
    if (n >= 49) await node.clock.run(20);
  }
});

Deno.test("bytes count in both directions, also without an announced length", async () => {
  await using node = await given({ limits: { bytes: perSecond(1_000) } });
  assert.equal(await node.outcome("a", "POST", S, "x".repeat(600)), 204);
  assert.equal(await node.outcome("a", "POST", S, "x".repeat(600)), "byte_limit");
  const body = ReadableStream.from([new Uint8Array(2_400)]);
  assert.equal(await node.outcome("b", "POST", S, body), 204);
  assert.equal(await node.outcome("b", "GET", S), "byte_limit");
  assert.equal(await node.outcome("c", "GET", S), 200);
  assert.equal((await node.ask("c", "GET", S)).headers.get("retry-after"), "2");
});

Deno.test("live reads end when their caller has got too many bytes", async () => {
  for (const path of [`${S}?offset=-1&live=sse`, "/__ursula/live?stream=demo/a&live=sse"]) {
    await using node = await given({ limits: { bytes: perSecond(2_000) } });
    const events = (await node.ask("reader", "GET", path)).text();
    await node.clock.run(100);
    await node.ask("a", "POST", S, "x".repeat(20_000));
    const startMs = node.clock.monotonicMs();
    assert.match(await node.clock.until(events), /x{20000}/);
    assert.ok(node.clock.monotonicMs() - startMs < 1_000);
    assert.equal(await node.outcome("reader", "GET", path), "byte_limit");
  }
});

Deno.test("all kinds of live reads count as connections, until they end", async () => {
  await using node = await given({ limits: { connections: 4 } });
  const poll = `${S}?offset=now&live=long-poll`;
  const polling = node.begin("a", "GET", poll);
  const paths = [
    `${S}?offset=-1&live=sse`,
    "/__ursula/live?stream=demo/a&live=sse",
    "/demo/a/signals/x",
  ];
  const open = [];
  for (const path of paths) open.push(await node.ask("a", "GET", path));
  assert.deepEqual(open.map(({ status }) => status), [200, 200, 200]);
  for (const path of [poll, ...paths]) {
    assert.equal(await node.outcome("a", "GET", path), "connection_limit");
  }
  assert.equal(await node.outcome("a", "POST", S, "x"), 204);
  assert.equal((await node.clock.until(polling)).status, 200);
  for (const { body } of open) await body?.cancel();
  // Neither do reads that fail keep a place.
  for (let n = 0; n < 5; n++) await node.ask("a", "GET", `${S}-missing?offset=-1&live=sse`);
  const again = Array.from({ length: 9 }, () => node.begin("a", "GET", `${paths[0]}`));
  const statuses = (await node.clock.until(Promise.all(again))).map(({ status }) => status);
  assert.equal(statuses.filter((status) => status === 200).length, 4);
});

Deno.test("a full bucket takes no more data, but can be read, closed and emptied", async () => {
  await using node = await given({ limits: { bucketBytes: 100 } });
  assert.equal(await node.outcome("a", "POST", S, "x".repeat(60)), 204);
  assert.equal(await node.outcome("b", "PUT", "/demo/b", "x".repeat(41)), "bucket_full");
  assert.equal(await node.outcome("b", "PUT", "/demo/b", "x".repeat(40)), 201);
  const refused = await node.ask("a", "POST", S, "x");
  assert.deepEqual([refused.status, refused.headers.get("retry-after")], [507, null]);
  assert.equal(await node.outcome("a", "PUT", "/demo/c"), "bucket_full");
  assert.equal(await node.outcome("a", "POST", "/demo/a/append-batch", "12345"), "bucket_full");
  assert.equal(await node.outcome("a", "PUT", "/v1/stream/other/a", "x"), 201);
  assert.equal((await (await node.ask("a", "GET", "/demo")).json()).bytes, 100);
  assert.equal(await node.outcome("a", "POST", "/demo/b", "", { "stream-closed": "true" }), 204);
  assert.equal(await node.outcome("a", "DELETE", "/demo/b"), 204);
  await node.clock.run(1_000);
  assert.equal(await node.outcome("a", "POST", S, "x"), 204);
});

Deno.test("tokens have their own limits, and refused tokens count for their address", async () => {
  const file = authFileOf({
    backend: { ...ALL, limits: { requests: "none" } },
    script: { ...ALL, limits: { requests: "2/s" } },
    page: { ...ALL, limits: { per_address: true } },
  });
  await using node = await given({ limits: { requests: perSecond(1) } }, file);
  const outcomes = async (token: string, ...addresses: string[]) => {
    const found = [];
    for (const from of addresses) {
      found.push(await node.outcome(from, "GET", S, undefined, bearer(token)));
    }
    return found;
  };
  assert.deepEqual(await outcomes("guess", "a", "a"), ["unauthorized", "request_limit"]);
  assert.deepEqual(await outcomes("backend", "a", "a", "a"), [200, 200, 200]);
  assert.deepEqual(await outcomes("script", "a", "b", "c"), [200, 200, "request_limit"]);
  assert.deepEqual(await outcomes("page", "a", "b", "a"), [200, 200, "request_limit"]);
  const request = new Request(`http://node${S}`, { headers: bearer("script") });
  assert.equal(
    (await node.clock.until(Promise.resolve(node.plane.handleAdmin(request)))).status,
    200,
  );
});

Deno.test("a caller that has all live reads gives some up for others", async () => {
  await using node = await given({ liveReadersMax: 10 });
  const path = `${S}?offset=-1&live=sse`;
  let ended = 0;
  for (let n = 0; n < 10; n++) {
    void (await node.ask("greedy", "GET", path)).text().then(() => ended++);
  }
  assert.equal(await node.outcome("greedy", "GET", path), "overloaded");
  for (const from of ["a", "b", "b"]) assert.equal(await node.outcome(from, "GET", path), 200);
  assert.equal(await node.outcome("greedy", "GET", path), "overloaded");
  assert.equal(ended, 3);
});

Deno.test("under overload, the caller with the most requests waits, unless it is alone", async () => {
  await using node = await given({});
  const burst = async (hasCompany: boolean) => {
    node.runtime.admission.isBusy = true;
    if (hasCompany) await node.begin("polite", "GET", S);
    let answered = 0;
    const all = Array.from(
      { length: 2_000 },
      () =>
        node.begin("greedy", "HEAD", S).then(({ status }) => {
          answered++;
          return status;
        }),
    );
    await node.ask(hasCompany ? "polite" : "greedy", "HEAD", S);
    const before = answered;
    assert.ok((await node.clock.until(Promise.all(all))).every((status) => status === 200));
    return before;
  };
  assert.equal(await burst(false), 2_000);
  const before = await burst(true);
  assert.ok(before <= 300, `${before} requests came first`);
});

/** An overloaded node on which the caller `heavy` has to wait for its turns. */
async function contested(settings: Partial<HttpSettings> = {}) {
  const node = await given(settings);
  Object.defineProperty(node.runtime.admission, "isBusy", { get: () => true, set() {} });
  await node.ask("polite", "GET", S);
  /** Sends requests at once, and returns their different statuses. */
  const burst = async (count: number) => {
    const all = Array.from({ length: count }, () => node.begin("heavy", "HEAD", S));
    return [...new Set((await Promise.all(all)).map(({ status }) => status))];
  };
  await node.clock.until(burst(200));
  return { ...node, burst };
}

Deno.test("an audience at one address is not refused, and its writer doesn't queue behind it", async () => {
  await using node = await contested({ liveReadersMax: 5_000 });
  let served = 0;
  const reads = Array.from({ length: 5_000 }, async () => {
    const { status } = await node.begin("heavy", "GET", S);
    served++;
    return status;
  });
  assert.equal((await node.ask("heavy", "POST", S, "x")).status, 204);
  assert.ok(served < 200, `${served} reads came first`);
  assert.deepEqual(new Set(await node.clock.until(Promise.all(reads))), new Set([200]));
});

Deno.test("a heavy caller's reads wait only once, and its streams take turns", async () => {
  await using node = await contested();
  await node.ask("polite", "PUT", "/demo/quiet");
  await node.clock.until(node.burst(100));
  let served = 0, waitedAgain = 0;
  const read = async (path: string) => {
    await node.begin("heavy", "GET", path);
    // The first reads of the burst are light.
    if (++served > 100) waitedAgain = Math.max(waitedAgain, node.runtime.fanOut.waiting);
    return served;
  };
  const reads = Array.from({ length: 2_000 }, () => read(S));
  assert.ok(await node.clock.until(read("/demo/quiet")) < 100);
  await node.clock.until(Promise.all(reads));
  assert.equal(waitedAgain, 0);
});

Deno.test("heavy callers get the same amount of work, however large their responses are", async () => {
  await using node = await contested();
  await node.ask("polite", "PUT", "/demo/large", "x".repeat(320 << 10));
  const served = { small: 0, large: 0 }, half = Promise.withResolvers<number>();
  const reads = (["small", "large"] as const).flatMap((caller) =>
    Array.from({ length: caller === "small" ? 4_000 : 400 }, async () => {
      const { body } = await node.begin(caller, "GET", caller === "small" ? S : "/demo/large");
      if (++served[caller] === 2_000) half.resolve(served.large);
      await body?.cancel();
    })
  );
  const large = await node.clock.until(half.promise);
  assert.ok(large > 150 && large < 250, `${large} responses, each with the cost of 11 small ones`);
  await node.clock.until(Promise.all(reads));
});

Deno.test("a crowd of light callers on one stream holds up neither other reads nor a heavy caller", async () => {
  await using node = await contested();
  await node.ask("polite", "PUT", "/demo/quiet");
  let served = 0;
  const crowd = Array.from(
    { length: 3_000 },
    (_, n) => node.begin(`user ${n}`, "GET", S).then(() => served++),
  );
  await node.ask("polite", "GET", "/demo/quiet");
  assert.deepEqual(await node.clock.until(node.burst(100)), [200]);
  assert.ok(served < 300, `${served} reads came first`);
  await node.clock.until(Promise.all(crowd));
});

Deno.test("a flood of bad tokens only gets a few responses in each turn of the event loop", async () => {
  await using node = await given({}, authFileOf({ backend: ALL }));
  Object.defineProperty(node.runtime.admission, "isBusy", { get: () => true, set() {} });
  await node.ask("polite", "GET", S, undefined, bearer("backend"));
  const afterIo = node.clock.afterIo.bind(node.clock);
  let turns = 0;
  node.clock.afterIo = (callback) => afterIo(() => (turns++, callback()));
  const flood = Array.from(
    { length: 400 },
    () => node.outcome("guesser", "GET", S, undefined, bearer("guess")),
  );
  assert.deepEqual(new Set(await Promise.all(flood)), new Set(["unauthorized"]));
  assert.ok(turns >= 100, `${turns} turns`);
});

Deno.test("a slow upload doesn't hold up the other requests of its caller for long", async () => {
  await using node = await contested();
  const { readable, writable } = new TransformStream();
  const upload = node.begin("heavy", "POST", S, readable, { "content-length": `${8 << 20}` });
  assert.deepEqual(await node.clock.until(node.burst(100)), [200]);
  await writable.abort();
  await node.clock.until(upload);
});

Deno.test("requests that wait for their turn aren't refused because the process was suspended", async () => {
  await using node = await contested();
  const statuses = node.burst(1_000);
  const monotonicMs = node.clock.monotonicMs.bind(node.clock);
  node.clock.afterIo(() => node.clock.monotonicMs = () => monotonicMs() + 20_000);
  assert.deepEqual(await node.clock.until(statuses), [200]);
});

Deno.test("a burst waits on a slow node, and is only refused after several seconds", async () => {
  await using node = await contested();
  // Each turn of the event loop takes 200 ms.
  node.clock.afterIo = (callback) => node.clock.setTimer(200, callback);
  assert.deepEqual(await node.clock.until(node.burst(1_000)), [200]);
  assert.deepEqual(await node.clock.until(node.burst(12_000)), [200, 503]);
});

/** A slow node on which the writes of `heavy` to `S` have queued for half a second. */
async function backlogged() {
  const node = await contested();
  await node.ask("polite", "PUT", "/demo/quiet");
  node.clock.afterIo = (callback) => node.clock.setTimer(100, callback);
  let answered = 0;
  const writes = Array.from({ length: 8_000 }, async () => {
    await node.begin("heavy", "POST", S, "x");
    answered++;
  });
  await node.clock.run(500);
  return { ...node, pending: () => writes.length - answered };
}

Deno.test("a caller's quiet stream doesn't wait behind its busy one", async () => {
  await using node = await backlogged();
  assert.equal(await node.outcome("heavy", "POST", "/demo/quiet", "x"), 204);
  assert.equal(await node.outcome("heavy", "HEAD", "/demo/quiet"), 200);
  assert.ok(node.pending() > 2_000, `${node.pending()} writes are left`);
});

Deno.test("a caller gets no more turns by using many streams", async () => {
  await using node = await backlogged();
  const pending = node.pending();
  let answered = 0;
  for (let n = 0; n < 2_000; n++) {
    void node.begin("other", "POST", `/demo/s${n}`, "x").then(() => answered++);
  }
  await node.clock.run(500);
  assert.ok(answered > 0 && answered <= pending - node.pending() + 1, `${answered} came first`);
});

Deno.test("an upload without a length doesn't stop the queue while it arrives", async () => {
  await using node = await contested();
  let isOver = false;
  const body = new ReadableStream({
    async pull(controller) {
      await pause(node.clock, 0);
      if (isOver) controller.close();
      else controller.enqueue(new Uint8Array(1 << 20));
    },
  });
  const upload = node.begin("heavy", "POST", S, body);
  const others = Array.from({ length: 200 }, () => node.begin("other", "HEAD", S));
  await node.clock.until(Promise.all(others));
  isOver = true;
  assert.equal((await node.clock.until(upload)).status, 204, "it has ended below the maximum size");
});

Deno.test("a long-poll that goes to another shard between two reports is only counted once", async () => {
  await using first = await given({});
  await using second = await given({});
  const shards = [first, second], poll = `${S}?offset=now&live=long-poll`;
  const readersOf = ({ runtime }: typeof first, askedMs: number) =>
    runtime.plane?.busy(askedMs)?.streams[0]?.live_readers ?? 0;
  const polling = first.begin("reader", "GET", poll);
  for (const shard of shards) {
    readersOf(shard, shard.clock.wallMs());
    await shard.clock.run(1_100);
  }
  const [firstMs, secondMs] = [first.clock.wallMs(), second.clock.wallMs()];
  assert.equal(readersOf(first, firstMs), 1);
  await first.ask("writer", "POST", S, "x");
  assert.equal((await first.clock.until(polling)).status, 200);
  void second.begin("reader", "GET", poll);
  await second.clock.run(1);
  assert.equal(readersOf(second, secondMs), 0);
  assert.equal(readersOf(second, second.clock.wallMs()), 1);
});

Deno.test("operators see who uses the most, and who was refused", async () => {
  await using node = await given({ limits: { requests: perSecond(10) } });
  await node.ask("reader", "GET", `${S}?offset=now&live=sse`);
  assert.equal(node.runtime.plane?.busy(node.clock.wallMs()), undefined);
  for (let n = 0; n < 12; n++) await node.ask("writer", "POST", `${S}-missing`, "x".repeat(100));
  await node.clock.run(1_000);
  const { senders: callers = [] } = await node.runtime.busy() ?? {};
  assert.deepEqual(
    callers.map(({ sender, connections, refused }) => [sender, connections, refused]),
    [
      ["address writer", 0, { requests: 2 }],
      ["address reader", 1, {}],
    ],
  );
  const { requests_per_second = 0, bytes_per_second = 0 } = callers[0] ?? {};
  assert.deepEqual([Math.round(requests_per_second), Math.round(bytes_per_second / 100)], [10, 10]);
});
