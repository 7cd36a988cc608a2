import assert from "node:assert/strict";
import { clientOf, failure } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { Ursula } from "../mod.ts";

/** A page with one message. Each has two bytes with its comma. */
function page(message: number, offset: string): Response {
  return Response.json([message], {
    headers: { "stream-next-offset": offset, "stream-incarnation": "i" },
  });
}

/** The new events of stream `a`, from offset 0 to 4. With `attempt`, a failed one only delays `a`. */
function claim(attempt?: number, more: object = {}): Response {
  const stream = {
    path: "a",
    acked_offset: "0",
    tail_offset: "4",
    has_pending: true,
    incarnation: "i",
  };
  const streams = [attempt === undefined ? stream : { ...stream, attempt, ...more }];
  return Response.json({ wake_id: "w", generation: 1, token: "t", lease_ttl_ms: 30_000, streams });
}

for (const attempt of [undefined, 1]) {
  const more = attempt === undefined ? "" : ", of a subscription with `concurrency`";
  Deno.test(`an event whose handler has failed is not acknowledged${more}`, async () => {
    const responses = [claim(attempt), page(1, "2"), page(2, "4"), Response.json({})];
    const { requests, ursula } = clientOf(responses);
    const wake = await ursula.subscription("orders").claim();
    const seen: unknown[] = [];
    const processing = wake?.process(({ messages }) => {
      seen.push(...messages);
      if (seen.length === 2) throw new Error("broken");
    });
    await assert.rejects(processing ?? assert.fail("no events"), /broken/);
    assert.deepEqual(seen, [1, 2]);
    const { acks, failed } = await requests.at(-1)?.json();
    assert.deepEqual(acks, [{ stream: "a", offset: "2" }]);
    assert.deepEqual(failed, attempt && { error: "Error: broken", end_offset: "4" });
  });
}

Deno.test("a second attempt begins once the server knows of it", async () => {
  const responses = [claim(2), page(1, "4"), Response.json({}), Response.json({})];
  const { requests, ursula } = clientOf(responses);
  const wake = await ursula.subscription("orders").claim();
  await wake?.process(() => assert.equal(requests.length, 3));
  const [begin, end] = await Promise.all(requests.slice(2).map((request) => request.json()));
  assert.deepEqual([begin.begun, begin.done, end.begun, end.done], [true, false, undefined, true]);
});

Deno.test("a worker doesn't get the snapshot that has just replaced a retried event", async () => {
  const bootstrap = new Response("--x\r\ncontent-type: application/json\r\n\r\n7\r\n--x--\r\n", {
    headers: {
      "content-type": "multipart/mixed; boundary=x",
      "stream-snapshot-offset": "6",
      "stream-next-offset": "6",
    },
  });
  const trimmed = failure(410, "offset_trimmed");
  const responses = [claim(1, { retry: true }), trimmed, bootstrap, Response.json({})];
  const { requests, ursula } = clientOf(responses);
  const wake = await ursula.subscription("orders").claim();
  await wake?.process(() => assert.fail("it may have later messages already"));
  assert.deepEqual((await requests.at(-1)?.json()).acks, [{ stream: "a", offset: "4" }]);
});

Deno.test("events are acknowledged once the promise of their handler has settled", async () => {
  const responses = [claim(), page(1, "2"), page(2, "4"), Response.json({})];
  const { requests, ursula } = clientOf(responses);
  const wake = await ursula.subscription("orders").claim();
  const { promise, resolve } = Promise.withResolvers<void>();
  const reached = Promise.withResolvers<void>();
  const processing = wake?.process(({ messages: [message] }) => {
    if (message === 1) return;
    reached.resolve();
    return promise;
  });
  await reached.promise;
  assert.deepEqual(requests.map(({ method }) => method), ["POST", "GET", "GET"]);
  resolve();
  await processing;
  const { acks, done } = await requests.at(-1)?.json();
  assert.deepEqual([acks, done], [[{ stream: "a", offset: "4" }], true]);
});

