/**
 * Several users click at random in one chat, while its backends are replaced. The starter has no
 * shared chats, so these pages have no browser. `URSULA_CHAT_SEED` selects the first seed.
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { APICallError, type UIMessageChunk } from "ai";
import { type ChatHandler, type ChatSession, type Question, readChat } from "../../adapters/ai.ts";
import { apply, type ChatEvent, EMPTY } from "../../adapters/ai/log.ts";
import { messagesInView } from "../../adapters/ai/view.ts";
import { App, clientOf, messageOf, TEA, textOf } from "../adapters/ai_app.ts";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { SimRandom } from "../sim/random.ts";

const FIRST_SEED = Number(Deno.env.get("URSULA_CHAT_SEED") ?? 1);
const GROUP_SIZE = 10;
const CLICKS = 40;
/** Kim and Lee have a JWT. Each tab of Max is a sender of its own. */
const USERS = ["Kim", "Lee", "Max"];
/** What `answer()` does. A number is the provider's status. */
const PLANS = ["answers", "slow", "slow", "slow", "throws", "fails", 400, 529] as const;

/** Something that a user has asked for. Its index travels in the `body`. */
interface Click {
  readonly user: string;
  readonly plan: typeof PLANS[number];
  /** For each call of `answer()`: the user in its headers, and the ids of its questions. */
  readonly calls: { readonly user: string | null; readonly questions: string[] }[];
}

class SharedChat implements AsyncDisposable {
  readonly steps: string[] = [];
  readonly #app = new App();
  readonly #random: SimRandom;
  readonly #backends = [this.#start(), this.#start()];
  readonly #tabs = new Map<ChatSession, string>();
  readonly #clicks: Click[] = [];
  /** By the ids of their changes. */
  readonly #sent = new Map<string, Click | undefined>();
  #slowAnswers = Promise.withResolvers<void>();

  constructor(seed: number) {
    this.#random = new SimRandom(seed);
  }

