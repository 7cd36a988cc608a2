/** The bodies of queued questions, which may be secret, through deploys and reloads. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  type ChatHandler,
  type ChatHandlerOptions,
  type ChatSession,
  type ChatSessionOptions,
  clearUnsentMessages,
  createChatHandler,
  readChat,
} from "../../adapters/ai.ts";
import { eventually, pause } from "../http/expect.ts";
import { App, clientOf, messageOf, question, TEA } from "./ai_app.ts";

/** Lee's chat, in which the answer to A runs in a process of its own until `endAnswer()`. */
class Chat implements AsyncDisposable {
  readonly app = new App();
  /** The question and the body of each later call of `answer()`. */
  readonly calls: [string | undefined, unknown][] = [];
  /** The requests of pages, as text. */
  readonly posts: string[] = [];
  readonly #firstAnswer = Promise.withResolvers<void>();
  #backend: ChatHandler | undefined;

  static async begin(options: Partial<ChatHandlerOptions> = {}): Promise<Chat> {
    const chat = new Chat(), { app } = chat;
    app.backend = app.start({
      answer: () => chat.#firstAnswer.promise.then(() => ReadableStream.from(TEA)),
    });
    await app.post(question("A"));
    await chat.deploy(options);
    return chat;
  }

  /** Replaces the process that gets requests. */
  async deploy(
    options: Partial<ChatHandlerOptions> = {},
  ): Promise<void> {
    await this.#backend?.close();
    this.app.backend = this.#backend = createChatHandler({
      ursula: this.app.ursula,
      streamOf: () => this.app.stream,
      answer: ({ messages, body }) => {
        this.calls.push([messages.at(-1)?.id, body]);
        return ReadableStream.from(TEA);
      },
      ...options,
    });
  }

  open(options: Partial<ChatSessionOptions> = {}): Promise<ChatSession> {
    return this.app.open({
      ursula: clientOf("Lee"),
      fetch: (url, init) => {
        this.posts.push(String(init?.body));
        return this.app.backend(new Request(url, init));
      },
      ...options,
    });
  }

  async queue(page: ChatSession, text: string, body?: object): Promise<void> {
    page.sendMessage(messageOf("user", text), { body });
    await eventually(
      async () => (await this.log()).includes(`"${text}"`) && page.view.pending.size === 0,
      `${text} is queued`,
    );
  }

  /** Sends a request like a page that is closed right afterwards. */
  post(content: object): Promise<Response> {
    const body = JSON.stringify({ stream: this.app.stream, ...content });
    const headers = { "content-type": "application/json" };
    return this.app.backend(new Request("http://app.test", { method: "POST", headers, body }));
  }

  endAnswer(): void {
    this.#firstAnswer.resolve();
  }

  async log(): Promise<string> {
    return JSON.stringify((await this.app.ursula.stream(this.app.stream).last(99)).messages);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.endAnswer();
    await this.app[Symbol.asyncDispose]();
    await this.#backend?.close();
  }
}

function inTab(): Disposable {
  Object.assign(globalThis, { document: {} });
  return {
    [Symbol.dispose]() {
      clearUnsentMessages();
      Reflect.deleteProperty(globalThis, "document");
    },
  };
}

function tabContent(): string {
  return Object.keys(sessionStorage).map((key) => sessionStorage.getItem(key)).join();
}

const CHECK = { type: "check", id: "check", seen: "" };
const ALL_ANSWERED = "A | Tea | B | Tea | C | Tea | ready";

Deno.test("the process that has queued a question has its body, and the log a salted hash", async () => {
  await using chat = await Chat.begin();
  const page = await chat.open({ body: { key: "secret" } });
  for (const text of ["B", "C"]) await chat.queue(page, text);
  chat.app.leave(page);
  const { queue = [] } = await readChat(chat.app.ursula, chat.app.stream);
  assert.equal(new Set(queue.map(({ bodyHash }) => bodyHash)).size, 2);
  chat.endAnswer();
  await eventually(() => chat.calls.length === 2, "both are answered without a page");
  assert.deepEqual(chat.calls, [["B", { key: "secret" }], ["C", { key: "secret" }]]);
  assert.doesNotMatch(await chat.log(), /secret/);
});

Deno.test("a takeover gives each question its own body, although the option has changed", async () => {
  await using chat = await Chat.begin();
  const option = { settings: { turn: 1 } };
  const page = await chat.open({ body: option });
  await chat.queue(page, "B", { key: "secret b" });
  option.settings.turn++;
  await chat.queue(page, "C", { key: "old" });
  page.sendMessage({ text: "C", messageId: "C" }, { body: { key: "secret c" } });
  await eventually(async () => (await chat.log()).split("bodyHash").length === 4, "C is edited");
  option.settings.turn++;
  await chat.deploy();
  chat.endAnswer();
  await chat.app.shows(ALL_ANSWERED, page);
  assert.deepEqual(chat.calls, [
    ["B", { settings: { turn: 1 }, key: "secret b" }],
    ["C", { settings: { turn: 2 }, key: "secret c" }],
  ]);
  assert.doesNotMatch(await chat.log(), /secret/);
});

Deno.test("a tab keeps the bodies through a reload, until their answers start", async () => {
  using _tab = inTab();
  await using chat = await Chat.begin();
  const before = await chat.open({ ursula: chat.app.ursula });
  for (const text of ["B", "C"]) await chat.queue(before, text, { key: `secret ${text}` });
  chat.app.leave(before);
  await chat.deploy();
  const page = await chat.open({ ursula: chat.app.ursula });
  assert.match(tabContent(), /secret B.*secret C/);
  chat.endAnswer();
  await chat.app.shows(ALL_ANSWERED, page);
  assert.deepEqual(chat.calls, [["B", { key: "secret B" }], ["C", { key: "secret C" }]]);
  await page.sendMessage({ text: "D" }, { body: { key: "secret D" } });
  assert.doesNotMatch(tabContent(), /secret/);
});

