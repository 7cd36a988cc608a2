/** One backend that streams many answers, against a node with simulated time. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { type ConnectOptions, Ursula } from "../../client/mod.ts";
import type { HttpSettings } from "../../http/settings.ts";
import { WRITES } from "../fixtures/multi_write.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { GlobalTimers } from "../sim/globals.ts";
import { after } from "./multi_writes.ts";

const COUNT = 30;

/** A request of the backend. */
interface Sent {
  readonly url: string;
  readonly token: string | null;
  readonly body: string;
}

async function given(
  options: ConnectOptions = {},
  settings: Partial<HttpSettings> = {},
  authFile?: string,
) {
  const node = await givenPlane({ liveReadersMax: 1_000, ...settings }, {}, undefined, authFile);
  const timers = new GlobalTimers(node.clock);
  const sent: Sent[] = [];
  const direct: typeof fetch = async (url, init) => {
    await after(1);
    return await node.plane.fetch(new Request(url, init));
  };
  const ursula = new Ursula("http://node", {
    ...options,
    collect: true,
    fetch(url, init) {
      const token = new Headers(init?.headers).get("authorization");
      sent.push({ url: `${url}`, token, body: typeof init?.body === "string" ? init.body : "" });
      return direct(url, init);
    },
  });
  return {
    ursula,
    page: new Ursula("http://node", { token: tokenOf("all"), fetch: direct }),
    sent,
    run: <T>(work: () => Promise<T>) => node.clock.until(work()),
    async [Symbol.asyncDispose]() {
      await node.close();
      timers[Symbol.dispose]();
      assert.deepEqual(node.errors, []);
    },
  };
}

function each<T>(work: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: COUNT }, (_, at) => work(at)));
}

/** Appends a source that says one word and then thinks. Resolves with the code that ends it. */
async function think(ursula: Ursula, name: string): Promise<string> {
  const stream = ursula.stream(name);
  await stream.create();
  return await stream.append(async function* ({ signal }: { signal: AbortSignal }) {
    yield "word";
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  }).then(() => "none", ({ code }) => code);
}

Deno.test("answers whose tokens flow share their requests, and need no others", async () => {
  await using node = await given();
  const words = Array.from({ length: 20 }, (_, at) => `${at} `);
  await node.run(() =>
    each(async (at) => {
      const stream = node.ursula.stream(`answers/${at}`);
      await stream.create({ contentType: at % 2 ? "text/plain" : "application/json" });
      await stream.append(async function* () {
        await after(at);
        for (const word of words) yield await after(30).then(() => word);
      });
      await stream.close();
    })
  );
  assert.ok(node.sent.length < COUNT * words.length / 8, `${node.sent.length} requests`);
  assert.deepEqual(node.sent.filter(({ url }) => /live/.test(url)), []);
  const decoder = new TextDecoder();
  for (const at of [0, 1, COUNT - 1]) {
    const stream = node.page.stream<string | Uint8Array>(`answers/${at}`);
    const parts = await node.run(() => Array.fromAsync(stream.open()));
    const texts = parts.map((part) => typeof part === "string" ? part : decoder.decode(part));
    assert.equal(texts.join(""), words.join(""));
  }
});

Deno.test("silent answers share one watch, and each stops as soon as its stream ends", async () => {
  await using node = await given();
  await node.run(async () => {
    const codes = Array.from({ length: COUNT }, (_, at) => think(node.ursula, `answers/${at}`));
    await after(5_000);
    assert.ok(node.sent.length < 12, `${node.sent.map(({ url }) => url)}`);
    for (const [at, code] of codes.entries()) {
      const stream = node.page.stream(`answers/${at}`);
      await (at % 2 ? stream.close() : stream.delete());
      const startMs = Date.now();
      assert.equal(await code, at % 2 ? "stream_closed" : "stream_not_found");
      assert.ok(Date.now() - startMs < 100, `${Date.now() - startMs} ms`);
    }
  });
});

Deno.test("a silent answer is only watched with the token of its own user", async () => {
  const user = new AsyncLocalStorage<string>();
  const permissions = (bucket: string) => ({ scopes: ["read", "write"], buckets: [bucket] });
  const authFile = authFileOf({
    all: permissions("*"),
    user0: permissions("user0"),
    user1: permissions("user1"),
  });
  await using node = await given({ token: () => tokenOf(user.getStore() ?? "") }, {}, authFile);
  await node.run(async () => {
    const nameOf = (at: number) => `user${at % 2}/${at}`;
    const codes = each((at) => user.run(`user${at % 2}`, () => think(node.ursula, nameOf(at))));
    await after(5_000);
    assert.ok(node.sent.length < 24, `${node.sent.length} requests`);
    await each((at) => node.page.stream(nameOf(at)).close());
    assert.deepEqual(new Set(await codes), new Set(["stream_closed"]));
  });
  for (const { url, token, body } of node.sent) {
    for (const [name] of `${url} ${body}`.matchAll(/user\d/g)) {
      assert.equal(token, `Bearer ${tokenOf(name)}`);
    }
  }
});

Deno.test("appends beyond a limit wait, still share requests, and are stored once", async () => {
  await using node = await given({}, { limits: { requests: { amount: 20, periodMs: 1_000 } } });
  await node.run(() => each((at) => node.ursula.stream(`answers/${at}`).create()));
  await node.run(() => each((at) => node.ursula.stream(`answers/${at}`).append(at)));
  assert.ok(node.sent.filter(({ url }) => !url.endsWith(WRITES)).length < 5);
  for (let at = 0; at < COUNT; at++) {
    const { messages } = await node.run(() => node.page.stream(`answers/${at}`).last(2));
    assert.deepEqual(messages, [at]);
  }
});
