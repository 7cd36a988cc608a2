/** A chat that several users share, whose backend loses the requests of queued questions. */

import assert from "node:assert/strict";
import { type ChatHandler, type ChatSession, readChat } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";
import { api, App, clientOf, messageOf, question, TEA, textOf } from "./ai_app.ts";

/** Kim's answer runs in one process, and Lee's question was queued by another, which is gone. */
class Deployed implements AsyncDisposable {
  /** The question, the user in the headers, and the user in the body. */
  readonly calls: string[] = [];
  readonly app = new App();
  readonly #firstAnswer = Promise.withResolvers<void>();
  #second = this.#start();
  readonly #first = this.#start();

  /** Returns Kim's page, which stays open, and Lee's. */
  async begin(ursulaOf: (user: string) => Ursula): Promise<[ChatSession, ChatSession]> {
    const kim = await this.open("Kim", ursulaOf("Kim"));
    const lee = await this.open("Lee", ursulaOf("Lee"));
    kim.sendMessage(messageOf("user", "A"));
    await eventually(() => lee.view.status === "submitted", "Kim has asked");
    lee.sendMessage(messageOf("user", "B"));
    await eventually(() => lee.view.pending.size === 0, "Lee's question is queued");
    await this.#second.close();
    this.#second = this.#start();
    return [kim, lee];
  }

  endAnswer(): void {
    this.#firstAnswer.resolve();
  }

