/**
 * One user clicks at random in the starter, while things fail. A seed decides what happens, though
 * not the timing.
 *
 * Before each click, the test waits until that tab shows one of the conversations that the model
 * allows, so that it knows what the click means. Reloads and faults don't wait for anything.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import type { BrowserContext } from "playwright-core";
import { readChat, type StoredConversation } from "../../adapters/ai.ts";
import type { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { SimRandom } from "../sim/random.ts";
import { Conversation } from "./conversation.ts";
import { isOpen, join, PENDING, QUEUED, RUNNING, Turn, WAITING } from "./model.ts";
import type { Backup } from "./operator.ts";
import { promptsOf, wordsOf } from "./prompts.ts";
import type { Plan } from "./provider.ts";
import type { Stage } from "./stage.ts";
import { type Shown, Tab } from "./tab.ts";

interface Chat {
  /** Changes with its first question. */
  id: string;
  expected: Conversation;
  /** The tabs that may still have to send a click. */
  readonly senders: Set<Tab>;
}

/** The user's streams and chats at an earlier time. */
interface Saved {
  readonly backup: Backup;
  readonly ids: ReadonlyMap<Chat, string>;
  readonly expected: ReadonlyMap<Chat, Conversation>;
  readonly orders: ReadonlyMap<string, string>;
}

/** Something to do, and how likely it is. */
type Choice = readonly [weight: number, name: string, act: () => unknown];

const TABS_MAX = 3;
const WAIT_MS_MAX = 45_000;
/** Each kind of plan, as often as it is likely. */
const KINDS = [
  ...["answers", "answers", "slow", "slow", "slow", "slow", "refuses", "breaks", "ends"],
  ...["refund", "refund", "refund", "localTime"],
] as readonly Plan["kind"][];
/** The kinds that end by themselves, so that the next queued question gets its turn. */
const QUICK_KINDS: readonly Plan["kind"][] = ["answers", "answers", "refuses", "breaks", "ends"];

