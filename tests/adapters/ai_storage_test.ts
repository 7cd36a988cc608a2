/** Unsent messages in a storage that outlasts the app. */

import assert from "node:assert/strict";
import { ChatSession, type ChatStorage, clearUnsentMessages } from "../../adapters/ai.ts";
import { ownerOf } from "../../adapters/identity.ts";
import { SimulatedChat } from "./ai_simulated.ts";

class MemoryStorage implements ChatStorage {
  readonly items = new Map<string, string>();
  valueLengthMax = Infinity;

  get length(): number {
    return this.items.size;
  }

  /** The order of keys is up to a storage. */
  key(index: number): string | null {
    return [...this.items.keys()].reverse()[index] ?? null;
  }

  getItem(key: string): string | null {
    return this.items.get(key) ?? null;
  }

  setItem(key: string, value: string): void {
    if (value.length > this.valueLengthMax) throw new Error("the storage is full");
    this.items.set(key, value);
  }

  removeItem(key: string): void {
    this.items.delete(key);
  }
}

/** For a run of the app whose questions never leave. */
const OFFLINE = { fetch: () => Promise.reject(new TypeError("Failed to fetch")) };

function textsOf({ view }: ChatSession): string[] {
  return view.messages.map(({ parts }) => parts.map((part) => Object(part).text).join(""));
}

function tokenOf(sub: string): () => string {
  return () => `x.${btoa(JSON.stringify({ sub, jti: crypto.randomUUID() }))}.x`;
}

Deno.test("questions of an earlier run are shown in order, and only retry() sends them", async () => {
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  const before = await chat.open({ storage, ...OFFLINE });
  before.sendMessage({ text: "One" }, { body: { mood: "calm" }, headers: { key: "secret" } });
  before.sendMessage({ text: "Two" });
  before.stop();
  assert.equal(storage.length, 2);
  assert.doesNotMatch([...storage.items].join(), /secret/);

  const page = await chat.open({ storage });
  await chat.pass(60_000);
  assert.deepEqual(textsOf(page), ["One", "Two"]);
  assert.deepEqual([page.view.status, page.view.pending.size, chat.posts.length], ["error", 2, 0]);
  assert.match(`${page.view.error}`, /not sent/);

  page.retry({ headers: { key: "new" } });
  await chat.pass(10);
  assert.deepEqual(JSON.parse(chat.post(0).body).body, { mood: "calm" });
  assert.equal(chat.post(0).headers.get("key"), "new");
  for (const index of [0, 1]) await chat.respond(index, Response.json({ result: "stored" }));
  assert.deepEqual([page.view.error, storage.length], [undefined, 0]);
});

Deno.test("an unsent question is shown without a network", async () => {
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  chat.isOffline = true;
  (await chat.open({ storage, ...OFFLINE })).sendMessage({ text: "One" });
  const page = await chat.open({ storage });
  await chat.pass(5_000);
  assert.deepEqual([textsOf(page), page.view.status], [["One"], "error"]);
});

Deno.test("a question that has arrived before the app was killed never shows an error", async () => {
  await using chat = new SimulatedChat();
  const before = new MemoryStorage();
  (await chat.open({ storage: before })).sendMessage({ text: "One" });
  await chat.pass(10);
  const storage = new MemoryStorage();
  for (const [key, value] of before.items) storage.setItem(key, value);
  await chat.store(0);

  const page = new ChatSession({ ursula: chat.client(), stream: "chats/one", storage });
  const errors = new Set<unknown>();
  const leave = page.subscribe(() => errors.add(page.view.error));
  await chat.pass(100);
  leave();
  assert.deepEqual([textsOf(page), [...errors], storage.length], [["One"], [undefined], 0]);
});

Deno.test("tabs keep each other's questions, and their ids stay out of the storage", async () => {
  Object.assign(globalThis, { document: {} });
  using _tab = { [Symbol.dispose]: () => Reflect.deleteProperty(globalThis, "document") };
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  const first = await chat.open({ storage });
  const second = await chat.open({ storage, ...OFFLINE });
  first.sendMessage({ text: "One" });
  second.sendMessage({ text: "Two" });
  await chat.pass(10);
  await chat.respond(0, Response.json({ result: "stored" }));
  assert.deepEqual(textsOf(await chat.open({ storage })), ["Two"]);
  assert.deepEqual(textsOf(await chat.open({ storage, stream: "chats/on" })), []);
  assert.deepEqual([storage.length, Object.keys(sessionStorage)], [1, ["ursula-tab"]]);
  assert.ok(![...storage.items].join().includes(`${sessionStorage.getItem("ursula-tab")}`));
  clearUnsentMessages();
});

