import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { failure, JSON_STREAM } from "../../tests/client/answers.ts";
import { jwtOf } from "../../tests/client/jwts.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { type TokenFunction, Ursula } from "../mod.ts";

const RETRY_MS = 30_000;
const KIM = jwtOf({ sub: "kim" });
const KIM_RENEWED = jwtOf({ sub: "kim", uti: "new" });
const LEE = jwtOf({ sub: "lee" });

/** Each kind of trouble, and what the error says in the end. */
const TROUBLES: Record<string, [TokenFunction, RegExp]> = {
  "throws": [() => assert.fail("the login is down"), /the login is down/],
  "returns null": [() => null, /returned no token/],
  "returns an empty token": [() => "", /returned no token/],
  "returns an expired token": [() => jwtOf({ sub: "kim" }, "expired"), /why|expired/],
  "hangs": [() => new Promise(() => {}), /no token/],
};

const WRITES: Record<string, (ursula: Ursula) => Promise<unknown>> = {
  "create()": (ursula) => ursula.stream("a/new").create(),
  "append()": (ursula) => ursula.stream("a/b").append(1),
  "append() with an unknown content type": (ursula) => ursula.stream("a/new").append("text"),
  "append() with its own retryMs": (ursula) =>
    ursula.stream("a/b", { retryMs: RETRY_MS }).append(1),
  "append() of a source": (ursula) => ursula.stream("a/b").append(ReadableStream.from([1, 2])),
  "appendBatch()": (ursula) =>
    ursula.stream("a/b", { contentType: "application/json" }).appendBatch([1]),
  "close()": (ursula) => ursula.stream("a/b").close(),
  "delete()": (ursula) => ursula.stream("a/b").delete(),
  "a subscription's delete()": (ursula) => ursula.subscription("s").delete(),
};

/** A client for which Kim's token has worked. `written` has the token and body of each later write. */
async function given() {
  const login: { token: TokenFunction } = { token: () => KIM };
  const written: string[][] = [];
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const request = new Request(input, init);
    const token = request.headers.get("authorization")?.replace("Bearer ", "");
    if (!token?.endsWith(".valid")) return failure(401, "unauthorized");
    if (request.url.includes("/forbidden")) return failure(403, "forbidden");
    if (request.method === "GET") return Response.json({}, { headers: JSON_STREAM });
    if (request.method !== "HEAD") written.push([token, await request.text()]);
    return new Response(null, { headers: JSON_STREAM });
  };
  const ursula = new Ursula("http://one", { token: () => login.token(), fetch });
  await ursula.stream("a/b").create();
  written.length = 0;
  return { ursula, login, written };
}

/** Returns how long a call has taken to fail. */
async function msToFail(time: VirtualTime, call: Promise<unknown>, error: object): Promise<number> {
  const startMs = time.nowMs;
  await assert.rejects(time.until(call), error);
  return time.nowMs - startMs;
}

for (const [what, [trouble, message]] of Object.entries(TROUBLES)) {
  Deno.test(`each write waits while the token function ${what}`, async () => {
    using time = new VirtualTime();
    for (const [name, write] of Object.entries(WRITES)) {
      const { ursula, login, written } = await given();
      login.token = trouble;
      setTimeout(() => login.token = () => KIM_RENEWED, 10_000);
      await assert.doesNotReject(time.until(write(ursula)), name);
      assert.deepEqual(new Set(written.map(([token]) => token)), new Set([KIM_RENEWED]), name);
    }
  });

  Deno.test(`each write fails after retryMs if the token function ${what} for good`, async () => {
    using time = new VirtualTime();
    for (const [name, write] of Object.entries(WRITES)) {
      const { ursula, login } = await given();
      login.token = trouble;
      const kind = what === "throws" ? { name: "AssertionError" } : { maybeApplied: false };
      const ms = await msToFail(time, write(ursula), { message, ...kind });
      assert.ok(ms >= RETRY_MS - 5_000 && ms <= RETRY_MS + 6_000, `${name}: ${ms} ms`);
    }
  });

  if (what === "hangs") continue;
  Deno.test(`no write goes to the next user after the token function ${what}`, async () => {
    using time = new VirtualTime();
    for (const [name, write] of Object.entries(WRITES)) {
      const { ursula, login, written } = await given();
      login.token = trouble;
      setTimeout(() => login.token = () => LEE, 1_000);
      await msToFail(time, write(ursula), { message: /user has changed/, maybeApplied: false });
      assert.deepEqual(written, [], name);
    }
  });
}

Deno.test("after a logout, queued writes fail, but those of the next user don't", async () => {
  using time = new VirtualTime();
  const { ursula, login, written } = await given();
  const stream = ursula.stream("a/b");
  login.token = () => null;
  const writes = [stream.append(1), stream.close()];
  setTimeout(() => writes.push(stream.append(2)), 100);
  setTimeout(() => {
    login.token = () => LEE;
    writes.push(stream.append(3), stream.append(4));
  }, 1_000);
  await time.until(Promise.allSettled(writes).then(() => Promise.allSettled(writes)));
  assert.deepEqual(written, [[LEE, "[3,4]"]]);
});

