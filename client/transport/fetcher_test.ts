import assert from "node:assert/strict";
import { createDurableFetch } from "../fetch.ts";
import { type ConnectOptions, platform, Ursula } from "../mod.ts";

const SERVER = "http://one";

const unexpected: typeof fetch = () => assert.fail("nothing may be sent");

async function drain(values: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of values);
}

/** Options with which no request can work, and what the error says. */
const WRONG: Record<string, readonly [options: object, message: RegExp]> = {
  "a fetch that is no function": [{ fetch: {} }, /option fetch must be a function/],
  "a fetch without a result": [{ fetch: () => Promise.resolve() }, /must return a Response/],
  "a token with a line break": [{ fetch: unexpected, token: "secret\nb" }, /header authorization/],
  "an invalid token from a function": [
    { fetch: unexpected, token: () => "secret…" },
    /header authorization/,
  ],
  "a retryMs of NaN": [{ fetch: unexpected, retryMs: NaN }, /retryMs must be a number/],
};

const onWait = () => assert.fail("this is no outage");

const CALLS: Record<string, (ursula: Ursula) => Promise<unknown>> = {
  append: (ursula) => ursula.stream("a/b").append({}),
  appendBatch: (ursula) =>
    ursula.stream("a/b", { contentType: "application/json" }).appendBatch([1]),
  open: (ursula) => drain(ursula.stream("a/b").open({ onWait })),
  follow: (ursula) => drain(ursula.follow("a/*", { onWait })),
  signals: (ursula) => drain(ursula.stream("a/b").signals("c").open({ onWait })),
  presence: (ursula) => drain(ursula.stream("a/b").signals("c").presence({}, { onWait })),
  work: (ursula) => ursula.subscription("s").work(() => {}),
};

for (const [name, [options, message]] of Object.entries(WRONG)) {
  Deno.test(`${name} is an error of every call, and no outage`, async () => {
    for (const [call, run] of Object.entries(CALLS)) {
      const error = await run(new Ursula(SERVER, options as ConnectOptions)).catch((e) => e);
      assert.ok(error instanceof TypeError, `${call}: ${error}`);
      assert.match(error.message, message, call);
      assert.doesNotMatch(error.message, /secret/, call);
      assert.equal(platform.isTokenFailure(error), false, call);
    }
  });
}

for (const name of ["fetch", "AbortController"]) {
  Deno.test(`a runtime without ${name} gets an error that names it`, async () => {
    const original = Reflect.get(globalThis, name);
    Reflect.set(globalThis, name, undefined);
    try {
      const expected = { name: "TypeError", message: new RegExp(`has no ${name}`) };
      await assert.rejects(new Ursula(SERVER).stream("a/b").info(), expected);
    } finally {
      Reflect.set(globalThis, name, original);
    }
  });
}

Deno.test("the durable fetch reports a wrong option at once", async () => {
  const durable = createDurableFetch(SERVER, { fetch: {} as typeof fetch });
  await assert.rejects(durable("http://model", { method: "POST" }), /must be a function/);
});

Deno.test("a controller in place of its signal is an error", async () => {
  const signal = new AbortController() as unknown as AbortSignal;
  const stream = new Ursula(SERVER, { fetch: unexpected }).stream("a/b");
  await assert.rejects(stream.info({ signal }), /must be an AbortSignal/);
  await assert.rejects(stream.append({}, { signal }), /must be an AbortSignal/);
});

Deno.test("whatever fetch itself throws is an outage", async () => {
  for (const cause of [new TypeError("x is not a function"), new Error("fetch failed"), "text"]) {
    const ursula = new Ursula(SERVER, { fetch: () => Promise.reject(cause), retryMs: 0 });
    await assert.rejects(ursula.stream("a/b").info(), { code: "unreachable", cause });
  }
});

Deno.test("the error of a token function stays the same, and can be recognized", async () => {
  const thrown = new Error("logged out");
  const ursula = new Ursula(SERVER, { fetch: unexpected, token: () => Promise.reject(thrown) });
  assert.equal(await ursula.stream("a/b").info().catch((error) => error), thrown);
  assert.ok(platform.isTokenFailure(thrown));
});

Deno.test("a body that is no web stream is read whole, and follow() says what it needs", async () => {
  // Like node-fetch.
  const response = {
    status: 200,
    headers: new Headers({ "content-type": "application/json", "stream-next-offset": "2" }),
    body: { pipe() {} },
    arrayBuffer: () => new Response("[1]").arrayBuffer(),
  };
  const ursula = new Ursula(SERVER, {
    fetch: () => Promise.resolve(response as unknown as Response),
  });
  assert.deepEqual((await ursula.stream("a/b").state()).state, [1]);
  await assert.rejects(drain(ursula.follow("a/*")), /need a fetch\(\) that streams/);
});
