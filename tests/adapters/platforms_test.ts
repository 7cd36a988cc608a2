/** The adapters where a function is missing or an option is wrong. */

import assert from "node:assert/strict";
import { createThreadHistory } from "../../adapters/assistant_ui.ts";
import { Feed } from "../../adapters/react/feed.ts";
import { type Stream, Ursula } from "../../client/mod.ts";
import { SimulatedChat } from "./ai_simulated.ts";

/** Changes properties until it is disposed. Undefined removes one. */
function replacing(object: object, values: Record<string, unknown>): Disposable {
  const before = Object.getOwnPropertyDescriptors(object);
  for (const [name, value] of Object.entries(values)) {
    Reflect.deleteProperty(object, name);
    if (value !== undefined) Object.defineProperty(object, name, { value, configurable: true });
  }
  return {
    [Symbol.dispose]() {
      for (const name of Object.keys(values)) {
        const descriptor = before[name];
        if (descriptor) Object.defineProperty(object, name, descriptor);
        else Reflect.deleteProperty(object, name);
      }
    },
  };
}

/** Returns a client that can't send a request. Its token function works. */
function brokenClient(): Ursula {
  return new Ursula("http://ursula.test", { token: () => "a\nb", fetch: () => assert.fail() });
}

/** Returns the view of `useStream()` after a second. */
async function viewOf(chat: SimulatedChat, stream: Stream): Promise<Feed<unknown>["view"]> {
  const feed = new Feed(undefined, undefined);
  const stop = new AbortController();
  feed.setStream(stream);
  const running = feed.run(stop.signal, () => {});
  await chat.pass(1_000);
  stop.abort();
  await running;
  return feed.view;
}

Deno.test("a chat and a feed work with the signals of React Native and older Safari", async () => {
  using _statics = replacing(AbortSignal, { any: undefined, timeout: undefined });
  using _members = replacing(AbortSignal.prototype, {
    reason: undefined,
    throwIfAborted: undefined,
  });
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(10);
  await chat.store(0);
  const { messages, pending, error, isReconnecting } = page.view;
  assert.deepEqual(
    [messages.length, pending.size, error, isReconnecting],
    [1, 0, undefined, false],
  );
  const feed = await viewOf(chat, chat.client().stream("chats/one"));
  assert.deepEqual([feed.status, feed.messages.length], ["live", 1]);
});

Deno.test("a client that can't send a request is an error in each adapter, not an outage", async () => {
  await using chat = new SimulatedChat();
  const ursula = brokenClient();
  const { view } = await chat.open({ ursula });
  assert.deepEqual([view.error?.name, view.isReconnecting], ["TypeError", false]);
  const feed = await viewOf(chat, ursula.stream("chats/one"));
  assert.deepEqual([feed.status, feed.waiting], ["failed", undefined]);
  await assert.rejects(createThreadHistory(ursula.stream("threads/one")).load(), TypeError);
});

Deno.test("a TypeError of a token function is still an outage", async () => {
  await using chat = new SimulatedChat();
  const ursula = chat.client(() => Promise.reject(new TypeError("Failed to fetch")));
  assert.equal((await chat.open({ ursula })).view.isReconnecting, true);
  assert.equal((await viewOf(chat, ursula.stream("chats/one"))).waiting?.code, "unreachable");
});

Deno.test("a chat says that it can't show a running answer without web streams", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(10);
  using _streams = replacing(globalThis, { ReadableStream: undefined });
  await chat.store(0);
  assert.match(`${page.view.error}`, /ReadableStream/);
});

Deno.test("a receipt that breaks off in an app is an outage", async () => {
  using _app = replacing(globalThis, { navigator: { product: "ReactNative" } });
  await using chat = new SimulatedChat();
  const headers = { "content-type": "application/json" };
  const page = await chat.open({
    fetch: () => Promise.resolve(new Response('{"res', { headers })),
  });
  page.sendMessage({ text: "Hi" });
  await chat.pass(10);
  assert.deepEqual([page.view.isReconnecting, page.view.error], [true, undefined]);
});