export class Story {
  readonly steps: string[] = [];
  readonly seed: number;
  readonly #stage: Stage;
  readonly #devices: readonly BrowserContext[];
  readonly #random: SimRandom;
  /** Is in all names and words, because the stage outlives the story. */
  readonly #user = `u${crypto.randomUUID().slice(0, 8)}`;
  readonly #chats: Chat[] = ["a", "b"].map((id) => ({
    id,
    expected: new Conversation(),
    senders: new Set(),
  }));
  readonly #errors: string[] = [];
  readonly #questions: string[] = [];
  /** The order in the newest `refund` of each question, and those that the user has approved. */
  readonly #orders = new Map<string, string>();
  readonly #approved: string[] = [];
  #tabs: Tab[] = [];
  #ursula: Ursula | undefined;
  #names = 0;
  #saved: Saved | undefined;
  /** The tab of this round. */
  #tab: Tab | undefined;
  /** The answer that the questions of this round wait for. */
  #awaited: Turn | undefined;

  constructor(stage: Stage, devices: readonly BrowserContext[], seed: number) {
    this.seed = seed;
    this.#devices = devices;
    this.#stage = stage;
    this.#random = new SimRandom(seed);
  }

  /** Logs in, and opens the first tab. */
  async begin(): Promise<void> {
    this.#ursula = await this.#stage.logIn(this.#user, this.#devices);
    await this.#openTab();
  }

  /**
   * Sometimes, an operator backs up the user's streams, deletes or restores them, lets old
   * messages expire, or adds a reminder.
   */
  async operate(): Promise<void> {
    const saved = this.#saved;
    const begun = this.#begun(), long = begun.filter(({ expected }) => expected.turns.length > 1);
    await this.#choose([
      [12, "", () => {}],
      [begun.length > 0 ? 5 : 0, "a reminder", () => this.#remind(this.#pick(begun))],
      [long.length > 0 ? 7 : 0, "retention", () => this.#expire(this.#pick(long))],
      [saved ? 0 : 3, "back up", () => this.#backUp()],
      [0.7, "delete the user", () => this.#replace(undefined, true)],
      [saved ? 3 : 0, "delete and restore", () => this.#replace(saved, true)],
      [saved ? 3 : 0, "overwrite", () => this.#replace(saved, false)],
    ]);
  }

  /** Goes to a tab, and waits until it is right. */
  async look(): Promise<void> {
    const tab = this.#tab = this.#pick(this.#tabs);
    await this.#agree(this.#chatOf(tab), tab);
  }

  /** Changes the chat in that tab. */
  async click(): Promise<void> {
    const tab = this.#tab ?? assert.fail("look() comes first");
    const chat = this.#chatOf(tab);
    await this.#choose([[7, "", () => {}], [1, "offline", () => tab.device.setOffline(true)]]);
    chat.senders.add(tab);
    await this.#choose(this.#clicks(tab, chat));
  }

  /** The backend is about to end. */
  interrupt(): void {
    for (const { expected } of this.#chats) expected.interrupt();
  }

  /** Lets slow answers end, and checks them. */
  async finishAnswers(): Promise<void> {
    await this.#settle();
    for (const { expected } of this.#chats) this.#release(expected.turns.at(-1));
    await this.#settle();
  }

  /** Lets slow answers end after the story has failed. */
  releaseAll(): void {
    for (const question of this.#questions) {
      this.#stage.provider.expect(question, [], () => undefined);
      this.#stage.provider.release(question);
    }
  }

  /** Lets all answers end, and compares all tabs with the model. */
  async check(): Promise<void> {
    const { provider, refunds } = this.#stage;
    this.steps.push("check");
    for (const chat of this.#begun()) {
      await this.#agree(chat, this.#pick(this.#tabs));
      this.#release(chat.expected.turns.at(-1));
    }
    const titles = this.#begun().map(({ expected }) => expected.titles);
    for (const tab of this.#tabs) {
      // The open chat comes first, because it shows what the tab has followed live.
      const open = this.#chatOf(tab);
      for (const chat of new Set([open, ...this.#chats])) await this.#agree(chat, tab);
      await this.#until(async () => {
        const { list } = await tab.read();
        // An answer can be counted after the user has left its chat.
        const shown = list.map((title) => title.replace(/\?\d+$/, "?"));
        const isRight = shown.length === titles.length &&
          titles.every((allowed) => shown.some((title) => allowed.includes(title)));
        return isRight ? undefined : `the list is ${list}, not ${titles}`;
      });
    }
    // After a restore, the user can approve an order again.
    const approved = [...this.#approved];
    for (const order of refunds.filter((order) => order.includes(this.#user))) {
      assert.ok(approved.includes(order), `${order} is refunded without an approval of its own`);
      approved.splice(approved.indexOf(order), 1);
    }
    assert.deepEqual(this.#questions.filter((text) => provider.isHeld(text)), [], "no model runs");
    this.#assertNoErrors();
  }

  /** Leaves the stage as it was. */
  async end(): Promise<void> {
    this.releaseAll();
    for (const tab of this.#tabs) await tab.close();
  }

  /** Waits until all clicks have arrived. Slow answers keep running. */
  async #settle(): Promise<void> {
    for (const chat of this.#begun()) {
      const tab = this.#tabs.find((tab) => tab.chat === chat.id) ?? this.#pick(this.#tabs);
      const open = tab.chat;
      await this.#agree(chat, tab);
      await tab.goTo(open);
    }
  }

  async #remind(chat: Chat): Promise<void> {
    await this.#settle();
    const last = chat.expected.turns.at(-1) ?? assert.fail("the chat has begun");
    const text = this.#name();
    if (isOpen(last.answer)) this.steps.push("which is queued");
    last.reminders = [...last.reminders, text];
    await this.#stage.operator.remind(this.#streamOf(chat), text);
  }

  /** Cuts the log anywhere before the last question. A message stays if any event still has it. */
  async #expire(chat: Chat): Promise<void> {
    await this.#settle();
    const { expected } = chat;
    const { messages, queue = [] } = await this.#read(chat);
    const last = expected.turns.at(-1) ?? assert.fail("the chat has begun");
    const share = this.#random.next();
    const left = await this.#stage.operator.expire(this.#streamOf(chat), (events) => {
      const needed = [last.question, ...queue.map(({ message }) => message.id)]
        .map((text) => events.findLastIndex((event) => event.includes(text)));
      return Math.ceil(share * Math.min(...needed));
    });
    expected.expired += messages.findIndex(({ id }) => left.includes(`"id":"${id}"`));
  }

  async #backUp(): Promise<void> {
    await this.#settle();
    this.#saved = {
      backup: await this.#stage.operator.backUp(this.#user),
      ids: new Map(this.#chats.map((chat) => [chat, chat.id])),
      expected: new Map(this.#chats.map((chat) => [chat, chat.expected.restored()])),
      orders: new Map(this.#orders),
    };
  }

  /**
   * Deletes the user's streams, and restores them if there is a backup.
   *
   * @param isSeen whether the tabs show that they are gone; otherwise, they are offline meanwhile
   */
  async #replace(saved: Saved | undefined, isSeen: boolean): Promise<void> {
    const { operator, provider } = this.#stage;
    await this.#settle();
    for (const device of this.#devices) await device.setOffline(!isSeen);
    await operator.remove(this.#user);
    await this.#until(async () => {
      if (this.#questions.some((text) => provider.isHeld(text))) return "a model still runs";
      for (const tab of isSeen ? this.#tabs : []) {
        const { lines, list } = await tab.read();
        if (lines.length + list.length > 0) return `a tab still shows ${lines} and ${list}`;
      }
    });
    if (saved) await operator.restore(saved.backup);
    for (const [question, order] of saved?.orders ?? []) this.#orders.set(question, order);
    for (const chat of this.#chats) {
      chat.expected = saved?.expected.get(chat)?.restored() ?? new Conversation();
      await this.#move(chat, saved?.ids.get(chat) ?? chat.id);
    }
    for (const device of this.#devices) await device.setOffline(false);
  }

  /** Gives a chat another id, and takes its tabs there. */
  async #move(chat: Chat, id: string): Promise<void> {
    for (const tab of this.#tabs) if (tab.chat === chat.id) await tab.goTo(id);
    chat.id = id;
  }

  #assertNoErrors(): void {
    const calls = this.#stage.provider.problems.filter((problem) => problem.includes(this.#user));
    assert.deepEqual([...calls, ...this.#errors], []);
  }

  #clicks(tab: Tab, chat: Chat): Choice[] {
    const { expected } = chat;
    const last = expected.turns.at(-1);
    const ask = async () => {
      if (last?.answer.endsWith(WAITING)) {
        last.observe(last.answer.replace(WAITING, "[output-denied]"));
      }
      const turn = this.#newTurn();
      expected.turns = [...expected.turns, turn];
      const isSlow = this.#plan(chat, turn);
      await tab.enter("Question", turn.question);
      if (!last) {
        assert.notEqual(await tab.noteChat(), chat.id, "a first question gets a new id");
        await this.#move(chat, tab.chat);
        // The page opens that chat first, and shows the question in its next frame.
        await this.#until(async () => {
          const { lines } = await tab.read();
          return lines[0]?.startsWith(turn.question) ? undefined : "the first question isn't shown";
        });
      }
      if (isSlow && this.#random.chance(0.4)) {
        this.steps.push("stop at once");
        turn.stop();
        await tab.press("Stop");
      }
    };
    if (!last) return [[1, "ask", ask]];

    const chosen = this.#pick(
      expected.turns.filter((turn) => expected.positionOf(turn) >= expected.expired),
    );
    const at = expected.turns.indexOf(chosen);
    const isRunning = last.answer.endsWith(RUNNING);
    const hasEnding = last.answer.endsWith(")");
    const isWaiting = last.answer.endsWith(WAITING);
    const canRegenerate = chosen !== last || !(isRunning || hasEnding);
    const respond = (isApproved: boolean) => {
      const result = (state: string) => last.answer.replace(WAITING, `[output-${state}]`);
      if (isApproved) this.#approved.push(this.#orders.get(last.question) ?? "");
      if (isApproved) {
        this.#plan(chat, last, { kept: result("available"), early: [result("error")] });
      } else this.#plan(chat, last, { kept: result("denied") });
      return this.#pressInAll(tab, chat, isApproved ? "Approve" : "Deny");
    };
    /** The page must ask before later turns or results go, and not for a plain last answer. */
    const { confirmations } = tab;
    const mustAsk = chosen !== last || last.answer.includes("[output-available]");
    const mayAsk = mustAsk || last.answer.includes("[output-") || last.reminders.length > 0;
    const checkAsked = () => {
      const hasAsked = tab.confirmations > confirmations;
      assert.ok(hasAsked ? mayAsk : !mustAsk, `the page has ${hasAsked ? "" : "not "}asked`);
    };
    return [
      [isRunning ? 0 : 5, "ask", ask],
      [isRunning ? 9 : 0, "queue a question", () => this.#queue(tab, chat, last)],
      [1.5, "edit", async () => {
        const turn = this.#newTurn();
        expected.replace(at, turn);
        this.#plan(chat, turn);
        await tab.press("Edit", await tab.indexOf(chosen.question));
        await tab.enter("Edited question", turn.question);
        checkAsked();
      }],
      [canRegenerate ? 2 : 0, "regenerate", async () => {
        expected.replace(at, chosen);
        this.#plan(chat, chosen);
        await this.#pressInAll(tab, chat, "Regenerate", await tab.indexOf(chosen.question) + 1);
        checkAsked();
      }],
      [hasEnding ? 4 : 0, "try again", () => {
        this.#plan(chat, last, { kept: last.answer.slice(0, last.answer.lastIndexOf("]") + 1) });
        return this.#pressInAll(tab, chat, "Try again");
      }],
      [isRunning ? 4 : 0, "stop", () => {
        last.stop();
        return tab.press("Stop");
      }],
      [isRunning ? 2 : 0, "the model goes on", () => this.#release(last)],
      [isWaiting ? 9 : 0, "approve", () => respond(true)],
      [isWaiting ? 3 : 0, "deny", () => respond(false)],
    ];
  }

  /** Asks one or two questions during an answer. */
  async #queue(tab: Tab, chat: Chat, running: Turn): Promise<void> {
    const { expected } = chat;
    const isTwice = this.#random.chance(0.4);
    if (isTwice) this.steps.push("and another");
    const titles: string[] = [];
    for (const kinds of isTwice ? [QUICK_KINDS, KINDS] : [KINDS]) {
      const turn = this.#newTurn();
      expected.turns = [...expected.turns, turn];
      this.#plan(chat, turn, { kinds });
      // The second question can arrive before or after a rejection of the first.
      titles.push(...expected.titles);
      await tab.enter("Question", turn.question);
      if (!expected.isInterrupted) await this.#untilMarked(tab, turn, [PENDING, QUEUED]);
    }
    expected.titles = titles;
    this.#awaited = running;
  }

  #untilMarked(tab: Tab, { question }: Turn, marks: readonly string[]): Promise<void> {
    return this.#until(async () => {
      const { lines } = await tab.read();
      if (!marks.some((mark) => lines.includes(join(question, mark)))) {
        return `${question} isn't ${marks.join(" or ")} in ${lines}`;
      }
    });
  }

  /** Closes all tabs once the questions are queued. The model must get them without any page. */
  async #leaveQueue(tab: Tab, chat: Chat, running: Turn): Promise<void> {
    const { provider } = this.#stage;
    const last = chat.expected.turns.at(-1) ?? running;
    await tab.device.setOffline(false);
    await this.#untilMarked(tab, last, [QUEUED]);
    // Clicks in the other chat would be lost with their tabs.
    for (const other of this.#begun()) if (other !== chat) await this.#agree(other, tab);
    for (const each of this.#tabs.splice(0)) await each.close();
    chat.senders.clear();
    const calls = provider.callsLeft(last.question);
    this.#release(running);
    await this.#until(() =>
      provider.callsLeft(last.question) < calls ? undefined : "the queue waits for a page"
    );
    await this.#openTab(chat.id);
  }

  /** Does something right after the click. */
  async disturb(): Promise<void> {
    const tab = this.#tab ?? assert.fail("look() comes first");
    await setTimeout(this.#pick([0, 0, 10, 30, 100]));
    const idle = this.#tabs.find((other) =>
      this.#chats.every(({ senders }) => !senders.has(other))
    );
    const chat = this.#chatOf(tab), awaited = this.#awaited;
    // After a crash, only a page gets the queue going again.
    const canLeave = awaited && !chat.expected.isInterrupted;
    await this.#choose([
      [canLeave ? 90 : 0, "close all tabs", () => awaited && this.#leaveQueue(tab, chat, awaited)],
      [25, "", () => {}],
      [22, "reload", async () => {
        await tab.device.setOffline(false);
        await tab.page.reload();
      }],
      [
        20,
        "change the chat",
        () => tab.goTo(this.#chats.find(({ id }) => id !== tab.chat)?.id ?? ""),
      ],
      [this.#tabs.length < TABS_MAX ? 15 : 0, "open a tab", () => this.#openTab(tab.chat)],
      [idle ? 5 : 0, "close a tab", async () => {
        this.#tabs = this.#tabs.filter((other) => other !== idle);
        await idle?.close();
      }],
      [8, "go offline", () => this.#pick(this.#tabs).device.setOffline(true)],
    ]);
    this.#release(this.#awaited);
    this.#awaited = undefined;
  }

  /** Presses a button, often in two tabs at once. They are offline, so neither knows of the other. */
  async #pressInAll(tab: Tab, chat: Chat, text: string, index?: number): Promise<void> {
    const other = this.#tabs.find((other) => other !== tab && other.chat === chat.id);
    const show = async (tab: Tab) => JSON.stringify((await tab.read()).lines);
    const isTwice = this.#random.chance(0.6) && other && await show(other) === await show(tab);
    if (!isTwice) return await tab.press(text, index);
    this.steps.push("in two tabs");
    chat.senders.add(other);
    for (const { device } of [tab, other]) await device.setOffline(true);
    for (const each of [tab, other]) await each.press(text, index);
    for (const { device } of [tab, other]) await device.setOffline(false);
  }

  #newTurn(): Turn {
    const turn = new Turn(`${this.#name()}?`);
    this.#questions.push(turn.question);
    return turn;
  }

  /** Decides what the model does next for the last turn. Returns whether it is only slow. */
  #plan(
    { expected }: Chat,
    turn: Turn,
    { kept = "", early = [] as string[], kinds = KINDS } = {},
  ): boolean {
    const plans: Plan[] = [];
    do {
      const kind = this.#pick(kinds);
      const words = Array.from({ length: 1 + this.#random.below(3) }, () => this.#name());
      if (kind === "refund") this.#orders.set(turn.question, words[0] ?? "");
      plans.push({ kind, words });
    } while (plans.at(-1)?.kind === "localTime");
    turn.begin(plans, kept, early);

    const { turns, expired } = expected;
    expected.titles = promptsOf(turns, expired)
      .flatMap((words) => words.find((word) => word.endsWith("?")) ?? []);
    this.#stage.provider.expect(turn.question, plans, (prompt) => {
      const allowed = promptsOf(turns, expired).map(String), given = String(wordsOf(prompt));
      if (!allowed.includes(given)) return `the model got ${given}, not ${allowed.join(" | ")}`;
    });
    return plans[0]?.kind === "slow";
  }

  #release(turn: Turn | undefined): void {
    turn?.release();
    this.#stage.provider.release(turn?.question ?? "");
  }

  /** Waits until all clicks in a chat have arrived, and this tab shows their result. */
  async #agree(chat: Chat, last: Tab): Promise<void> {
    // A tab that was reloaded sends the clicks for a chat when it opens that chat.
    const tabs = [...new Set([...chat.senders, last])];
    const before = tabs.map(({ chat }) => chat);
    for (const tab of tabs) {
      await tab.device.setOffline(false);
      await tab.goTo(chat.id);
    }
    let lines: string[] = [];
    await this.#until(async () => {
      for (const tab of tabs) {
        const shown = await tab.read();
        ({ lines } = shown);
        const problem = shown.notice || await this.#problemWith(chat, shown);
        if (!problem) continue;
        const allowed = chat.expected.lines.slice(chat.expected.expired).map((line) =>
          line.join(" | ")
        );
        return `${problem}\nchat ${chat.id} shows:\n${lines.join("\n")}\nallowed:\n${
          allowed.join("\n")
        }`;
      }
    });
    chat.expected.observe(lines);
    chat.senders.clear();
    for (const [at, tab] of tabs.entries()) if (tab !== last) await tab.goTo(before[at] ?? "");
  }

  async #problemWith(chat: Chat, { lines, omitted }: Shown): Promise<string | undefined> {
    const { provider, refunds } = this.#stage;
    const { expected } = chat;
    const answers = expected.match(lines);
    if (!answers) return "the messages are wrong";
    // The provider compares each prompt with the same marks.
    const marked = expected.turns.flatMap((turn, at) => {
      const line = turn.omittedWith(answers[at] ?? "");
      const position = expected.positionOf(turn) + Number(line !== turn.question);
      return line && position >= expected.lines.length - lines.length ? [line] : [];
    });
    if (String(omitted) !== String(marked)) return `${omitted} is marked, instead of ${marked}`;
    for (const [at, { question }] of expected.turns.entries()) {
      if (answers[at]?.endsWith(RUNNING) !== provider.isHeld(question)) {
        return "the model is out of step";
      }
    }
    if (answers.at(-1)?.endsWith(RUNNING)) return;
    // A page shows its own Stop at once, with the words that it has so far.
    const { messages, queue = [], isRunning } = await this.#read(chat);
    const parts = [...messages, ...queue.map(({ message }) => message)].flatMap(({ parts }) =>
      parts
    );
    const stored = join(...parts.map((part) => part.type === "text" ? part.text.trim() : ""));
    const expired = wordsOf(expected.lines.slice(0, expected.expired).join());
    const shown = join(...wordsOf(lines.join()).filter((word) => !expired.includes(word)));
    if (isRunning || stored !== shown) return `the server has ${stored}`;
    const isPaid = parts.every((part) =>
      part.type !== "tool-refund" || part.state !== "output-available" ||
      refunds.includes(Object(part.input).order)
    );
    return isPaid ? undefined : "a refund is shown, but wasn't made";
  }

  async #until(findProblem: () => Promise<string | undefined> | string | undefined): Promise<void> {
    let problem: string | undefined;
    const isSolved = async () => {
      this.#assertNoErrors();
      problem = await findProblem();
      return problem === undefined;
    };
    await eventually(isSolved, () => `${problem}`, WAIT_MS_MAX, 50);
  }

  async #openTab(chat = "a"): Promise<void> {
    const device = this.#pick(this.#devices);
    await device.setOffline(false);
    this.#tabs.push(await Tab.open(device, this.#stage.url, chat, this.#errors));
  }

  #begun(): Chat[] {
    return this.#chats.filter(({ expected }) => expected.turns.length > 0);
  }

  #streamOf({ id }: Chat): string {
    return `users/${this.#user}/chats/${id}`;
  }

  #read(chat: Chat): Promise<StoredConversation> {
    return readChat(this.#ursula ?? assert.fail("begin() comes first"), this.#streamOf(chat));
  }

  #chatOf(tab: Tab): Chat {
    return this.#chats.find(({ id }) => id === tab.chat) ?? assert.fail("an unknown chat");
  }

  #name(): string {
    return `w${++this.#names}${this.#user}`;
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)] as T;
  }

  async #choose(choices: readonly Choice[]): Promise<void> {
    let left = this.#random.next() * choices.reduce((sum, [weight]) => sum + weight, 0);
    const [, name, act] = choices.find(([weight]) => (left -= weight) < 0) ?? [];
    if (name) this.steps.push(name);
    await act?.();
  }
}
