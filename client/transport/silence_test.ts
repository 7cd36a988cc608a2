/** Requests without a response, with simulated time. */

import assert from "node:assert/strict";
import { type Answer, clientOf, failure, found, stored } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import type { ConnectOptions } from "./connection.ts";
import { Ursula, UrsulaError } from "../mod.ts";

const ONE = ["http://one"];

function silences(count: number): Answer[] {
  return Array(count).fill("silence");
}

/** Returns the error and the time until it occurred. */
async function failureOf(
  time: VirtualTime,
  request: Promise<unknown>,
): Promise<{ readonly error: UrsulaError; readonly seconds: number }> {
  const startMs = time.nowMs;
  const error = await time.until(request.then(() => undefined, (reason) => reason));
  assert.ok(error instanceof UrsulaError, `${error}`);
  return { error, seconds: Math.round((time.nowMs - startMs) / 1000) };
}

Deno.test("a request without a response is repeated, then fails with the address", async () => {
  using time = new VirtualTime();
  const { ursula, requests } = clientOf(silences(20), { urls: ONE, retryMs: undefined });
  const { error, seconds } = await failureOf(time, ursula.bucket("a").create());
  assert.equal(error.message, "PUT http://one/a: no response");
  assert.deepEqual([error.code, error.maybeApplied, seconds], ["unreachable", true, 33]);
  assert.equal(requests.length, 6);
  assert.equal(requests.filter(({ signal }) => !signal.aborted).length, 0);
  assert.equal(time.pending, 0);
});

Deno.test("a slow response is used even if the request was repeated meanwhile", async () => {
  using time = new VirtualTime();
  let count = 0;
  const slow = async () => {
    const isFirst = count++ === 0;
    await new Promise((resolve) => setTimeout(resolve, isFirst ? 7_000 : 60_000));
    return new Response(null, { status: 201 });
  };
  const ursula = new Ursula(ONE, { fetch: slow });
  assert.equal(await time.until(ursula.bucket("a").create()), true);
  assert.equal(count, 2);
});

Deno.test("a request that can't be repeated waits as long as others", async () => {
  using time = new VirtualTime();
  for (const [retryMs, expected] of [[undefined, 30], [0, 15], [Infinity, 30]]) {
    const { ursula, requests } = clientOf([found(), "silence"], { retryMs });
    const { error, seconds } = await failureOf(time, ursula.stream("a/b").appendBatch([1]));
    assert.deepEqual([error.maybeApplied, seconds], [true, expected]);
    assert.equal(requests.length, 2);
  }
});

Deno.test("a large body has more time", async () => {
  using time = new VirtualTime();
  const { ursula, requests } = clientOf(["silence", new Response(null, { status: 204 })]);
  const startMs = time.nowMs;
  const state = new Uint8Array(5_000_000);
  await time.until(ursula.stream<Uint8Array, Uint8Array>("a/b").publishSnapshot(state, "1"));
  assert.equal(time.nowMs - startMs, 103_000);
  assert.equal(requests.length, 2);
});

Deno.test("a client sends requests again after the machine has slept", async () => {
  using time = new VirtualTime();
  const { ursula, requests } = clientOf(["silence", stored()], { retryMs: 1_000 });
  const stream = ursula.stream<number>("a/b");
  const append = stream.append(1);
  setTimeout(() => time.sleep(3_600_000), 500);
  assert.deepEqual(await time.until(append), { offset: "2" });
  assert.equal(requests.length, 2);
});

/** Returns the response of a read. */
function page(messages: number[], offset: string): Response {
  const headers = { "stream-next-offset": offset, "stream-up-to-date": "true" };
  return Response.json(messages, { headers });
}

Deno.test("a reader sends a new request as soon as the page or the network is available again", async () => {
  using time = new VirtualTime();
  const responses = [page([1], "1"), "silence" as const, "silence" as const, page([2], "2")];
  const { ursula, requests } = clientOf(responses, { urls: ONE });
  const messages = ursula.stream<number>("a/b").open()[Symbol.asyncIterator]();
  await time.until(messages.next());
  const next = messages.next();
  setTimeout(() => dispatchEvent(new Event("online")), 1_000);
  const startMs = time.nowMs;
  assert.equal((await time.until(next)).value, 2);
  assert.equal(time.nowMs - startMs, 2_000, "the next connection was dead, too");
  const waits = requests.map(({ url }) => new URL(url).searchParams.get("timeout_ms"));
  assert.deepEqual(waits, [null, "20000", "0", "0"]);
});

Deno.test("a reader sends a new request as soon as the machine wakes up", async () => {
  using time = new VirtualTime();
  const { ursula, requests } = clientOf([page([1], "1"), "silence", page([2], "2")], { urls: ONE });
  const messages = ursula.stream<number>("a/b").open()[Symbol.asyncIterator]();
  assert.equal((await time.until(messages.next())).value, 1);
  const next = messages.next();
  setTimeout(() => time.sleep(3_600_000), 1_000);
  const startMs = time.nowMs;
  assert.equal((await time.until(next)).value, 2);
  assert.ok(time.nowMs - startMs < 3_600_000 + 6_000);
  assert.equal(requests.length, 3);
});

