/** Readers of several users in one backend, against a node with simulated time. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { type ConnectOptions, Ursula } from "../../client/mod.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { GlobalTimers } from "../sim/globals.ts";
import { after } from "./multi_writes.ts";

const AGE_MS = 10_000;
const VERSIONS = 12;
const user = new AsyncLocalStorage<string>();

/** Each user has a bucket, and tokens such as `ann0` and `ann1`. @param addsToken whether `fetch` does */
async function given(options: ConnectOptions, addsToken = false) {
  const tokens = ["ann", "bob"].flatMap((name) =>
    Array.from({ length: VERSIONS }, (_, at) => [name + at, { scopes: ["read"], buckets: [name] }])
  );
  const all = { scopes: ["read", "write"], buckets: ["*"] };
  const authFile = authFileOf({ ...Object.fromEntries(tokens), all });
  const settings = { sseMaxAgeMs: AGE_MS, liveReadersMax: 1_000 };
  const node = await givenPlane(settings, {}, undefined, authFile);
  const timers = new GlobalTimers(node.clock);
  const direct: typeof fetch = async (url, init) => {
    await after(1);
    return await node.plane.fetch(new Request(url, init));
  };
  const sent: { readonly text: string; readonly token: string }[] = [];
  const open = new Set<object>();
  const ursula = new Ursula("http://node", {
    ...options,
    async fetch(url, init = {}) {
      const headers = new Headers(addsToken ? bearer(`${user.getStore()}0`) : init.headers);
      const request = { text: `${url} ${init.body}`, token: headers.get("authorization") ?? "" };
      sent.push(request);
      open.add(request);
      init.signal?.addEventListener("abort", () => open.delete(request));
      const response = await direct(url, { ...init, headers });
      if (init.method !== "POST") open.delete(request);
      const end = new TransformStream({ flush: () => void open.delete(request) });
      const body = response.body?.pipeThrough(end, { signal: init.signal ?? undefined });
      return new Response(body, response);
    },
  });
  const writer = new Ursula("http://node", { token: tokenOf("all"), fetch: direct });
  const stop = new AbortController();
  const loops: Promise<unknown>[] = [];
  const got = new Map<string, unknown[]>();
  return {
    sent,
    open,
    got,
    /** Creates a stream, and reads it as the owner of its bucket. */
    async read(name: string) {
      await writer.stream(name).create();
      const messages: unknown[] = [];
      got.set(name, messages);
      loops.push(
        user.run(name.slice(0, 3), async () => {
          const reader = ursula.stream(name).open({ signal: stop.signal });
          for await (const message of reader) messages.push(message);
        }).catch((reason) => stop.signal.aborted || messages.push(reason.code)),
      );
    },
    async appendToAll(message: number) {
      for (const name of got.keys()) await writer.stream(name).append(message);
      await after(100);
    },
    run: (work: () => Promise<void>) => node.clock.until(work()),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await node.clock.until(Promise.all([...loops, after(100)]));
      await node.close();
      timers[Symbol.dispose]();
      assert.deepEqual(node.errors, []);
    },
  };
}

for (const way of ["token()", "fetch"]) {
  Deno.test(`a reader only gets data with the token that ${way} has for its caller`, async () => {
    const token = () => tokenOf(`${user.getStore()}0`);
    await using node = await given(
      way === "fetch" ? {} : { token, collect: true },
      way === "fetch",
    );
    await node.run(async () => {
      for (let at = 0; at < 10; at++) await node.read(`${at % 2 ? "ann" : "bob"}/${at}`);
      for (let message = 0; message < 6; message++) await node.appendToAll(message);
      await after(3 * AGE_MS);
      await node.appendToAll(6);
    });
    for (const messages of node.got.values()) assert.deepEqual(messages, [0, 1, 2, 3, 4, 5, 6]);
    for (const { text, token } of node.sent) {
      for (const [name] of text.matchAll(/ann|bob/g)) assert.match(token, new RegExp(name), text);
    }
    if (way !== "fetch") assert.equal(node.open.size, 2);
  });
}

Deno.test("readers move to a refreshed token together, and stop using the old one", async () => {
  let version = 0;
  await using node = await given({ token: () => tokenOf(`ann${version}`), collect: true });
  await node.run(async () => {
    for (let at = 0; at < 10; at++) await node.read(`ann/first${at}`);
    await after(500);
    await node.appendToAll(0);
    while (++version < VERSIONS - 2) {
      await node.read(`ann/${version}`);
      await after(500);
      assert.equal(node.open.size, 1, "a new reader brings the others along");
    }
    const before = node.sent.length;
    await after(2 * AGE_MS);
    const tokens = new Set(node.sent.slice(before).map(({ token }) => token));
    assert.deepEqual([...tokens], [`Bearer ${tokenOf(`ann${version}`)}`]);
    assert.equal(node.open.size, 1);
    await node.appendToAll(1);
  });
  for (const [name, got] of node.got) assert.deepEqual(got, /first/.test(name) ? [0, 1] : [1]);
});

Deno.test("a reader whose token has changed gets no data with the token of others", async () => {
  let isLoggedOut = false;
  const token = () => tokenOf(isLoggedOut && user.getStore() === "ann" ? "bob0" : "all");
  await using node = await given({ token, collect: true });
  await node.run(async () => {
    for (const name of ["bob/1", "bob/2", "bob/3", "ann/1"]) await node.read(name);
    await after(500);
    isLoggedOut = true;
    await after(2 * AGE_MS);
    await node.appendToAll(1);
  });
  assert.deepEqual([...node.got.values()], [[1], [1], [1], ["forbidden"]]);
});

Deno.test("readers work with a token that is new for each call", async () => {
  let calls = 0;
  const token = () => tokenOf(`ann${calls++ % VERSIONS}`);
  await using node = await given({ token, collect: true });
  await node.run(async () => {
    for (let at = 0; at < 5; at++) await node.read(`ann/${at}`);
    for (let message = 0; message < 6; message++) await node.appendToAll(message);
    await after(3 * AGE_MS);
    await node.appendToAll(6);
  });
  for (const messages of node.got.values()) assert.deepEqual(messages, [0, 1, 2, 3, 4, 5, 6]);
  assert.ok(calls < 300, `${calls} calls`);
});