interface ServerOptions {
  readonly leaseMs?: number;
  /** How long the answer to a request takes. `number` counts acknowledgements. */
  readonly delayMs?: (path: string, body?: { readonly done: boolean }, number?: number) => number;
  /** Whether another worker has taken over. */
  readonly isFenced?: boolean;
  /** Responds to the read of a stream. */
  readonly read?: (path: string) => Response;
}

/** A server with new events in some streams. */
function serverOf(
  streams: readonly string[],
  { leaseMs = 30_000, delayMs = () => 0, isFenced = false, read = () => page(1, "2") }:
    ServerOptions = {},
) {
  const waiting = [...streams];
  const acks: Record<string, unknown>[] = [];
  /** How many requests to extend a lease are open, and the most at a time. */
  const renewals = { open: 0, most: 0 };
  const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
  const idle = () => failure(409, "NO_PENDING_WORK");
  const claimOne = () => {
    const path = waiting.shift();
    if (path === undefined) return undefined;
    const stream = { path, acked_offset: "0", tail_offset: "2", has_pending: true, attempt: 1 };
    const more_streams = waiting.length > 0;
    const lease = { wake_id: path, generation: 1, token: "t", lease_ttl_ms: leaseMs };
    return { ...lease, streams: [{ ...stream, incarnation: "i" }], more_streams };
  };
  let isWoken = false;
  const respond = async (request: Request): Promise<Response> => {
    const { pathname } = new URL(request.url);
    const isOver = new Promise((resolve) => request.signal.addEventListener("abort", resolve));
    if (pathname.endsWith("/subscriptions/orders")) {
      return Response.json({ concurrency: 1_000, wake_stream: "wakes" });
    }
    if (pathname.endsWith("/wakes")) {
      if (isWoken) await isOver;
      isWoken = true;
      const headers = { "stream-next-offset": "0", "stream-up-to-date": "true" };
      return Response.json([], { headers: { ...headers, "stream-cursor": `${Math.random()}` } });
    }
    if (pathname.endsWith("/claim")) {
      const claim = claimOne();
      await pause(delayMs(pathname));
      return claim ? Response.json(claim) : idle();
    }
    if (!pathname.endsWith("/ack")) return read(pathname);
    const body = await request.json();
    acks.push(body);
    const next = body.next ? claimOne() : undefined;
    if (!body.done) renewals.most = Math.max(renewals.most, ++renewals.open);
    await Promise.race([isOver, pause(delayMs(pathname, body, acks.length))]);
    if (!body.done) renewals.open--;
    return isFenced ? failure(409, "FENCED") : Response.json({ next });
  };
  const ursula = new Ursula("http://one", {
    fetch: (input, init) => respond(new Request(input, init)),
  });
  return { subscription: ursula.subscription("orders"), acks, renewals };
}

Deno.test("a worker extends its lease with one request at a time, and says if answers are slow", async () => {
  using time = new VirtualTime();
  const { subscription, acks, renewals } = serverOf(["a"], {
    leaseMs: 6_000,
    delayMs: (_, ack) => ack?.done === false ? 10_000 : 0,
  });
  const stop = new AbortController();
  const errors: string[] = [];
  await time.until(subscription.work(async () => {
    await new Promise((resolve) => setTimeout(resolve, 20_000));
    stop.abort();
  }, { signal: stop.signal, onError: (error) => errors.push(`${error}`) }));
  assert.equal(renewals.most, 1);
  // The server gets one in each third of the lease.
  assert.equal(acks.filter(({ done }) => !done).length, 9);
  assert.equal(errors.length, 1);
  assert.match(errors[0] ?? "", /2000 ms.*leaseMs/);
});

