/** A chat whose backend is silent or wrongly configured, on simulated time. */

import assert from "node:assert/strict";
import { SimulatedChat } from "./ai_simulated.ts";

const refusal = (): Response => new Response("Wait a minute.", { status: 429 });
const stored = (): Response => Response.json({ result: "stored" });

Deno.test("a silent backend shows after 5 s, and gets the question again after 15 s", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(4_900);
  assert.equal(page.view.isReconnecting, false);
  await chat.pass(200);
  assert.equal(page.view.isReconnecting, true);
  await chat.pass(9_800);
  assert.equal(chat.posts.length, 1);
  await chat.pass(200);
  assert.equal(chat.posts.length, 2);
  assert.equal(chat.post(1).body, chat.post(0).body);
  assert.equal(chat.post(0).signal.aborted, false);

  await chat.respond(1, stored());
  assert.deepEqual([page.view.isReconnecting, page.view.pending.size], [false, 0]);
  assert.deepEqual(chat.posts.map(({ signal }) => signal.aborted), [true, false]);
});

Deno.test("a large question has time for its upload before it is sent again", async () => {
  await using chat = new SimulatedChat();
  (await chat.open()).sendMessage({ text: "x".repeat(1_000_000) });
  await chat.pass(64_900);
  assert.equal(chat.posts.length, 1);
  await chat.pass(79_000);
  assert.deepEqual(chat.posts.map(({ signal }) => signal.aborted), [false, false]);
});

Deno.test("two silent requests are replaced after 45 s", async () => {
  await using chat = new SimulatedChat();
  (await chat.open()).sendMessage({ text: "Hi" });
  await chat.pass(44_900);
  assert.equal(chat.posts.length, 2);
  await chat.pass(500);
  assert.deepEqual(chat.posts.map(({ signal }) => signal.aborted), [true, true, false]);
});

Deno.test("the first request can still succeed while the second meets an outage", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(15_100);
  await chat.respond(1, new Response(null, { status: 503 }));
  await chat.pass(200);
  assert.equal(chat.posts.length, 3);
  await chat.respond(0, stored());
  assert.deepEqual([page.view.isReconnecting, page.view.pending.size], [false, 0]);
});

for (const [refused, accepted] of [[0, 1], [1, 0]] as const) {
  Deno.test(`a refusal of request ${refused} doesn't count if the other is accepted`, async () => {
    await using chat = new SimulatedChat();
    const page = await chat.open();
    page.sendMessage({ text: "Hi" });
    await chat.pass(15_100);
    await chat.respond(refused, refusal());
    await chat.respond(accepted, stored());
    assert.deepEqual([page.view.error, page.view.pending.size, chat.errors], [undefined, 0, []]);
  });
}

Deno.test("a refusal doesn't wait long for a dead connection", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(15_100);
  await chat.respond(1, refusal());
  await chat.pass(5_000);
  assert.deepEqual([page.view.error?.message, page.view.isReconnecting], ["Wait a minute.", false]);
});

Deno.test("a question whose response is lost isn't sent again, and holds up no stop", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  await chat.pass(100);
  await chat.store(0);
  page.stop();
  await chat.pass(1_100);
  await chat.respond(1, stored());
  await chat.pass(20_000);
  assert.deepEqual(chat.posts.map(({ change }) => change.type), ["question", "stop"]);
});

Deno.test("an answer isn't called stopped while the stop is on its way", async () => {
  await using chat = new SimulatedChat();
  const page = await chat.open();
  page.sendMessage({ text: "Hi" });
  page.stop();
  await chat.pass(6_000);
  assert.deepEqual(
    [...page.view.endings.values()],
    [{
      reason: "stopped",
      text: "Stopping…",
      isPending: true,
    }],
  );
});

Deno.test("a `headers` function that hangs is called again", async () => {
  await using chat = new SimulatedChat();
  const results = [new Promise<HeadersInit>(() => {}), {}];
  const page = await chat.open({ headers: () => results.shift() ?? {} });
  page.sendMessage({ text: "Hi" });
  await chat.pass(15_100);
  assert.deepEqual([page.view.isReconnecting, chat.posts.length], [true, 1]);
});

const WRONG_OPTIONS: [object, RegExp][] = [
  [{ fetch: undefined, api: undefined }, /`api` must be an absolute URL/],
  [{ fetch: undefined, api: "localhost:8000/api/chat" }, /`api` must be an absolute URL/],
  [{ fetch: undefined, api: "htp://127.0.0.1/api/chat" }, /`api` must be an absolute URL/],
  [{ fetch: {} }, /`fetch` must be a function/],
  [{ fetch: () => {} }, /`fetch` must return a response/],
  [{ credentials: true }, /`credentials` must be one of/],
  [{ headers: { "x-name": "a\nb" } }, /header/i],
];

Deno.test("a wrong option is an error, not an outage", async () => {
  await using chat = new SimulatedChat();
  for (const [options, message] of WRONG_OPTIONS) {
    const page = await chat.open(options);
    page.sendMessage({ text: "Hi" });
    await chat.pass(100);
    assert.match(`${page.view.error}`, message);
    assert.equal(page.view.isReconnecting, false);
  }
  assert.equal(chat.errors.length, WRONG_OPTIONS.length);
});

Deno.test("whatever `fetch` throws is an outage", async () => {
  await using chat = new SimulatedChat();
  for (const error of [new Error("fetch failed"), new TypeError("Load failed"), undefined]) {
    const page = await chat.open({ api: "/api/chat", fetch: () => Promise.reject(error) });
    page.sendMessage({ text: "Hi" });
    await chat.pass(100);
    assert.deepEqual([page.view.isReconnecting, page.view.error], [true, undefined]);
  }
});
