/** A change that a user has left unsent never goes out in the name of the next one. */

import assert from "node:assert/strict";
import {
  type ChatSession,
  type ChatSessionOptions,
  clearUnsentMessages,
} from "../../adapters/ai.ts";
import { SavedChanges } from "../../adapters/ai/page/saved.ts";
import { platform } from "../../client/mod.ts";
import { SimulatedChat } from "./ai_simulated.ts";

type Token = () => string | null | Promise<string>;

const offline = (): Promise<never> => Promise.reject(new TypeError("Failed to fetch"));
const pending = (): Promise<never> => new Promise(() => {});
const tokenOf = (sub: string) => (): string => `x.${btoa(JSON.stringify({ sub }))}.x`;
const [KIM, LEE] = [tokenOf("kim"), tokenOf("lee")];

/** What token functions do without a network. */
const OFFLINE_TOKENS: Record<string, Token> = {
  fails: offline,
  hangs: pending,
  "has none": () => null,
};

/** A tab whose pages share a chat. A page that was left stands for one from before a reload. */
class Tab extends SimulatedChat {
  constructor() {
    super();
    Object.assign(globalThis, { document: {} });
  }

  openAs(token: Token, options: Partial<ChatSessionOptions> = {}): Promise<ChatSession> {
    return this.open({ ursula: this.client(token), ...options });
  }

  /** Asks in a page that never reaches the backend. */
  async ask(token: Token, ms = 4_000, options: Partial<ChatSessionOptions> = {}): Promise<void> {
    (await this.openAs(token, { fetch: offline, ...options })).sendMessage({ text: "One" });
    await this.pass(ms);
  }

  /** Says what becomes of the question when this user opens the chat. */
  async fateWith(token: Token, options: Partial<ChatSessionOptions> = {}): Promise<string> {
    const before = this.posts.length;
    const page = await this.openAs(token, options);
    return this.posts.length > before ? "sent" : fateIn(page);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    clearUnsentMessages();
    await super[Symbol.asyncDispose]();
    clearUnsentMessages();
    Reflect.deleteProperty(globalThis, "document");
  }
}

function fateIn({ view }: ChatSession): string {
  if (view.messages.length === 0) return "hidden";
  return /not sent/.test(`${view.error}`) ? "held" : "shown without an error";
}

for (const [what, token] of Object.entries(OFFLINE_TOKENS)) {
  Deno.test(`an offline question is the last user's if the token function ${what}`, async () => {
    for (const [next, fate] of [[KIM, "sent"], [LEE, "hidden"]] as const) {
      await using tab = new Tab();
      await tab.openAs(KIM, { stream: "chats/other" });
      await tab.ask(token);
      assert.equal(await tab.fateWith(next), fate);
    }
  });
}

Deno.test("an offline question is the last user's while earlier ones wait for a token", async () => {
  for (const offlineToken of Object.values(OFFLINE_TOKENS)) {
    await using tab = new Tab();
    await tab.ask(KIM);
    await tab.ask(offlineToken);
    assert.equal(await tab.fateWith(LEE), "hidden");
  }
});

Deno.test("a new user keeps a question from before their token, and only retry() sends it", async () => {
  const loginFirst = { fetch: () => Promise.resolve(new Response("Log in", { status: 401 })) };
  for (const [token, options] of [[pending, {}], [() => null, loginFirst]] as const) {
    await using tab = new Tab();
    await tab.openAs(KIM, { stream: "chats/other" });
    await tab.ask(token, 100, options);
    assert.equal(await tab.fateWith(LEE), "held");
    await tab.pass(10_000);
    const reloaded = await tab.openAs(LEE);
    assert.deepEqual([fateIn(reloaded), tab.posts.length], ["held", 0]);
    reloaded.retry();
    await tab.pass(10);
    assert.equal(tab.posts.length, 1);
  }
});

Deno.test("a question from before a slow token is sent after a reload if the user is no other", async () => {
  for (const wasThere of [true, false]) {
    await using tab = new Tab();
    if (wasThere) await tab.openAs(KIM, { stream: "chats/other" });
    await tab.ask(pending, 100);
    assert.equal(await tab.fateWith(KIM), "sent");
  }
});