Deno.test("an idle worker claims without waiting for a timer", async () => {
  using time = new VirtualTime();
  const requested = Promise.withResolvers<string>();
  const { subscription } = serverOf(["a"], {
    delayMs(path) {
      requested.resolve(path);
      return 0;
    },
  });
  const stop = new AbortController();
  const work = subscription.work(() => stop.abort(), { signal: stop.signal });
  // No timer fires outside of `time.until()`.
  assert.match(await requested.promise, /\/claim$/);
  await time.until(work);
});

Deno.test("a worker uses a late answer to its claim", async () => {
  using time = new VirtualTime();
  const { subscription } = serverOf(["a"], {
    delayMs: (path) => path.endsWith("/claim") ? 9_000 : 0,
  });
  const stop = new AbortController();
  const beganMs = time.nowMs;
  const seen: string[] = [];
  await time.until(subscription.work(({ stream }) => {
    seen.push(stream);
    stop.abort();
  }, { signal: stop.signal }));
  assert.deepEqual([seen, time.nowMs - beganMs], [["a"], 9_000]);
});

Deno.test("a worker uses a late answer with its next events, and acknowledges the last ones meanwhile", async () => {
  using time = new VirtualTime();
  const { subscription, acks } = serverOf(["a", "b"], {
    delayMs: (_path, _body, number) => number === 1 ? 9_000 : 0,
  });
  const stop = new AbortController();
  const seen: string[] = [];
  await time.until(subscription.work(({ stream }) => {
    if (seen.push(stream) === 2) stop.abort();
  }, { signal: stop.signal }));
  assert.deepEqual(seen, ["a", "b"]);
  const ends = acks.map(({ wake_id, done, next }) => [wake_id, done, next]);
  assert.deepEqual(ends, [["a", true, true], ["a", true, undefined], ["b", true, undefined]]);
});

Deno.test("a worker doesn't begin if its claim was answered after the end of the lease", async () => {
  using time = new VirtualTime();
  const { subscription, acks } = serverOf(["a"], {
    leaseMs: 3_000,
    delayMs: (path) => path.endsWith("/claim") ? 4_000 : 0,
    isFenced: true,
  });
  const wake = await time.until(subscription.claim());
  const processing = wake?.process(() => assert.fail("another worker may have it"));
  await assert.rejects(time.until(processing ?? assert.fail("no events")), { code: "FENCED" });
  assert.deepEqual(acks.map(({ done }) => done), [false]);
});

Deno.test("a handler that hangs has failed after timeoutMs", async () => {
  using time = new VirtualTime();
  const { subscription, acks } = serverOf(["a", "b"]);
  const stop = new AbortController();
  const errors: string[] = [];
  const reasons: unknown[] = [];
  const beganMs = time.nowMs;
  await time.until(subscription.work(({ stream, signal }) => {
    if (stream === "b") return stop.abort();
    signal.addEventListener("abort", () => reasons.push(signal.reason));
    return new Promise(() => {});
  }, { timeoutMs: 60_000, signal: stop.signal, onError: (error) => errors.push(`${error}`) }));
  const error = "TimeoutError: the handler has not finished within 60000 ms (timeoutMs)";
  assert.deepEqual([errors, reasons.map(String)], [[error], [error]]);
  assert.deepEqual(acks.find(({ failed }) => failed)?.failed, { error, end_offset: "2" });
  assert.equal(time.nowMs - beganMs, 61_000);
  assert.equal(time.pending, 0);
});

