/** Chats with impatient users, deploys, outages and messages from the backend. */

import assert from "node:assert/strict";
import { readChat } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";
import { api, App, approve, gatedClient, messageOf, question, TEA, textOf } from "./ai_app.ts";

/** Sends a question like a tab that is closed right afterwards. */
async function enqueue(app: App, id: string): Promise<void> {
  const response = await app.post({ ...question(id), follows: null });
  assert.deepEqual(await response.json(), { result: "stored" });
}

Deno.test("queued questions are answered in order and once, without a page", async () => {
  await using app = new App();
  for (const id of ["A", "B", "B", "C"]) {
    app.backend = app.start();
    await enqueue(app, id);
  }
  await app.shows("A | B | C | submitted");
  for (const [at, text] of ["a", "b", "c"].entries()) (await app.call(at + 1)).say(text).end();
  await app.shows("A | a | B | b | C | c | ready");
  assert.equal(app.calls.length, 3);
  assert.doesNotMatch((await app.call(2)).prompt, /"C"/);
});

Deno.test("a queued question keeps its body and headers, and neither is stored", async () => {
  const asked: unknown[] = [], admitted: unknown[] = [];
  const goesOn = Promise.withResolvers<void>();
  await using app = new App({
    admit: ({ messages }) => void admitted.push(messages.length),
    async *answer({ body, request }) {
      asked.push([body["model"], request.headers.get("key")]);
      await goesOn.promise;
      yield* TEA;
    },
  });
  const page = await app.open();
  page.sendMessage({ text: "A" });
  const sent = page.sendMessage(messageOf("user", "B"), {
    body: { model: "big" },
    headers: { key: "secret" },
  });
  assert.ok(page.view.pending.has("B"));
  await eventually(() => page.view.pending.size === 0, "both are stored");
  assert.deepEqual([...page.view.queued], ["B"]);
  goesOn.resolve();
  await sent;
  assert.equal(textOf(page), "A | Tea | B | Tea | ready");
  assert.deepEqual([asked, admitted], [[[undefined, null], ["big", "secret"]], [1, 2]]);
  assert.doesNotMatch(JSON.stringify(await app.ursula.stream(app.stream).last(99)), /secret|"big"/);
});

Deno.test("a queued question can be edited, and outlasts a regenerated answer", async () => {
  await using app = new App();
  const page = await app.open();
  for (const id of ["A", "B", "C"]) await enqueue(app, id);
  await app.shows("A | B | C | submitted", page);
  page.sendMessage({ text: "B2", messageId: "mB" });
  page.regenerate();
  (await app.call(2)).say("again").end();
  await app.call(3);
  await app.shows("A | again | B2 | C | submitted", page);
});

Deno.test("the queue is bounded", async () => {
  await using app = new App();
  for (let n = 0; n <= 20; n++) await enqueue(app, `Q${n}`);
  assert.equal((await app.post({ ...question("X"), follows: null })).status, 429);
  assert.equal((await app.post(question("Y"))).status, 429);
});

Deno.test("a question doesn't deny an unseen approval", async () => {
  await using app = new App();
  const { backend } = app;
  let responses = 0;
  app.backend = async (request) => await backend(request).finally(() => responses++);
  const page = await app.open();
  page.sendMessage({ text: "Pay" });
  page.sendMessage({ text: "Thanks" });
  await eventually(() => responses === 2, "both were sent");
  (await app.call(1)).use("pay").end("tool-calls");
  await eventually(() => page.view.status === "ready", "the answer has ended");
  await pause(300);
  assert.equal(textOf(page), "Pay | tool-pay:approval-requested | Thanks | ready");
  approve(page);
  (await app.call(2)).say("Paid").end();
  (await app.call(3)).say("Welcome").end();
  await app.shows("Pay | tool-pay:output-available Paid | Thanks | Welcome | ready", page);
  assert.equal(app.payments, 1);
});

Deno.test("addMessage() stops no answer and disables no approval", async () => {
  await using app = new App();
  const page = await app.open(), worker = app.start();
  const add = (text: string) => worker.addMessage(app.stream, messageOf("assistant", text));
  await add("Hi");
  await enqueue(app, "Pay");
  await Promise.all([add("One"), add("One")]);
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("Hi | Pay | tool-pay:approval-requested | One | ready", page);
  await add("Two");
  approve(page);
  (await app.call(2)).say("Paid").end();
  await enqueue(app, "Next");
  assert.match((await app.call(3)).prompt, /Paid.*One.*Two.*Next/);
  await app.shows("Hi | Pay | tool-pay:output-available Paid | One | Two | Next | submitted", page);
});

Deno.test("a chat goes on after setMessages() has buried an open approval", async () => {
  await using app = new App();
  await enqueue(app, "Pay");
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("Pay | tool-pay:approval-requested | ready");
  await app.start().setMessages(app.stream, (all) => [...all, messageOf("assistant", "Note")]);
  await enqueue(app, "Next");
  assert.match((await app.call(2)).prompt, /tool-result.*Next/);
});

Deno.test("close() with graceMs finishes answers and their queue, and refuses new questions", async () => {
  await using app = new App();
  const old = app.backend = app.start();
  for (const id of ["A", "B"]) await enqueue(app, id);
  const closed = old.close({ graceMs: 600_000 });
  assert.equal((await app.post(question("C"))).status, 503);
  (await app.call(1)).say("a").end();
  (await app.call(2)).say("b").end();
  await closed;
  await app.shows("A | a | B | b | ready");
});

