/** Workers of subscriptions with `concurrency`. */

import assert from "node:assert/strict";
import { type SubscribeOptions, Ursula, UrsulaError } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

/** Creates a subscription of all streams below a new bucket. */
async function given(name: string, options: SubscribeOptions = {}) {
  const subscription = ursula.subscription(name);
  await subscription.create({
    pattern: `${name}/*`,
    wakeStream: `wakes/${name}`,
    concurrency: 10,
    ...options,
  });
  const stream = async (id: string, ...messages: string[]) => {
    const stream = ursula.stream<string>(`${name}/${id}`);
    await stream.create();
    await Promise.all(messages.map((text) => stream.append(text)));
    return stream;
  };
  return { subscription, stream };
}

Deno.test("one process works on several streams, and a slow one doesn't hold up others", async () => {
  const { subscription, stream } = await given("slow");
  const stop = new AbortController();
  const { promise: isReleased, resolve: release } = Promise.withResolvers<void>();
  const { promise: isFull, resolve: fill } = Promise.withResolvers<void>();
  const seen: string[] = [];
  let running = 0;
  let most = 0;
  const work = subscription.work<string>(async ({ messages }) => {
    most = Math.max(most, ++running);
    if (running === 3) fill();
    await (messages.includes("slow") ? isReleased : isFull);
    seen.push(...messages);
    running--;
  }, { concurrency: 3, signal: stop.signal });
  await stream("a", "slow");
  await stream("b", "slow");
  for (const id of ["c", "d", "e"]) await stream(id, id);
  await eventually(() => Promise.resolve(seen.length === 3), "the others are done");
  assert.deepEqual(seen.sort(), ["c", "d", "e"]);
  release();
  await eventually(() => Promise.resolve(seen.length === 5), "all are done");
  assert.equal(most, 3);
  stop.abort();
  await work;
});

Deno.test("an event that always fails is given up, and its stream goes on", async () => {
  const { subscription, stream } = await given("poison", {
    maxAttempts: 2,
    deadLetterStream: "failures/poison",
  });
  const stop = new AbortController();
  const errors: unknown[] = [];
  const work = subscription.work<string>(({ messages }) => {
    if (messages.includes("bad")) throw new Error("can't read this");
    return messages;
  }, { signal: stop.signal, output: "results/poison", onError: (error) => errors.push(error) });
  const bad = await stream("a", "1", "bad", "2");
  await stream("b", "3");
  const results = () =>
    Array.fromAsync(ursula.stream<string>("results/poison").open({ live: false }));
  await eventually(async () => {
    return (await ursula.stream("results/poison").info()) !== undefined &&
      (await results()).length === 3;
  }, "all others have results");
  assert.deepEqual((await results()).sort(), ["1", "2", "3"]);
  const [letter] = await Array.fromAsync(
    ursula.stream<Record<string, unknown>>("failures/poison").open({ live: false }),
  );
  const { incarnation } = await bad.info() ?? {};
  const { stream: name, offset, end_offset, attempts, error } = letter ?? {};
  assert.deepEqual(
    { name, attempts, error },
    { name: "poison/a", attempts: 2, error: "Error: can't read this" },
  );
  assert.equal(letter?.incarnation, incarnation);
  const found = bad.open({ from: `${offset}`, live: false, maxBytes: 1 }).batches();
  const { value } = await found.next();
  assert.deepEqual([value?.messages, value?.offset], [["bad"], end_offset]);
  await found.return();
  stop.abort();
  await work;
  assert.deepEqual(errors.map(String), Array(2).fill("Error: can't read this"));
});

Deno.test("an outage isn't the fault of an event", async () => {
  const { subscription, stream } = await given("outage-2", {
    maxAttempts: 1,
    deadLetterStream: "failures/outage",
  });
  const broken = new Ursula(server.url, {
    fetch: () => Promise.reject(new TypeError("no network")),
    retryMs: 0,
  });
  const stop = new AbortController();
  let calls = 0;
  const work = subscription.work<string>(async () => {
    if (++calls < 3) await broken.stream("a/b").info();
    else stop.abort();
  }, { signal: stop.signal });
  await stream("a", "1");
  await work;
  assert.equal(calls, 3);
  assert.equal(await subscription.claim(), undefined);
});

Deno.test("an output that takes no answers only holds up its own input", async () => {
  const { subscription, stream } = await given("closed", {
    maxAttempts: 1,
    deadLetterStream: "failures/closed",
  });
  await ursula.stream("outputs/closed/a").create();
  await ursula.stream("outputs/closed/a").close();
  const stop = new AbortController();
  const errors: unknown[] = [];
  const work = subscription.work<string>(({ messages }) => messages, {
    signal: stop.signal,
    output: (name) => name.endsWith("b") ? "not//valid" : `outputs/${name}`,
    onError: (error) => errors.push(error),
  });
  for (const id of ["a", "b", "c"]) await stream(id, id);
  const letters = ursula.stream<{ stream: string }>("failures/closed").open();
  const found: string[] = [];
  for await (const { stream } of letters) if (found.push(stream) === 2) break;
  assert.deepEqual(found.sort(), ["closed/a", "closed/b"]);
  const answers = ursula.stream("outputs/closed/c");
  await eventually(async () => (await answers.info()) !== undefined, "the other one has an output");
  for await (const answer of answers.open()) {
    assert.equal(answer, "c");
    break;
  }
  stop.abort();
  await work;
  assert.equal(errors.length, 2);
});