Deno.test("the time that a write waits for a token in the queue counts towards retryMs", async () => {
  using time = new VirtualTime();
  const { ursula, login, written } = await given();
  const stream = ursula.stream("a/b");
  login.token = () => assert.fail("logged out");
  const early = Promise.allSettled([1, 2, 3].map((n) => stream.append(n)));
  const late = new Promise((resolve) => setTimeout(() => resolve(stream.append(4)), 24_000));
  setTimeout(() => login.token = () => KIM, 40_000);
  const statuses = (await time.until(early)).map(({ status }) => status);
  assert.deepEqual(statuses, ["rejected", "rejected", "rejected"]);
  await time.until(late);
  assert.deepEqual(written, [[KIM, "4"]]);
});

Deno.test("a change of user without a pause takes effect with the next request", async () => {
  const { ursula, login, written } = await given();
  login.token = () => LEE;
  await ursula.stream("a/b").append(1);
  assert.deepEqual(written, [[LEE, "1"]]);
});

Deno.test("in a backend, the writes of each user wait for that user's token", async () => {
  using time = new VirtualTime();
  const { ursula, login, written } = await given();
  const user = new AsyncLocalStorage<string>();
  const append = (token: string, name: string) =>
    user.run(token, () => ursula.stream(name).append(1));
  login.token = () => user.getStore();
  await append(LEE, "a/lee");
  login.token = () => null;
  setTimeout(() => login.token = () => user.getStore(), 1_000);
  await time.until(Promise.all([append(KIM, "a/b"), append(LEE, "a/lee")]));
  assert.deepEqual(written.map(([token]) => token).sort(), [KIM, LEE, LEE]);
});

Deno.test("reads, a 403 and the wrong token of a new user fail at once", async () => {
  using time = new VirtualTime();
  const { ursula, login } = await given();
  const stream = ursula.stream("a/b");
  assert.equal(await msToFail(time, ursula.stream("a/forbidden").create(), { status: 403 }), 0);
  login.token = () => assert.fail("logged out");
  assert.equal(await msToFail(time, stream.info(), { message: "logged out" }), 0);
  assert.equal(await msToFail(time, Array.fromAsync(stream.open()), { message: "logged out" }), 0);
  login.token = () => jwtOf({ sub: "lee" }, "wrong");
  assert.equal(await msToFail(time, stream.append(1), { status: 401 }), 0);
});

Deno.test("a signal reports that there is no token, and isn't silently lost", async () => {
  using time = new VirtualTime();
  const { ursula, login } = await given();
  login.token = () => assert.fail("logged out");
  const sent = ursula.stream("a/b").signals().send(1);
  assert.ok(await msToFail(time, sent, { message: /logged out/ }) <= 1_000);
});

Deno.test("a server that needs no token still gets requests if the function has none", async () => {
  const tokens = ["one", null];
  const seen: (string | null)[] = [];
  const ursula = new Ursula("http://one", {
    token: () => tokens.shift(),
    fetch(_url, init) {
      seen.push(new Headers(init?.headers).get("authorization"));
      return Promise.resolve(new Response(null, { headers: JSON_STREAM }));
    },
  });
  await ursula.stream("a/b").create();
  await ursula.stream("a/b").append(1);
  assert.deepEqual(seen, ["Bearer one", null]);
});

/** Makes the client take this process for a page, which has one user at a time. */
function inPage(): Disposable {
  const { process } = globalThis;
  const location = Object.getOwnPropertyDescriptor(globalThis, "location") ?? assert.fail();
  Object.defineProperty(globalThis, "location", {
    value: new URL("http://app"),
    configurable: true,
  });
  Object.assign(globalThis, { process: undefined });
  return {
    [Symbol.dispose]() {
      Object.defineProperty(globalThis, "location", location);
      Object.assign(globalThis, { process });
    },
  };
}

Deno.test("in a page, a write waits for the current user, whoever wrote to the stream last", async () => {
  using time = new VirtualTime();
  using _page = inPage();
  for (const [next, expected] of [[LEE, [[LEE, "1"]]], [KIM, []]] as const) {
    const { ursula, login, written } = await given();
    await ursula.stream("a/b").append(0);
    login.token = () => LEE;
    await ursula.stream("a/lee").create();
    written.length = 0;
    login.token = () => null;
    setTimeout(() => login.token = () => next, 1_000);
    await time.until(Promise.allSettled([ursula.stream("a/b").append(1)]));
    assert.deepEqual(written, expected);
  }
});

Deno.test("in a page, no write goes to the next user after a TypeError of the function", async () => {
  using time = new VirtualTime();
  using _page = inPage();
  const { ursula, login, written } = await given();
  const cause = new TypeError("session is null");
  login.token = () => Promise.reject(cause);
  setTimeout(() => login.token = () => LEE, 1_000);
  await msToFail(time, ursula.stream("a/b").append(1), { message: /user has changed/, cause });
  assert.deepEqual(written, []);
});

Deno.test("in a backend, a signal waits for the user of its stream", async () => {
  using time = new VirtualTime();
  const { ursula, login, written } = await given();
  login.token = () => LEE;
  await ursula.stream("a/lee").create();
  login.token = () => {
    login.token = () => KIM;
    throw new Error("the login is down");
  };
  await time.until(ursula.stream("a/b").signals().send(1));
  assert.deepEqual(written.at(-1), [KIM, "1"]);
});