  async play(): Promise<void> {
    for (let count = 0; count < CLICKS; count++) {
      if (this.#tabs.size < 2) await this.#open();
      await this.#act();
      await sleep(this.#pick([0, 0, 20, 20, 100, 100, 100, 700, 700, 4_000]) ?? 0);
    }
    await this.#finish();
    await this.#check();
  }

  async #act(): Promise<void> {
    const [page, user] = this.#pick([...this.#tabs]) ?? assert.fail("a tab is open");
    const { messages, orphaned } = page.view;
    const messageId = this.#pick(messages.filter(({ role }) => role === "user"))?.id;
    const click = () => this.#click(user);
    const ask = () => void page.sendMessage(messageOf("user", `q${this.steps.length}`), click());
    const actions: [number, string, () => unknown][] = [
      [9, "asks", ask],
      [
        messageId ? 1 : 0,
        "edits",
        () => void page.sendMessage({ text: "new", messageId }, click()),
      ],
      [1, "regenerates", () => void page.regenerate({ messageId, ...click() })],
      [2, "retries", () => void page.retry(click())],
      [1, "stops", () => void page.stop()],
      [orphaned.size, "sends again", () => this.#sendAgain(page, user)],
      [3, "waits for the model", () => this.#release()],
      [4, "closes a tab", () => (this.#tabs.delete(page), this.#app.leave(page))],
      [this.#tabs.size < 4 ? 3 : 0, "opens a tab", () => this.#open()],
      [4, "sees a deploy", () => this.#deploy()],
    ];
    const [, name, act] = this.#pick(actions.flatMap((one) => Array(one[0]).fill(one)));
    this.steps.push(`${user} ${name}`);
    await act();
  }

  #click(user: string): { body: { click: number } } {
    const plan = this.#pick(PLANS) ?? "answers";
    return { body: { click: this.#clicks.push({ user, plan, calls: [] }) - 1 } };
  }

  #sendAgain(page: ChatSession, user: string): void {
    const [messageId] = page.view.orphaned;
    if (messageId) page.regenerate({ messageId, ...this.#click(user) });
  }

  #release(): void {
    this.#slowAnswers.resolve();
    this.#slowAnswers = Promise.withResolvers();
  }

  async #deploy(): Promise<void> {
    const [old] = this.#backends.splice(this.#random.below(2), 1, this.#start());
    await old?.close({ graceMs: this.#pick([0, 0, 300]) });
  }

  async #open(): Promise<void> {
    const user = this.#pick(USERS) ?? "", slot = this.#random.below(2);
    const page = await this.#app.open({
      ...user !== "Max" && { ursula: clientOf(user) },
      headers: { cookie: this.#app.user, user },
      fetch: (url, init) => {
        const { change, body } = JSON.parse(String(init?.body));
        this.#sent.set(change.id, this.#clicks[body.click]);
        return this.#backends[slot]?.(new Request(url, init)) ?? assert.fail("a backend runs");
      },
    });
    this.#tabs.set(page, user);
  }

  #start(): ChatHandler {
    return this.#app.start({ answer: (question) => this.#answer(question), silenceMs: 20_000 });
  }

  #answer({ messages, request, body }: Question): AsyncIterable<UIMessageChunk> {
    const { plan, calls } = this.#clicks[Number(body["click"])] ?? assert.fail("an unknown body");
    const questions = messages.filter(({ role }) => role === "user").map(({ id }) => id);
    calls.push({ user: request.headers.get("user"), questions });
    if (plan === "throws") throw new Error("the database has timed out");
    if (typeof plan === "number") {
      throw new APICallError({ message: "no", url: "", requestBodyValues: {}, statusCode: plan });
    }
    const released = this.#slowAnswers.promise;
    return (async function* () {
      if (plan === "slow") await released;
      yield* plan === "fails" ? [{ type: "error", errorText: "No" } as const] : TEA;
    })();
  }

  /** Lets all answers end, and sends orphaned questions again, until nothing waits. */
  async #finish(): Promise<void> {
    await this.#open();
    let progress = "";
    for (let isDone = false; !isDone;) {
      await eventually(async () => {
        this.#release();
        const { offset = "", queue, isRunning } = await readChat(
          this.#app.ursula,
          this.#app.stream,
        );
        const pages = [...this.#tabs.keys()];
        for (const page of pages) page.clearError();
        const isIdle = pages.every(({ view }) => view.status === "ready");
        if (isIdle) { for (const tab of [...this.#tabs].slice(-1)) this.#sendAgain(...tab); }
        isDone = isIdle && !isRunning && !queue?.length && new Set(pages.map(textOf)).size === 1;
        return isDone || progress !== (progress = offset);
      }, "the chat goes on");
    }
  }

  /** Replays the log, and compares each attempt with its call of `answer()`. */
  async #check(): Promise<void> {
    const log = this.#app.ursula.stream<ChatEvent>(this.#app.stream);
    const rejected = new Set<string>(), attempted = new Set<Click>();
    let chat = EMPTY, click: Click | undefined, asked = "", isResent = false;
    for await (const event of log.open({ live: false })) {
      chat = apply(chat, event);
      const { messages, queued, omitted } = messagesInView(chat, []);
      const shown = messages.filter(({ id, role }) => role === "user" && !queued.has(id))
        .map(({ id }) => id);
      if (event.type === "end" && event.ending) {
        const hasWords = event.message.parts.some((part) => "text" in part && part.text !== "");
        const isRejected = event.ending.reason === "failed" && click?.plan === 400;
        if (isRejected || (isResent && !hasWords)) rejected.add(asked);
      }
      if (event.type === "change" && event.attempt) {
        click = this.#sent.get(event.id) ?? assert.fail("no page has asked for this attempt");
        asked = shown.at(-1) ?? "";
        isResent = rejected.delete(asked) && !event.messages.some(({ id }) => id === asked);
        assert.ok(!attempted.has(click), `a click for ${asked} has two attempts`);
        attempted.add(click);
        const expected = { user: click.user, questions: shown.filter((id) => !omitted.has(id)) };
        // A process that exits can end an attempt before it has asked.
        if (click.calls.length > 0) assert.deepEqual(click.calls, [expected]);
      }
      if (event.type === "end" && !/stopped|interrupted/.test(`${event.ending?.reason}`)) {
        assert.equal(click?.calls.length, 1);
      }
      assert.deepEqual(omitted, new Set(shown.filter((id) => rejected.has(id))));
    }
    assert.deepEqual(this.#clicks.filter((one) => one.calls.length > 0 && !attempted.has(one)), []);
  }

  #pick<T>(values: readonly T[]): T | undefined {
    return values[this.#random.below(Math.max(values.length, 1))];
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#release();
    return this.#app[Symbol.asyncDispose]();
  }
}

for (let first = FIRST_SEED; first < FIRST_SEED + (isLong ? 100 : 1); first += GROUP_SIZE) {
  Deno.test(`shared chats from seed ${first} ask once, as the sender, with what the page shows`, async () => {
    const { error } = console;
    using restore = new DisposableStack();
    // The handler logs each planned failure.
    console.error = () => {};
    restore.defer(() => console.error = error);
    const problems = await Promise.all(Array.from({ length: GROUP_SIZE }, async (_, at) => {
      await using chat = new SharedChat(first + at);
      return await chat.play().then(
        () => [],
        (error) => [`seed ${first + at}: ${chat.steps.join(", ")}\n${error.stack}`],
      );
    }));
    assert.ok(problems.flat().length === 0, problems.flat().join("\n\n"));
  });
}