  open(user: string, ursula: Ursula): Promise<ChatSession> {
    return this.app.open({
      ursula,
      headers: { cookie: this.app.user, user },
      body: { user },
      fetch: (url, init) => (user === "Kim" ? this.#first : this.#second)(new Request(url, init)),
    });
  }

  #start(): ChatHandler {
    return this.app.start({
      answer: async ({ messages, request, body }) => {
        this.calls.push(`${messages.at(-1)?.id} ${request.headers.get("user")} ${body["user"]}`);
        await this.#firstAnswer.promise;
        return ReadableStream.from(TEA);
      },
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.app[Symbol.asyncDispose]();
  }
}

const CLIENTS: Record<string, (user: string) => Ursula> = {
  "a JWT": clientOf,
  "no token": () => new Ursula(api.url),
  "a shared token": () => new Ursula(api.url, { token: "shared" }),
};

for (const [what, ursulaOf] of Object.entries(CLIENTS)) {
  Deno.test(`with ${what}, the sender's open page takes its question over`, async () => {
    await using chat = new Deployed();
    const pages = await chat.begin(ursulaOf);
    chat.endAnswer();
    await chat.app.shows("A | Tea | B | Tea | ready", ...pages);
    assert.deepEqual(chat.calls, ["A Kim Kim", "B Lee Lee"]);
  });
}

Deno.test("an orphaned question blocks nothing, and runs first when its user is back", async () => {
  await using chat = new Deployed();
  const { app } = chat, [kim, lee] = await chat.begin(clientOf);
  app.leave(lee);
  kim.sendMessage(messageOf("user", "C"));
  await eventually(() => kim.view.pending.size === 0, "it is queued");
  await app.start().addMessage(app.stream, messageOf("assistant", "Note"));
  chat.endAnswer();
  await app.shows("A | Tea | C | Tea | Note | B | ready", kim);
  await eventually(
    async () => (await readChat(app.ursula, app.stream)).queue?.length === 1,
    "B waits",
  );
  await kim.sendMessage(messageOf("user", "D"));
  assert.deepEqual([...kim.view.orphaned, ...kim.view.queued], ["B", "B"]);

  await (await chat.open("Lee", clientOf("Lee"))).sendMessage(messageOf("user", "E"));
  assert.deepEqual(chat.calls, ["A Kim Kim", "C Kim Kim", "D Kim Kim", "B Lee Lee", "E Lee Lee"]);
});

Deno.test("another page of the same user takes an orphaned question over", async () => {
  await using chat = new Deployed();
  const [kim, lee] = await chat.begin(clientOf);
  chat.app.leave(lee);
  chat.endAnswer();
  await eventually(() => kim.view.orphaned.has("B"), "it is orphaned");
  await chat.open("Lee", clientOf("Lee"));
  await chat.app.shows("A | Tea | B | Tea | ready", kim);
  assert.deepEqual(chat.calls, ["A Kim Kim", "B Lee Lee"]);
});

Deno.test("any page can send an orphaned question again, as its own", async () => {
  await using chat = new Deployed();
  const [kim, lee] = await chat.begin(() => new Ursula(api.url, { token: "shared" }));
  chat.app.leave(lee);
  chat.endAnswer();
  await eventually(() => kim.view.orphaned.has("B"), "it is orphaned");
  await kim.retry();
  assert.equal(textOf(kim), "A | Tea | B | ready");
  await kim.regenerate({ messageId: "B" });
  assert.equal(textOf(kim), "A | Tea | B | Tea | ready");
  assert.deepEqual(chat.calls, ["A Kim Kim", "B Kim Kim"]);
});

Deno.test("a question that two pages send again runs once", async () => {
  await using chat = new Deployed();
  const [kim, lee] = await chat.begin(clientOf);
  chat.app.leave(lee);
  chat.endAnswer();
  const max = await chat.open("Max", clientOf("Max"));
  await eventually(() => [kim, max].every(({ view }) => view.orphaned.has("B")), "it is orphaned");
  const gate = Promise.withResolvers<void>(), { options } = max;
  max.options = { ...options, body: () => gate.promise.then(() => ({})) };
  const late = max.regenerate({ messageId: "B" });
  await kim.regenerate({ messageId: "B" });
  gate.resolve();
  await late;
  await chat.app.shows("A | Tea | B | Tea | ready", kim, max);
  assert.deepEqual(chat.calls, ["A Kim Kim", "B Kim Kim"]);
});

Deno.test("a late resend doesn't undo the sender's edit", async () => {
  await using app = new App();
  const log = app.ursula.stream(app.stream), sender = "gone";
  await app.post(question("A"));
  await log.appendBatch([
    { ...question("B"), type: "queue", asks: true, sender },
    { type: "orphan", sender, isOrphaned: true },
  ]);
  const gate = Promise.withResolvers<object>();
  const [lee, max] = [await app.open(), await app.open({ body: () => gate.promise })];
  const late = max.regenerate({ messageId: "mB" });
  lee.sendMessage({ text: "Corrected", messageId: "mB" });
  await eventually(() => lee.view.pending.size === 0, "the edit is stored");
  gate.resolve({});
  await late;
  await app.shows("A | Corrected | submitted", lee, max);
});

Deno.test("neither a stop nor a flow of reminders sticks to a question without a request", async () => {
  await using chat = new Deployed();
  const { app } = chat, [kim, lee] = await chat.begin(clientOf), worker = app.start();
  app.leave(lee);
  chat.endAnswer();
  await app.shows("A | Tea | B | submitted", kim);
  const stopped = kim.stop();
  await eventually(async () => {
    await worker.addMessage(app.stream, messageOf("assistant", crypto.randomUUID()));
    await pause(300);
    return kim.view.orphaned.has("B");
  }, "it is orphaned");
  await stopped;
  await chat.open("Lee", clientOf("Lee"));
  await eventually(() => /B \| Tea( \| [\w-]{36})* \| ready$/.test(textOf(kim)), "it is answered");
});

Deno.test("orphaned questions don't fill the queue", async () => {
  await using app = new App();
  const log = app.ursula.stream(app.stream), sender = "gone";
  await log.create();
  await log.appendBatch([
    ...Array.from(
      { length: 20 },
      (_, n) => ({ ...question(`${n}`), type: "queue", asks: true, sender }),
    ),
    { type: "orphan", sender, isOrphaned: true },
  ]);
  (await app.open()).sendMessage({ text: "Tea?" });
  assert.deepEqual((await app.call(1)).prompt.match(/"text":"[^"]*"/g), ['"text":"Tea?"']);
});

Deno.test("a question is sent although the token function fails", async () => {
  await using app = new App();
  let isDown = false;
  const token = () => isDown ? Promise.reject(new Error("the login is down")) : "valid";
  const page = await app.open({ ursula: new Ursula(api.url, { token }) });
  isDown = true;
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready");
});

Deno.test("a tool in the page is only taken over by the same user", async () => {
  await using app = new App();
  const runs: string[] = [];
  const open = (user: string) =>
    app.open({ ursula: clientOf(user), onToolCall: () => void runs.push(user) });
  const asker = await app.open({ ursula: clientOf("Lee") });
  await open("Kim");
  const sent = asker.sendMessage({ text: "A" });
  (await app.call(1)).use("locate").end("tool-calls");
  await sent;
  // Kim's page has had its turn when this one gets its own.
  await pause(200);
  await open("Lee");
  await eventually(() => runs.length > 0, "a page runs the tool");
  assert.deepEqual(runs, ["Lee"]);
});