Deno.test("another user neither sees nor removes an unsent question", async () => {
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  const openAs = (user: string) =>
    chat.open({ storage, ursula: chat.client(tokenOf(user)), ...OFFLINE });
  (await openAs("kim")).sendMessage({ text: "One" });
  const sam = await openAs("sam");
  assert.deepEqual([textsOf(sam), sam.view.error], [[], undefined]);
  sam.clearError();
  const kim = await openAs("kim");
  assert.deepEqual(textsOf(kim), ["One"]);
  kim.clearError();
  assert.deepEqual([...storage.items.keys()], ["ursula-unsent:user"]);
});

/** Runs of an app that share a storage. */
function appOf(chat: SimulatedChat) {
  const storage = new MemoryStorage();
  const open = (token: () => string | Promise<string>) =>
    chat.open({ storage, ursula: chat.client(token), ...OFFLINE });
  return {
    storage,
    open,
    shownTo: async (user: string) => textsOf(await open(tokenOf(user))),
    /** Sends a question while the token function fails. */
    async writeOffline(text: string): Promise<void> {
      (await open(OFFLINE.fetch)).sendMessage({ text });
    },
  };
}

Deno.test("a question that was written without a token belongs to the storage's only user", async () => {
  await using chat = new SimulatedChat();
  const app = appOf(chat);
  await app.shownTo("kim");
  await app.writeOffline("One");
  assert.deepEqual([await app.shownTo("sam"), await app.shownTo("kim")], [[], ["One"]]);
});

Deno.test("a question that may be anybody's is shown to nobody", async () => {
  await using chat = new SimulatedChat();
  for (const before of [[], ["kim", "sam"], ["kim", "logout"]]) {
    const app = appOf(chat);
    for (const user of before) {
      if (user === "logout") clearUnsentMessages(app.storage);
      else await app.shownTo(user);
    }
    await app.writeOffline("One");
    const visitor = await chat.open({ storage: app.storage });
    const shown = [textsOf(visitor), await app.shownTo("sam"), await app.shownTo("kim")];
    assert.deepEqual(shown, [[], [], []], `${before}`);
  }
});

Deno.test("a token that comes late names the author of a question", async () => {
  await using chat = new SimulatedChat();
  const app = appOf(chat);
  await app.shownTo("kim");
  const token = Promise.withResolvers<string>();
  (await app.open(() => token.promise)).sendMessage({ text: "One" });
  token.resolve(tokenOf("sam")());
  await chat.pass(10);
  assert.deepEqual([await app.shownTo("kim"), await app.shownTo("sam")], [[], ["One"]]);
});

Deno.test("a tab keeps a question that was written without a token for its own user", async () => {
  Object.assign(globalThis, { document: {} });
  using _tab = { [Symbol.dispose]: () => Reflect.deleteProperty(globalThis, "document") };
  await using chat = new SimulatedChat();
  const app = appOf(chat);
  await app.writeOffline("One");
  assert.deepEqual([await app.shownTo("kim"), await app.shownTo("sam")], [["One"], []]);
  await app.writeOffline("Two");
  assert.deepEqual([await app.shownTo("kim"), await app.shownTo("sam")], [["One"], ["Two"]]);

  // A token without a subject may have been renewed.
  clearUnsentMessages();
  await app.open(() => "first");
  await app.writeOffline("Three");
  assert.deepEqual(textsOf(await app.open(() => "second")), ["Three"]);
  clearUnsentMessages();
  assert.deepEqual([app.storage.length, sessionStorage.length], [0, 0]);
});

Deno.test("a question of 0.11.0 opens for its owner, and without one only if there are no tokens", async () => {
  await using chat = new SimulatedChat();
  const app = appOf(chat);
  for (const [id, owner] of [["One", ownerOf(tokenOf("kim")())], ["Two", undefined]]) {
    const message = { id, role: "user", parts: [{ type: "text", text: id }] };
    const saved = { savedAt: 1, change: { type: "question", id, message }, owner };
    app.storage.setItem(`ursula-unsent:"chats/one":${id}`, JSON.stringify(saved));
  }
  assert.deepEqual([await app.shownTo("sam"), await app.shownTo("kim")], [[], ["One"]]);
  assert.deepEqual(textsOf(await chat.open({ storage: app.storage })), ["Two"]);
});