Deno.test("a worker that stops lets its handlers finish, for graceMs", async () => {
  using time = new VirtualTime();
  for (const [graceMs, isDone] of [[undefined, false], [60_000, true]] as const) {
    const { subscription, acks } = serverOf(["a", "b", "c"]);
    const stop = new AbortController();
    const beganMs = time.nowMs;
    const aborted: number[] = [];
    const work = subscription.work(({ stream, signal }) => {
      signal.addEventListener("abort", () => aborted.push(time.nowMs - beganMs));
      if (stream === "b") setTimeout(() => stop.abort(), 1_000);
      // The first one takes longer than the default, and ignores its signal.
      return new Promise((resolve) => setTimeout(resolve, stream === "a" ? 20_000 : 5_000));
    }, { concurrency: 2, signal: stop.signal, graceMs });
    await time.until(work);
    assert.equal(time.nowMs - beganMs, isDone ? 20_000 : 10_000);
    assert.deepEqual(aborted, isDone ? [] : [9_000]);
    const ends = acks.filter(({ done }) => done).map((
      { wake_id, acks, next, failed },
    ) => [wake_id, (acks as unknown[]).length, next, failed]);
    assert.deepEqual(ends, [
      ["b", 1, undefined, undefined],
      ["a", Number(isDone), undefined, undefined],
    ]);
    // The timer of the first handler.
    assert.equal(time.pending, Number(!isDone));
  }
});

Deno.test("no signal gets more than ten listeners, however many streams a worker has", async () => {
  using time = new VirtualTime();
  const counts = new Map<EventTarget, number>();
  const { addEventListener, removeEventListener } = AbortSignal.prototype;
  const count = (change: number, original: typeof addEventListener) =>
    function (this: AbortSignal, ...all: Parameters<typeof addEventListener>) {
      counts.set(this, (counts.get(this) ?? 0) + change);
      most = Math.max(most, counts.get(this) ?? 0);
      return original.apply(this, all);
    };
  let most = 0;
  AbortSignal.prototype.addEventListener = count(1, addEventListener);
  AbortSignal.prototype.removeEventListener = count(-1, removeEventListener);
  try {
    const names = Array.from({ length: 40 }, (_, at) => `${at}`);
    const { subscription } = serverOf(names);
    const stop = new AbortController();
    let done = 0;
    await time.until(subscription.work(async () => {
      await new Promise((resolve) => setTimeout(resolve, 5_000));
      if (++done === names.length) stop.abort();
    }, { concurrency: 20, signal: stop.signal }));
  } finally {
    Object.assign(AbortSignal.prototype, { addEventListener, removeEventListener });
  }
  // Node warns about more.
  assert.ok(most <= 10, `${most} listeners`);
});

Deno.test("a worker goes on if a stream is replaced between its claim and its read", async () => {
  using time = new VirtualTime();
  for (
    const [status, code] of [[412, "incarnation_mismatch"], [400, "offset_beyond_tail"]] as const
  ) {
    const read = (path: string) => path.endsWith("/a") ? failure(status, code) : page(1, "2");
    const { subscription } = serverOf(["a", "b"], { read });
    const stop = new AbortController();
    await time.until(subscription.work(({ stream }) => stop.abort(stream), stop));
    assert.equal(stop.signal.reason, "b", code);
  }
});

Deno.test("a worker fails if the offset of a subscription is within a message", async () => {
  using time = new VirtualTime();
  const read = () => failure(400, "offset_not_boundary", { "stream-incarnation": "i" });
  const { subscription } = serverOf(["a"], { read });
  await assert.rejects(time.until(subscription.work(() => {})), { code: "offset_not_boundary" });
});

Deno.test("a worker doesn't get the events after a retried one that retention has deleted", async () => {
  const parts = ["", "7"].map((body) => `--x\r\ncontent-type: application/json\r\n\r\n${body}\r\n`);
  const bootstrap = new Response(`${parts.join("")}--x--\r\n`, {
    headers: {
      "content-type": "multipart/mixed; boundary=x",
      "stream-snapshot-offset": "-1",
      "stream-earliest-offset": "6",
      "stream-next-offset": "8",
    },
  });
  const reads = [failure(410, "offset_trimmed"), bootstrap, page(7, "8")];
  const { requests, ursula } = clientOf([
    claim(1, { retry: true }),
    ...reads,
    Response.json({}),
    Response.json({}),
  ]);
  const wake = await ursula.subscription("orders").claim();
  await wake?.process(() => assert.fail("it has had this event already"));
  assert.deepEqual((await requests.at(-1)?.json()).acks, [{ stream: "a", offset: "4" }]);
});