Deno.test("update() changes settings, and a retried event gets its answer once", async () => {
  const settings = { maxAttempts: 1, deadLetterStream: "failures/changed" };
  const { subscription, stream } = await given("changed", settings);
  let isBroken = true;
  const stop = new AbortController();
  const work = subscription.work<string>(({ messages }) => {
    if (isBroken && messages.includes("bad")) throw new Error("not yet");
    return messages;
  }, { signal: stop.signal, output: "results/changed", onError: () => {} });
  await stream("a", "bad", "good");
  const results = ursula.stream<string>("results/changed");
  await eventually(async () => (await results.info())?.offset.endsWith("7") === true, "good");
  isBroken = false;
  const retry = `${server.adminUrl}/__ursula/subscriptions/retry?id=changed`;
  const retried = await fetch(retry, { method: "POST" });
  assert.ok(retried.ok, await retried.text());
  const answers: string[] = [];
  for await (const answer of results.open()) if (answers.push(answer) === 2) break;
  assert.deepEqual(answers, ["good", "bad"]);
  await subscription.update({ concurrency: 2, maxAttempts: null, deadLetterStream: null });
  const url = `${server.url}/v1/stream/__ds/subscriptions/changed`;
  const { concurrency, dead_letter_stream } = await (await fetch(url)).json();
  assert.deepEqual([concurrency, dead_letter_stream ?? null], [2, null]);
  stop.abort();
  await work;
});

/** What a careless program, or a library, can throw. */
const THROWN: Record<string, () => unknown> = {
  "half a character": () => new Error("👍".slice(0, 1)),
  "control characters": () => new Error("\0\x1b[31m\n\x7f"),
  "a long text": () => new Error("👍".repeat(1_000_000)),
  "no message": () => new Error(),
  "an object as the message": () => Object.assign(new Error(), { message: { why: "x" } }),
  "a symbol as the message": () => Object.assign(new Error(), { message: Symbol("x") }),
  "a getter that throws": () =>
    Object.defineProperty(new Error(), "message", {
      get() {
        throw new Error("no message");
      },
    }),
  "undefined": () => undefined,
  "null": () => null,
  "a symbol": () => Symbol("x"),
  "an object": () => ({ why: "x" }),
  "an object without a prototype": () => Object.create(null),
  "an object without JSON": () => ({ toJSON: () => undefined }),
  "a revoked proxy": () => {
    const { proxy, revoke } = Proxy.revocable(new Error("x"), {});
    revoke();
    return proxy;
  },
  "a cyclic cause": () => {
    const error = new Error("x");
    return Object.assign(error, { cause: error });
  },
  "the error of a token": () => new UrsulaError("forbidden", "x", { status: 403 }),
  "an error without a code": () =>
    Object.assign(new UrsulaError("forbidden", "x"), { code: Symbol("x") }),
};

Deno.test("whatever a handler throws, its event is given up, and the others go on", async () => {
  const { subscription, stream } = await given("thrown", {
    maxAttempts: 1,
    deadLetterStream: "failures/thrown",
  });
  const stop = new AbortController();
  const done: string[] = [];
  let reported = 0;
  const work = subscription.work<string>(({ messages: [kind = ""] }) => {
    const thrown = THROWN[kind];
    if (thrown) throw thrown();
    done.push(kind);
  }, {
    signal: stop.signal,
    concurrency: 3,
    onError() {
      // Its own errors end nothing, either.
      if (++reported === 1) throw THROWN["a revoked proxy"]?.();
      if (reported === 2) return Promise.reject(new Error("this is printed"));
    },
  });
  const kinds = Object.keys(THROWN);
  await Promise.all(kinds.map((kind, at) => stream(`${at}`, kind, "good")));
  const ended = work.then(() => assert.fail("work() has ended"));
  ended.catch(() => {});
  const isDone = () => Promise.resolve(done.length === kinds.length);
  await Promise.race([ended, eventually(isDone, "the others are done")]);
  const letters = ursula.stream<{ stream: string; error: string }>("failures/thrown");
  const errors: Record<string, string> = {};
  for await (const { stream, error } of letters.open({ live: false })) {
    errors[kinds[Number(stream.split("/")[1])] ?? ""] = error;
  }
  assert.deepEqual(Object.keys(errors).sort(), kinds.sort());
  assert.equal(errors["half a character"], "Error: \ufffd");
  assert.equal(errors["control characters"], "Error: \0\x1b[31m\n\x7f");
  assert.equal(errors["a symbol"], "Symbol(x)");
  assert.equal(errors["an object"], '{"why":"x"}');
  assert.match(errors["a revoked proxy"] ?? "", /without a text/);
  stop.abort();
  await work;
  assert.equal(reported, kinds.length);
});