Deno.test("after the grace period, an answer is interrupted, and a page hands on the queue", async () => {
  await using app = new App();
  const old = app.backend = app.start();
  for (const id of ["A", "B"]) await enqueue(app, id);
  await app.call(1);
  await old.close({ graceMs: 50 });
  app.backend = app.start();
  const page = await app.open();
  (await app.call(2)).say("b").end();
  await app.shows("A | (interrupted) | B | b | ready", page);
});

Deno.test("a question behind an answer whose process has died is answered without a page", async () => {
  await using app = new App();
  let power = Promise.resolve();
  const back = Promise.withResolvers<void>();
  app.backend = app.start({ ursula: gatedClient(() => power), silenceMs: 200 });
  await enqueue(app, "A");
  await app.call(1);
  power = back.promise;
  app.backend = app.start();
  await enqueue(app, "B");
  (await app.call(2).finally(back.resolve)).say("b").end();
  await app.shows("A | (interrupted) | B | b | ready");
});

Deno.test("an answer outlasts an outage that is longer than the client's retryMs", async () => {
  let isDown = false, failures = 0;
  const ursula = new Ursula(api.url, {
    retryMs: 0,
    fetch: (url, init) =>
      isDown && ++failures ? Promise.reject(new TypeError("down")) : fetch(url, init),
  });
  await using app = new App({ ursula });
  await enqueue(app, "A");
  const call = (await app.call(1)).say("one ");
  await app.shows("A | one  | streaming");
  isDown = true;
  call.say("two ").say("three").end();
  await eventually(() => failures >= 5, "the backend keeps trying");
  isDown = false;
  await eventually(async () => !(await readChat(app.ursula, app.stream)).isRunning, "it is stored");
  await app.shows("A | one two three | ready");
});

Deno.test("an answer is stored although the backend has no token when it ends", async () => {
  let isDown = false;
  let failures = 0;
  const token = () => isDown && ++failures ? assert.fail("the login is down") : "any";
  const ursula = new Ursula(api.url, {
    token,
    async fetch(url, init) {
      const response = await fetch(url, init);
      // From here on, the backend reads the answer, in order to store it in the chat.
      isDown ||= new Headers(init?.headers).has("stream-closed") && failures === 0;
      return response;
    },
  });
  await using app = new App({ ursula });
  await enqueue(app, "A");
  (await app.call(1)).say("one").end();
  await eventually(() => failures >= 3, "the backend keeps trying");
  isDown = false;
  await eventually(async () => !(await readChat(app.ursula, app.stream)).isRunning, "it is stored");
  await app.shows("A | one | ready");
});

for (const action of ["retry", "regenerate"] as const) {
  Deno.test(`${action}() concerns the answer above a reminder, and keeps the reminder`, async () => {
    await using app = new App();
    const page = await app.open();
    page.sendMessage({ text: "A" });
    const call = await app.call(1);
    await app.start().addMessage(app.stream, messageOf("assistant", "Tea"));
    call.say("x").fail();
    await eventually(
      async () => (await readChat(app.ursula, app.stream)).messages.length === 3,
      "added",
    );
    await app.shows("A | x (failed) | Tea | error", page);
    page[action]();
    assert.doesNotMatch((await app.call(2)).prompt, /Tea/);
    (await app.call(2)).say("a").end();
    await app.shows("A | a | Tea | ready", page);
    await eventually(() => page.view.queued.size === 0, "the reminder is appended again");
  });
}

Deno.test("a question behind an approval is answered when setMessages() removes that", async () => {
  await using app = new App();
  const handler = app.backend = app.start();
  await enqueue(app, "A");
  await enqueue(app, "B");
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("A | tool-pay:approval-requested | B | ready");
  await handler.setMessages(app.stream, []);
  assert.match((await app.call(2)).prompt, /"B"/);
});

Deno.test("a slow duplicate of a request doesn't bring a deleted chat back", async () => {
  const gate = Promise.withResolvers<void>();
  let requests = 0;
  await using app: App = new App({
    streamOf: () => requests++ === 0 ? gate.promise.then(() => app.stream) : app.stream,
  });
  const slow = enqueue(app, "A");
  await eventually(() => requests === 1, "the first request waits");
  await enqueue(app, "A");
  await app.ursula.stream(app.stream).delete();
  gate.resolve();
  await slow;
  assert.equal(await app.ursula.stream(app.stream).info(), undefined);
});

Deno.test("editing a refused question keeps the other refused ones", async () => {
  await using app = new App({ admit: () => new Response("Wait.", { status: 429 }) });
  const page = await app.open();
  await Promise.all(["A", "B"].map((text) => page.sendMessage(messageOf("user", text))));
  await page.sendMessage({ text: "C", messageId: "B" });
  assert.equal(textOf(page), "A | C | error");
});

Deno.test("close() with graceMs returns although Ursula doesn't respond", async () => {
  const back = Promise.withResolvers<void>();
  let gate = Promise.resolve();
  await using app = new App();
  const handler = app.backend = app.start({ ursula: gatedClient(() => gate) });
  await enqueue(app, "A");
  await app.call(1);
  gate = back.promise;
  let isClosed = false;
  handler.close({ graceMs: 1 }).then(() => isClosed = true);
  await eventually(() => isClosed, "it has closed").finally(back.resolve);
});