Deno.test("a reader that was connected tries again until it is aborted", async () => {
  using time = new VirtualTime();
  const headersAt = (offset: string) => ({
    "stream-next-offset": offset,
    "stream-incarnation": "7",
  });
  const refused = Array.from({ length: 50 }, () => new TypeError("refused"));
  const late = failure(503, "overloaded", { "retry-after": "86400" });
  const responses = [
    Response.json([1], { headers: headersAt("2") }),
    ...refused,
    late,
    Response.json([2], { headers: headersAt("4") }),
  ];
  const { ursula } = clientOf(responses);
  const messages = ursula.stream<number>("a/b").open()[Symbol.asyncIterator]();
  await time.until(messages.next());
  const startMs = time.nowMs;
  assert.equal((await time.until(messages.next())).value, 2);
  const seconds = (time.nowMs - startMs) / 1000;
  assert.ok(seconds > 60 && seconds < 400, `${seconds} s`);
});

Deno.test("a missing token ends the request after a while", async () => {
  using time = new VirtualTime();
  const clientWith = (token: ConnectOptions["token"]) => clientOf([], { token, urls: ONE }).ursula;
  const hanging = clientWith(() => new Promise(() => {})).bucket("a").create();
  const { error } = await failureOf(time, hanging);
  assert.deepEqual([error.message, error.maybeApplied], ["PUT http://one/a: no token", false]);
  const reason = new Error("logged out");
  const failing = clientWith(() => Promise.reject(reason)).bucket("a").create();
  await assert.rejects(time.until(failing), reason);
  const offline = clientWith(() => Promise.reject(new TypeError("Failed to fetch")));
  const { error: unreachable } = await failureOf(time, offline.bucket("a").create());
  assert.deepEqual([unreachable.code, unreachable.maybeApplied], ["unreachable", false]);
});

Deno.test("a request without a connection wasn't applied, in each runtime", async () => {
  const node = Object.assign(new TypeError("fetch failed"), {
    cause: Object.assign(new Error("connect ECONNREFUSED ::1:1"), { code: "ECONNREFUSED" }),
  });
  const both = new TypeError("fetch failed", {
    cause: Object.assign(new AggregateError([]), { code: "ECONNREFUSED" }),
  });
  const reset = new TypeError("fetch failed", { cause: new Error("read ECONNRESET") });
  for (
    const [reason, why, maybeApplied] of [
      [node, "connect ECONNREFUSED ::1:1", false],
      [both, "ECONNREFUSED", false],
      [new TypeError("Unable to connect. Is the computer able to access the url?"), , false],
      [new TypeError("Failed to fetch"), "Failed to fetch", true],
      [reset, "read ECONNRESET", true],
    ] as const
  ) {
    const { ursula } = clientOf([reason], { retryMs: 0, urls: ONE });
    const message = `PUT http://one/a: ${why ?? reason.message}`;
    await assert.rejects(ursula.bucket("a").create(), {
      code: "unreachable",
      maybeApplied,
      message,
    });
  }
});

Deno.test("signals end each wait, and all listeners are removed", async () => {
  using time = new VirtualTime();
  const end = new AbortController();
  const { signal } = end;
  let listeners = 0;
  const { addEventListener, removeEventListener } = signal;
  Object.assign(signal, {
    addEventListener: (...all: Parameters<typeof addEventListener>) => {
      listeners++;
      addEventListener.apply(signal, all);
    },
    removeEventListener: (...all: Parameters<typeof removeEventListener>) => {
      listeners--;
      removeEventListener.apply(signal, all);
    },
  });
  const { ursula, requests } = clientOf([found(), new TypeError("reset"), found(), ...silences(9)]);
  const stream = ursula.stream("a/b");
  await time.until(stream.info({ signal }));
  await time.until(stream.info({ signal }));
  assert.equal(listeners, 0);
  const reason = new Error("enough");
  setTimeout(() => end.abort(reason), 10_000);
  await assert.rejects(time.until(stream.info({ signal })), reason);
  assert.equal(requests.at(-1)?.signal.aborted, true);
  const count = requests.length;
  await assert.rejects(stream.info({ signal }), reason);
  assert.deepEqual([requests.length, listeners, time.pending], [count, 0, 0]);
});

Deno.test("on Deno, only the first write that can't connect to a used node is in doubt", async () => {
  const refused = () => new TypeError("client error (Connect): tcp connect error");
  const responses = [refused(), new Response(null, { status: 201 }), refused(), refused()];
  const bucket = clientOf(responses, { retryMs: 0, urls: ONE }).ursula.bucket("a");
  await assert.rejects(bucket.create(), { maybeApplied: false });
  await bucket.create();
  await assert.rejects(bucket.create(), { maybeApplied: true });
  await assert.rejects(bucket.create(), { maybeApplied: false });
});