Deno.test("a slow token names the author of a question, whoever came before", async () => {
  await using tab = new Tab();
  await tab.openAs(KIM, { stream: "chats/other" });
  const token = Promise.withResolvers<string>();
  await tab.ask(() => token.promise, 100);
  token.resolve(LEE());
  await tab.pass(10);
  assert.equal(await tab.fateWith(LEE), "sent");
});

Deno.test("an offline question that may be anybody's waits for retry() after a reload", async () => {
  const first: Token = () => "first";
  const cases = [
    [undefined, KIM, "held"],
    [first, () => "second", "held"],
    [first, first, "sent"],
  ] as const;
  for (const [last, next, fate] of cases) {
    await using tab = new Tab();
    if (last) await tab.openAs(last, { stream: "chats/other" });
    await tab.ask(offline);
    assert.equal(await tab.fateWith(next), fate);
  }
});

Deno.test("a page that stays open only sends an offline question if its user is no other", async () => {
  const cases = [[KIM, KIM, 1], [KIM, LEE, 0], [undefined, LEE, 1]] as const;
  for (const [last, next, count] of cases) {
    for (const stream of ["chats/one", "chats/other"]) {
      await using tab = new Tab();
      let token: Token = last ?? offline;
      const open = () => tab.openAs(() => token(), { stream });
      const earlier = await open();
      token = offline;
      const page = stream === "chats/one" ? earlier : await tab.openAs(() => token());
      const { options } = page;
      page.options = { ...options, fetch: offline };
      for (const text of ["One", "Two"]) {
        page.sendMessage({ text });
        await tab.pass(10);
      }
      [token, page.options] = [next, options];
      await tab.pass(10_000);
      assert.equal(tab.posts.length, count);
      if (count > 0) continue;
      assert.deepEqual([fateIn(page), await tab.fateWith(LEE)], ["held", "hidden"]);
      page.retry();
      await tab.pass(10);
      assert.equal(tab.posts.length, 1);
    }
  }
});

Deno.test("a page sends what its next user writes", async () => {
  await using tab = new Tab();
  let token = KIM;
  const page = await tab.openAs(() => token());
  token = LEE;
  page.sendMessage({ text: "One" });
  await tab.pass(10);
  assert.deepEqual([tab.posts.length, await tab.fateWith(LEE)], [1, "sent"]);
});

Deno.test("a page without a token doesn't send its question once the tab has another user", async () => {
  await using tab = new Tab();
  await tab.openAs(KIM, { stream: "chats/other" });
  const page = await tab.openAs(offline), { options } = page;
  page.options = { ...options, fetch: offline };
  page.sendMessage({ text: "One" });
  await tab.pass(10);
  await tab.openAs(LEE, { stream: "chats/other" });
  page.options = options;
  await tab.pass(10_000);
  assert.deepEqual([tab.posts.length, fateIn(page)], [0, "held"]);
});

Deno.test("an offline question in the app's storage stays the last user's when a token comes", async () => {
  await using tab = new Tab();
  const storage = new platform.MemoryStorage();
  await tab.openAs(KIM, { storage, stream: "chats/other" });
  let token: Token = offline;
  await tab.ask(() => token(), 100, { storage });
  token = LEE;
  await tab.pass(10_000);
  const fates = [await tab.fateWith(LEE, { storage }), await tab.fateWith(KIM, { storage })];
  assert.deepEqual(fates, ["hidden", "held"]);
});

Deno.test("the next user gets no approval or body from before a token", async () => {
  await using _tab = new Tab();
  await new SavedChanges("other").restore({ urls: [], token: KIM });
  const saved = new SavedChanges("chat");
  saved.save({ change: { type: "approval", id: "a", approvalId: "b", approved: true, seen: "" } });
  saved.saveBodies("c", ['{"key":"secret"}']);
  const next = new SavedChanges("chat");
  assert.deepEqual([await next.restore({ urls: [], token: LEE }), next.restoreBodies()], [[], []]);
  assert.deepEqual([next.isEmpty, next.hasBodies], [true, false]);
});
