/**
 * Several users click at random in one chat, while its backends are replaced. The starter has no
 * shared chats, so these pages have no browser. `URSULA_CHAT_SEED` selects the first seed.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ChatHandler,
  type ChatHandlerOptions,
  type ChatSession,
  readChat,
} from "../../adapters/ai.ts";
import { isQueuePaused } from "../../adapters/ai/changes.ts";
import { App, clientOf, messageOf, textOf } from "../adapters/ai_app.ts";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { SimRandom } from "../sim/random.ts";

const FIRST_SEED = Number(Deno.env.get("URSULA_CHAT_SEED") ?? 1);
const GROUP_SIZE = 20;
const CLICKS = 40;
/** Kim and Lee have a JWT. Each tab of Max is a sender of its own. */
const USERS = ["Kim", "Lee", "Max"];

/** A weight, a name for the report, and what happens. */
export type Action = [number, string, () => unknown];
/** What `answer()` gets. */
export type Asked = Parameters<ChatHandlerOptions["answer"]>[0];

/** The clicks of one seed. A subclass supplies the model and the checks. */
export abstract class SharedChat implements AsyncDisposable {
  readonly steps: string[] = [];
  protected readonly app = new App();
  protected readonly random: SimRandom;
  readonly #backends = [this.#start(), this.#start()];
  readonly #tabs = new Map<ChatSession, string>();
  /** The `click` in the body of each change, by its id. */
  protected readonly sent = new Map<string, number>();
  /** How long users wait after a click. */
  protected abstract readonly pausesMs: readonly number[];
  /** Users ask nothing while this many messages are queued. */
  protected readonly queuedMax: number = Infinity;
  #slowAnswers = Promise.withResolvers<void>();

  constructor(seed: number) {
    this.random = new SimRandom(seed);
  }

  protected abstract answer(question: Asked): ReturnType<ChatHandlerOptions["answer"]>;

  /** Runs when the chat has come to rest. */
  protected abstract check(): Promise<void>;

  /** Returns the options of a request that asks the model. */
  protected click(_user: string): { body?: { click: number } } {
    return {};
  }

  protected moreActions(_page: ChatSession): Action[] {
    return [];
  }

  /** Resolves when a user next waits for the model. */
  protected get released(): Promise<void> {
    return this.#slowAnswers.promise;
  }

  async play(): Promise<void> {
    for (let count = 0; count < CLICKS; count++) {
      if (this.#tabs.size < 2) await this.#open();
      await this.#act();
      await sleep(this.pick(this.pausesMs) ?? 0);
    }
    await this.#finish();
    await this.check();
  }

  async #act(): Promise<void> {
    const [page, user] = this.pick([...this.#tabs]) ?? assert.fail("a tab is open");
    const { messages, orphaned, queued } = page.view;
    const messageId = this.pick(messages.filter(({ role }) => role === "user"))?.id;
    const click = () => this.click(user);
    const ask = () => void page.sendMessage(messageOf("user", `q${this.steps.length}`), click());
    const actions: Action[] = [
      [queued.size < this.queuedMax ? 9 : 0, "asks", ask],
      [
        messageId ? 1 : 0,
        "edits",
        () => void page.sendMessage({ text: "new", messageId }, click()),
      ],
      [1, "regenerates", () => void page.regenerate({ messageId, ...click() })],
      [2, "retries", () => void page.retry(click())],
      [1, "stops", () => void page.stop()],
      [orphaned.size, "sends again", () => this.#sendAgain(page, user)],
      [3, "waits for the model", () => this.release()],
      [4, "closes a tab", () => (this.#tabs.delete(page), this.app.leave(page))],
      [this.#tabs.size < 4 ? 3 : 0, "opens a tab", () => this.#open()],
      [4, "sees a deploy", () => this.#deploy()],
      ...this.moreActions(page),
    ];
    const [, name, act] = this.pick(actions.flatMap((one) => Array(one[0]).fill(one)));
    this.steps.push(`${user} ${name}`);
    await act();
  }

  #sendAgain(page: ChatSession, user: string): void {
    const [messageId] = page.view.orphaned;
    if (messageId) page.regenerate({ messageId, ...this.click(user) });
  }

  protected release(): void {
    this.#slowAnswers.resolve();
    this.#slowAnswers = Promise.withResolvers();
  }

  async #deploy(): Promise<void> {
    const [old] = this.#backends.splice(this.random.below(2), 1, this.#start());
    await old?.close({ graceMs: this.pick([0, 0, 300]) });
  }

  async #open(): Promise<void> {
    const user = this.pick(USERS) ?? "", slot = this.random.below(2);
    const page = await this.app.open({
      ...user !== "Max" && { ursula: clientOf(user) },
      headers: { cookie: this.app.user, user },
      fetch: (url, init) => {
        const { change, body } = JSON.parse(String(init?.body));
        this.sent.set(change.id, body?.click);
        return this.#backends[slot]?.(new Request(url, init)) ?? assert.fail("a backend runs");
      },
    });
    this.#tabs.set(page, user);
  }

  #start(): ChatHandler {
    return this.app.start({ answer: (question) => this.answer(question), silenceMs: 20_000 });
  }

  /** Lets all answers end, and sends orphaned questions again, until nothing waits. */
  async #finish(): Promise<void> {
    await this.#open();
    let progress = "";
    for (let isDone = false; !isDone;) {
      await eventually(async () => {
        this.release();
        const chat = await readChat(
          this.app.ursula,
          this.app.stream,
        );
        const { offset = "", queue, isRunning } = chat;
        const pages = [...this.#tabs.keys()];
        for (const page of pages) page.clearError();
        const isIdle = pages.every(({ view }) => view.status === "ready");
        if (isIdle) { for (const tab of [...this.#tabs].slice(-1)) this.#sendAgain(...tab); }
        // A question dismisses the tool calls that hold up the queue.
        if (isIdle && queue?.length && isQueuePaused(chat)) {
          pages.at(-1)?.sendMessage({ text: "Skip that" });
        }
        isDone = isIdle && !isRunning && !queue?.length && new Set(pages.map(textOf)).size === 1;
        return isDone || progress !== (progress = offset);
      }, "the chat goes on");
    }
  }

  protected pick<T>(values: readonly T[]): T | undefined {
    return values[this.random.below(Math.max(values.length, 1))];
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.release();
    return this.app[Symbol.asyncDispose]();
  }
}

/** Adds tests that play some seeds side by side, or 100 in the long run. */
export function testSeeds(name: string, seeds: number, create: (seed: number) => SharedChat): void {
  const count = isLong ? 100 : seeds;
  for (let first = FIRST_SEED; first < FIRST_SEED + count; first += GROUP_SIZE) {
    Deno.test(`${name}, from seed ${first}`, async () => {
      const { error } = console;
      using restore = new DisposableStack();
      // The handler logs each planned failure.
      console.error = () => {};
      restore.defer(() => console.error = error);
      const problems = await Promise.all(
        Array.from({ length: Math.min(count, GROUP_SIZE) }, async (_, at) => {
          await using chat = create(first + at);
          return await chat.play().then(
            () => [],
            (error) => [`seed ${first + at}: ${chat.steps.join(", ")}\n${error.stack}`],
          );
        }),
      );
      assert.ok(problems.flat().length === 0, problems.flat().join("\n\n"));
    });
  }
}