Deno.test("a logout removes the unsent questions of all chats, and nothing else", async () => {
  await using chat = new SimulatedChat();
  const logouts = [clearUnsentMessages, () => Reflect.apply(clearUnsentMessages, null, [{}])];
  for (const logOut of logouts as ((storage: ChatStorage) => void)[]) {
    const storage = new MemoryStorage();
    storage.setItem("theme", "dark");
    for (const stream of ["chats/one", "chats/two"]) {
      (await chat.open({ storage, stream, ...OFFLINE })).sendMessage({ text: "One" });
    }
    logOut(storage);
    await chat.pass(10_000);
    assert.deepEqual([...storage.items], [["theme", "dark"]]);
  }
});

Deno.test("a logout stops the questions that a chat is still trying to send", async () => {
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  const page = await chat.open({ storage });
  page.sendMessage({ text: "One" });
  page.sendMessage({ text: "Two" });
  await chat.pass(10);
  clearUnsentMessages(storage);
  assert.ok(chat.post(0).signal.aborted);
  await chat.pass(120_000);
  assert.deepEqual([textsOf(page), page.view.status, chat.posts.length], [[], "ready", 1]);

  page.sendMessage({ text: "Three" });
  await chat.pass(10);
  assert.deepEqual([textsOf(page), storage.length, chat.posts.length], [["Three"], 1, 2]);
});

Deno.test("a chat that was left before a logout doesn't show its rejected question again", async () => {
  await using chat = new SimulatedChat();
  const fetch = () => Promise.resolve(new Response("No", { status: 403 }));
  const page = new ChatSession({ ursula: chat.client(), stream: "chats/one", fetch });
  page.sendMessage({ text: "One" });
  await chat.pass(100);
  assert.deepEqual(textsOf(page), ["One"]);
  clearUnsentMessages();
  const leave = page.subscribe(() => {});
  await chat.pass(100);
  leave();
  assert.deepEqual([textsOf(page), page.view.error], [[], undefined]);
});

Deno.test("an edit of an earlier run doesn't count later messages as seen", async () => {
  await using chat = new SimulatedChat();
  const storage = new MemoryStorage();
  const other = await chat.open();
  other.sendMessage({ id: "m", parts: [] });
  await chat.pass(10);
  await chat.store(0);
  (await chat.open({ storage, ...OFFLINE })).sendMessage({ text: "Edited", messageId: "m" });
  other.sendMessage({ text: "Later" });
  await chat.pass(2_000);
  await chat.store(1);

  const page = await chat.open({ storage });
  assert.match(`${page.view.error}`, /edit was not sent/);
  page.retry();
  await chat.pass(10);
  assert.equal(Object(chat.post(2).change).seen, chat.post(0).change.id);
});

Deno.test("a storage that is full, damaged or failing keeps no question from being sent", async () => {
  await using chat = new SimulatedChat();
  const { warn } = console;
  const warnings: string[] = [];
  console.warn = (text) => warnings.push(text);
  using _console = { [Symbol.dispose]: () => console.warn = warn };
  const storage = new MemoryStorage();
  storage.valueLengthMax = 2_000;
  for (const [id, value] of ["{", "null", '{"change":{"id":"x"}}'].entries()) {
    storage.setItem(`ursula-unsent:"chats/one":${id}`, value);
  }
  const file = { type: "file", mediaType: "a/b", url: "x".repeat(5_000) } as const;
  (await chat.open({ storage })).sendMessage({ text: "One", files: [file] });
  const page = await chat.open({ storage });
  assert.deepEqual(textsOf(page), ["One"]);
  assert.match(`${page.view.error}`, /too large/);
  assert.deepEqual(page.view.rejected, page.view.messages);

  const fail = () => assert.fail("the storage is forbidden");
  const failing = { length: 1, key: fail, getItem: fail, setItem: fail, removeItem: fail };
  (await chat.open({ storage: failing })).sendMessage({ text: "Two" });
  await chat.pass(10);
  assert.deepEqual([chat.posts.length, warnings.length], [2, 2]);
  clearUnsentMessages();
});

Deno.test("an asynchronous or incomplete storage is refused", async () => {
  await using chat = new SimulatedChat();
  const later = () => Promise.resolve(null);
  const incomplete = { getItem: () => null, setItem() {}, removeItem() {} };
  for (const storage of [incomplete, { ...incomplete, length: 0, key: later, getItem: later }]) {
    await assert.rejects(chat.open({ storage: storage as never }), /must be synchronous/);
  }
});