Deno.test("a logout or the next user removes the bodies from a tab", async () => {
  using _tab = inTab();
  await using chat = await Chat.begin();
  const page = await chat.open();
  await chat.queue(page, "B", { key: "secret" });
  clearUnsentMessages();
  assert.doesNotMatch(tabContent(), /secret/);
  await chat.queue(page, "C", { key: "secret" });
  chat.app.leave(page);
  assert.match(tabContent(), /secret/);
  await chat.open({ ursula: clientOf("Kim") });
  await eventually(() => !tabContent().includes("secret"), "Lee's body is gone");
});

Deno.test("a takeover finds the body of a try whose response was lost", async () => {
  await using chat = await Chat.begin();
  const { backend } = chat.app, isRepeated = Promise.withResolvers<void>();
  let tries = 0;
  // The first request is only stored when the page has sent the second.
  let first: Request | undefined;
  chat.app.backend = async (request) => {
    if (!first) {
      first = request;
      throw new TypeError("Failed to fetch");
    }
    await backend(first);
    return await backend(request).finally(isRepeated.resolve);
  };
  const page = await chat.open({ body: () => ({ try: ++tries }) });
  await chat.queue(page, "B");
  await isRepeated.promise;
  await chat.deploy();
  chat.endAnswer();
  await chat.app.shows("A | Tea | B | Tea | ready", page);
  assert.deepEqual(chat.calls, [["B", { try: 1 }]]);
});

Deno.test("bodies that don't fit into one check are taken over one by one", async () => {
  const limit = { maxBytes: 3_000 }, text = "x".repeat(2_000);
  await using chat = await Chat.begin(limit);
  const errors: Error[] = [];
  const page = await chat.open({ body: { text }, onError: (error) => errors.push(error) });
  for (const id of ["B", "C"]) await chat.queue(page, id, { id });
  await chat.deploy(limit);
  chat.endAnswer();
  await chat.app.shows(ALL_ANSWERED, page);
  assert.deepEqual(
    [chat.calls, errors],
    [[["B", { text, id: "B" }], ["C", { text, id: "C" }]], []],
  );
});

Deno.test("a question whose body is gone is orphaned alone, until regenerate()", async () => {
  const admitted: number[] = [];
  await using chat = await Chat.begin();
  const closed = await chat.open();
  await chat.queue(closed, "B", { key: "lost" });
  chat.app.leave(closed);
  const page = await chat.open({ body: { key: "new" } });
  await chat.queue(page, "C");
  await chat.deploy({ admit: ({ messages }) => void admitted.push(messages.length) });
  chat.endAnswer();
  await chat.app.shows("A | Tea | C | Tea | B | ready", page);
  assert.deepEqual([...page.view.orphaned], ["B"]);

  await page.sendMessage(messageOf("user", "D"));
  await page.regenerate({ messageId: "B", body: { again: true } });
  assert.deepEqual(chat.calls, [
    ["C", { key: "new" }],
    ["D", { key: "new" }],
    ["B", { key: "new", again: true }],
  ]);
  assert.deepEqual(admitted, [5, 7]);
});

Deno.test("a page without the body of its user's orphaned question checks once", async () => {
  await using chat = await Chat.begin();
  const closed = await chat.open();
  await chat.queue(closed, "B", { key: "lost" });
  chat.app.leave(closed);
  await chat.deploy();
  chat.endAnswer();
  await eventually(async () => (await chat.log()).includes('"isOrphaned":true'), "it is orphaned");
  chat.posts.length = 0;
  await chat.open();
  await eventually(() => chat.posts.length > 0, "the page checks");
  await pause(2_000);
  assert.deepEqual([chat.posts.length, chat.calls], [1, []]);
});

Deno.test("only its sender's request with its body runs a question", async () => {
  await using chat = await Chat.begin();
  const body = { key: "secret" };
  await chat.post({ change: question("B"), body, sender: "lee" });
  await chat.post({ change: question("C"), body });
  await chat.deploy();
  await chat.post({ change: CHECK, sender: "lee", bodies: [{ key: "other" }, {}, null, 7] });
  await chat.post({ change: CHECK, sender: "kim", bodies: [body] });
  assert.equal((await chat.post({ change: CHECK, bodies: body })).status, 400);
  chat.endAnswer();
  await chat.app.shows("A | Tea | C | Tea | B | ready");
  await chat.post({ change: CHECK, sender: "lee", bodies: [body] });
  await chat.app.shows("A | Tea | C | Tea | B | Tea | ready");
  assert.deepEqual(chat.calls, [["mC", body], ["mB", body]]);
});

Deno.test("questions are taken over in each stored form", async () => {
  await using chat = await Chat.begin();
  const digest = (text: string) => createHash("sha256").update(text).digest("hex");
  const queued = (id: string) => ({ ...question(id), type: "queue", asks: true, sender: "lee" });
  const bodyHash = `salt.${digest(`salt${digest('{"key":"hashed"}')}`)}`;
  await chat.app.ursula.stream(chat.app.stream).appendBatch([
    { ...queued("B"), body: { key: "stored" } },
    { ...queued("C"), body: {} },
    { ...queued("D"), bodyHash, sender: "D:lee" },
  ]);
  await chat.post({ change: CHECK, sender: "lee", body: { key: "hashed" } });
  chat.endAnswer();
  await eventually(() => chat.calls.length === 3, "all are answered");
  assert.deepEqual(chat.calls, [["mB", { key: "stored" }], ["mC", {}], ["mD", { key: "hashed" }]]);
});
