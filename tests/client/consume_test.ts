/** `consume()`, beyond what the client contract says. */

import assert from "node:assert/strict";
import { toOffset } from "../../client/encoding/offsets.ts";
import {
  GiveUp,
  hasCode,
  type StreamEvent,
  type SubscribeOptions,
  Ursula,
  UrsulaError,
} from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { publishAtOnce, sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const numbers = (length: number) => Array.from({ length }, (_, n) => n);

/** A subscription to the bucket `name`, whose stream `kim` has some numbers. */
async function given(name: string, count: number, settings: SubscribeOptions = {}) {
  const subscription = ursula.subscription(name);
  await subscription.create({ pattern: `${name}/*`, ...settings });
  const add = async (user: string, messages: readonly unknown[]) => {
    const stream = ursula.stream(`${name}/${user}`);
    await stream.create();
    await Promise.all(messages.map((message) => stream.append(message)));
    return stream;
  };
  return { subscription, add, stream: await add("kim", numbers(count)) };
}

Deno.test("timeouts, attempts and signals belong to one event", async () => {
  const { subscription } = await given("timed", 3);
  const stop = new AbortController();
  const calls: StreamEvent<number>[] = [];
  await subscription.consume<number>(async (event) => {
    const { message, attempt, signal } = event;
    calls.push({ ...event });
    if (message === 1 && attempt === 1) await new Promise((resolve) => signal.onabort = resolve);
    if (message === 2) stop.abort();
  }, { signal: stop.signal, timeoutMs: 50, onError() {} });
  assert.deepEqual(
    calls.map(({ message, attempt, signal }) => [message, attempt, signal.aborted]),
    [[0, 1, false], [1, 1, true], [1, 2, false], [2, 1, false]],
  );
  assert.equal(calls[1]?.id, calls[2]?.id);
  assert.equal(new Set(calls.map(({ id }) => id)).size, 3);
});

Deno.test("ids are the same behind a proxy that rewrites JSON", async () => {
  const { stream } = await given("rewritten", 3);
  const behindProxy = new Ursula(server.url, {
    async fetch(url, init) {
      const response = await fetch(url, init);
      if (!`${url}`.includes("offset=")) return response;
      return new Response(`${JSON.stringify(await response.json(), null, 2)}\n`, response);
    },
  });
  const ids: string[] = [];
  await (await behindProxy.subscription("rewritten").claim())?.consume(({ id }) => ids.push(id));
  const incarnation = (await stream.info())?.incarnation;
  assert.deepEqual(ids, [0, 2, 4].map((offset) => `${incarnation}.${offset}`));
});

Deno.test("a stream with many events lets others have a turn", async () => {
  const { subscription, add } = await given("turns", 500);
  const stop = new AbortController();
  const seen: unknown[] = [];
  await subscription.consume(async ({ message }) => {
    if (seen.push(message) === 1) await add("ann", ["ann"]);
    if (message === "ann") stop.abort();
    await pause(20);
  }, stop);
  assert.deepEqual(seen, [...numbers(seen.length - 1), "ann"]);
  assert.ok(seen.length < 200, `${seen.length}`);
});

Deno.test("a handler that never yields to timers still has its events acknowledged", async () => {
  await given("busy", 350);
  let calls = 0;
  const acks: number[] = [];
  const client = new Ursula(server.url, {
    fetch(url, init) {
      if (`${url}`.endsWith("/ack")) acks.push(calls);
      return fetch(url, init);
    },
  });
  await (await client.subscription("busy").claim())?.consume(() => void calls++);
  assert.equal(acks.at(-1), 350);
  assert.ok(acks.every((count, at) => count - (acks[at - 1] ?? 0) <= 100));
});

Deno.test("a later attempt acknowledges each event, so that a crash counts for the right one", async () => {
  const { subscription } = await given("blame", 4);
  const stop = new AbortController();
  const open: unknown[] = [];
  await subscription.consume(async ({ message, attempt }) => {
    if (message === 0 && attempt === 1) throw new Error("once");
    open.push((await subscription.info())?.messages?.running);
    if (message === 1) stop.abort();
  }, { signal: stop.signal, onError() {} });
  assert.deepEqual(open, [4, 3]);
});

for (const end of ["failure", "shutdown"]) {
  Deno.test(`without concurrency, a ${end} repeats no finished event of another stream`, async () => {
    const { subscription, add } = await given(`lone-${end}`, 2);
    await add("ann", ["slow"]);
    await subscription.update({ concurrency: null });
    const stop = new AbortController();
    const began = Promise.withResolvers<void>(), ended = Promise.withResolvers<void>();
    const working = subscription.consume(async ({ message }) => {
      if (message === "slow") {
        began.resolve();
        return await ended.promise.then(() => pause(20));
      }
      await began.promise;
      ended.resolve();
      if (end === "failure") throw new Error("broken");
      stop.abort();
    }, { signal: stop.signal, concurrency: 2 });
    await (end === "failure" ? assert.rejects(working, /broken/) : working);
    assert.equal((await subscription.info())?.waiting, 1);
  });
}

Deno.test("work() makes progress if the handler's own requests hit a rate limit", async () => {
  const { subscription } = await given("throttled", 3);
  const sent: unknown[] = [];
  await (await subscription.claim())?.process(({ messages }) => {
    if (messages.length > 1) throw new UrsulaError("rate_limited", "slow down", { status: 429 });
    sent.push(...messages);
  });
  assert.deepEqual(sent, [0, 1, 2]);
});

Deno.test("batchSize limits each call, and must be a count", async () => {
  const { subscription } = await given("sized", 5);
  for (const batchSize of [0, -1, 1.5, NaN]) {
    await assert.rejects(subscription.work(() => {}, { batchSize }), RangeError);
  }
  const calls: unknown[] = [];
  await (await subscription.claim())?.process(({ messages, ids, offset, upToDate }) => {
    calls.push([messages, ids.length, Number(offset), upToDate]);
  }, { batchSize: 2 });
  assert.deepEqual(calls, [[[0, 1], 2, 4, false], [[2, 3], 2, 8, false], [[4], 1, 10, true]]);
});

Deno.test("a snapshot goes to onSnapshot, or is reported as a loss", async () => {
  for (const takes of [true, false]) {
    const { subscription, stream } = await given(`replaced-${takes}`, 2);
    await publishAtOnce(`${server.url}/${stream.name}`, (await stream.last(1)).start, "state");
    const seen: unknown[] = [];
    await (await subscription.claim())?.consume(({ message }) => seen.push(message), {
      onSnapshot: takes ? (state, name) => seen.push([state, name]) : undefined,
      onError: (error) => seen.push(hasCode(error, "events_lost")),
    });
    assert.deepEqual(seen, [takes ? ["state", stream.name] : true, 1]);
  }
});

Deno.test("the client's wake stream is bounded, comes back, and ends with its subscription", async () => {
  const { subscription, stream } = await given("picked", 1);
  const wakes = ursula.stream("_wakes/picked");
  const stop = new AbortController();
  const seen: unknown[] = [];
  const working = subscription.consume(({ message }) => seen.push(message), stop);
  await eventually(async () => (await subscription.info())?.waiting === 0, "the worker is idle");
  await wakes.delete();
  await stream.append(1);
  await eventually(async () => seen.length === 2 && !!await wakes.info(), "it continues");
  stop.abort();
  await working;
  assert.equal((await wakes.info())?.maxBytes, 65_536);
  await subscription.delete();
  assert.equal(await wakes.info(), undefined);
});

Deno.test("a program can drop its wakeStream option, and keeps that stream", async () => {
  const { subscription } = await given("named", 0, { wakeStream: "wakes/named" });
  assert.equal(await subscription.create({ pattern: "named/*" }), false);
  assert.equal(await subscription.createOrUpdate({ pattern: "named/*", leaseMs: 5_000 }), false);
  await subscription.delete();
  assert.ok(await ursula.stream("wakes/named").info());
});

Deno.test("an event comes again if its handler returns because the grace period is over", async () => {
  const { subscription } = await given("cut-short", 1);
  const stop = new AbortController();
  await subscription.consume(({ signal }) => {
    stop.abort();
    return new Promise((resolve) => signal.onabort = resolve);
  }, { signal: stop.signal, graceMs: 10 });
  assert.equal((await subscription.info())?.messages?.waiting, 1);
});

Deno.test("a wake that is stopped lets its running event finish", async () => {
  const { subscription } = await given("stopped-wake", 2);
  const stop = new AbortController();
  const wake = await subscription.claim() ?? assert.fail("no events");
  await assert.rejects(
    wake.consume(async ({ signal }) => {
      stop.abort();
      await pause(10);
      signal.throwIfAborted();
    }, stop),
    { name: "AbortError" },
  );
  assert.equal((await subscription.info())?.messages?.waiting, 1);
});

Deno.test("events that retention deletes in the middle of a claim count as lost", async () => {
  const { subscription, add } = await given("overtaken", 0);
  // Each takes a read of its own.
  const stream = await add("ann", ["a", "b", "c"].map((letter) => letter.repeat(70_000)));
  const seen: unknown[] = [];
  const handler = async ({ message: [letter] }: StreamEvent<string>) => {
    seen.push(letter);
    await stream.retain({ maxBytes: 70_000 });
    await eventually(async () => !(await stream.last(1)).hasEarlier, "only the last one is left");
  };
  for (let wake; (wake = await subscription.claim());) {
    await wake.consume(handler, { onError() {} });
  }
  assert.deepEqual(seen, ["a", "c"]);
  await eventually(async () => (await subscription.info())?.lost === 1, "the loss counts");
});

/** A subscription whose only event has an open letter. */
async function givenLetter(name: string) {
  const settings = { pattern: `${name}/*`, deadLetterStream: `letters/${name}` };
  const { subscription } = await given(name, 1, settings);
  const wake = await subscription.claim() ?? assert.fail("no events");
  await assert.rejects(wake.consume(() => Promise.reject(new GiveUp("no"))));
  await eventually(async () => (await subscription.info())?.givenUp === 1, "it is given up");
  return { subscription, settings };
}

Deno.test("a replay calls the handler again, and the output keeps one result", async () => {
  const { subscription } = await givenLetter("replayed");
  const output = ursula.stream("results/replayed");
  let calls = 0;
  for (const replay of [false, true]) {
    await subscription.retry({ replay });
    await (await subscription.claim())?.consume(() => ++calls, { output });
  }
  assert.deepEqual([calls, (await output.last(9)).messages], [2, [1]]);
});

Deno.test("open letters outlast a deploy without the dead-letter stream", async () => {
  const { subscription, settings } = await givenLetter("rolled-back");
  await subscription.createOrUpdate({ pattern: settings.pattern });
  await subscription.createOrUpdate(settings);
  assert.equal((await subscription.retry()).events, 1);
});

Deno.test("an open letter that retention deletes counts as lost", async () => {
  const { subscription, settings } = await givenLetter("expired");
  await ursula.stream(settings.deadLetterStream).retain({ maxAgeSeconds: 1 });
  await eventually(async () => (await subscription.info())?.lost === 1, "the loss counts");
});

Deno.test("consume() refuses what would never process an event", async () => {
  const { subscription } = await given("mistaken", 1);
  const signal = AbortSignal.abort();
  await assert.rejects(subscription.consume(async function* () {}, { signal }), /generator/);
  for (const concurrency of [0, NaN]) {
    await assert.rejects(subscription.consume(() => {}, { concurrency, signal }), RangeError);
  }
});

Deno.test("an output that is deleted or replaced during an event doesn't repeat it", async () => {
  const { subscription } = await given("vanishing", 3);
  const stop = new AbortController(), output = ursula.stream("vanishing-out/all");
  const calls: number[] = [];
  await subscription.consume<number>(async ({ message }) => {
    if (calls.push(message) <= 2) await output.delete();
    if (calls.length === 2) await output.create();
    if (message === 2) stop.abort();
    return message;
  }, { output, signal: stop.signal });
  assert.deepEqual([calls, (await output.last(5)).messages], [[0, 1, 2], [1, 2]]);
});

Deno.test("a worker reports that another subscription has answered its events", async () => {
  const { subscription, add } = await given("shared-output", 0);
  const second = ursula.subscription("shared-output-2"), errors: unknown[] = [];
  await second.create({ pattern: "shared-output/*" });
  await add("kim", [1]);
  const options = {
    output: "shared-output-out/all",
    onError: (error: unknown) => errors.push(error),
  };
  for (const worker of [subscription, second]) {
    await eventually(async () => {
      const wake = await worker.claim();
      await wake?.consume(() => "done", options);
      return wake !== undefined;
    }, "there is a claim");
  }
  assert.equal(errors.length, 1);
  assert.match(String(errors[0]), /its own output/);
});

Deno.test("a worker doesn't report results that a copied output has inherited", async () => {
  await given("inherited", 2);
  // The worker's client has another URL for the server of the output.
  const alias = "http://alias.invalid";
  const [min_offset, end_offset] = [0, 2].map(toOffset);
  const lineage = [{ incarnation: "a", min_offset, end_offset, shift: 0 }];
  const output = ursula.stream("inherited-out/all"), errors: unknown[] = [];
  await output.create();
  const headers = { "stream-input": `/v1/stream/inherited/kim -1 ${end_offset}~a` };
  await (await fetch(`${server.url}/${output.name}`, { method: "POST", headers })).text();
  const worker = new Ursula(alias, {
    async fetch(url, init) {
      const response = await fetch(String(url).replace(alias, server.url), init);
      if (!response.ok || !String(url).endsWith("/claim")) return response;
      const claim = await response.json();
      return Response.json({ ...claim, streams: [{ ...claim.streams[0], lineage }] });
    },
  }).subscription("inherited");
  await eventually(async () => {
    const wake = await worker.claim();
    await wake?.consume(({ message }) => message, {
      output,
      onError: (error) => errors.push(error),
    });
    return (await output.last(1)).messages[0] === 1;
  }, "the last event has its result");
  assert.deepEqual([errors, (await output.last(2)).messages], [[], [1]]);
});

Deno.test("retry() refuses an id, instead of running all letters", async () => {
  await assert.rejects(ursula.subscription("any").retry("an-id" as never), TypeError);
});
