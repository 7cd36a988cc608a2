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
import { readChat } from "../../adapters/ai/log.ts";
import type { Ursula } from "../../client/mod.ts";
import { SimRandom } from "../sim/random.ts";
import { join, RUNNING, Turn, WAITING } from "./model.ts";
import type { Backup } from "./operator.ts";
import type { Plan } from "./provider.ts";
import type { Stage } from "./stage.ts";
import { Tab } from "./tab.ts";

interface Chat {
  /** Changes with its first question. */
  id: string;
  turns: Turn[];
  /** The tabs that may still have to send a click. */
  readonly senders: Set<Tab>;
}

/** The user's streams and chats at an earlier time. */
interface Saved {
  readonly backup: Backup;
  readonly ids: ReadonlyMap<Chat, string>;
  readonly turns: ReadonlyMap<Chat, readonly Turn[]>;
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

export class Story {
  readonly steps: string[] = [];
  readonly seed: number;
  readonly #stage: Stage;
  readonly #devices: readonly BrowserContext[];
  readonly #random: SimRandom;
  /** Is in all names and words, because the stage outlives the story. */
  readonly #user = `u${crypto.randomUUID().slice(0, 8)}`;
  readonly #chats: Chat[] = ["a", "b"].map((id) => ({ id, turns: [], senders: new Set() }));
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
  /** The answer that the question of this round waits for. */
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

  /** Sometimes, an operator backs up the user's streams, deletes them, or restores them. */
  async operate(): Promise<void> {
    const saved = this.#saved;
    await this.#choose([
      [12, "", () => {}],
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
    for (const { turns } of this.#chats) for (const turn of turns) turn.interrupt();
  }

  /** Lets all answers end, and compares all tabs with the model. */
  async check(): Promise<void> {
    const { provider, refunds } = this.#stage;
    this.steps.push("check");
    for (const chat of this.#chats.filter(({ turns }) => turns.length > 0)) {
      await this.#agree(chat, this.#pick(this.#tabs));
      this.#release(chat.turns.at(-1));
    }
    const titles = this.#chats.flatMap(({ turns }) => turns[0]?.question ?? []).sort();
    for (const tab of this.#tabs) {
      // The open chat comes first, because it shows what the tab has followed live.
      const open = this.#chatOf(tab);
      for (const chat of new Set([open, ...this.#chats])) await this.#agree(chat, tab);
      await this.#until(async () => {
        const { list } = await tab.read();
        // An answer can be counted after the user has left its chat.
        const shown = list.map((title) => title.replace(/\?\d+$/, "?")).sort();
        return shown.join() === titles.join() ? undefined : `the list is ${list}, not ${titles}`;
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
    for (const tab of this.#tabs) await tab.close();
  }

  /** Waits until all clicks have arrived. Slow answers keep running. */
  async #settle(): Promise<void> {
    for (const chat of this.#chats.filter(({ turns }) => turns.length > 0)) {
      const tab = this.#tabs.find((tab) => tab.chat === chat.id) ?? this.#pick(this.#tabs);
      const open = tab.chat;
      await this.#agree(chat, tab);
      await tab.goTo(open);
    }
  }

  async #backUp(): Promise<void> {
    await this.#settle();
    this.#saved = {
      backup: await this.#stage.operator.backUp(this.#user),
      ids: new Map(this.#chats.map((chat) => [chat, chat.id])),
      turns: new Map(this.#chats.map((chat) => [chat, chat.turns.map((turn) => turn.restored())])),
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
      chat.turns = saved?.turns.get(chat)?.map((turn) => turn.restored()) ?? [];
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
    const last = chat.turns.at(-1);
    const ask = async () => {
      if (last?.answer.endsWith(WAITING)) {
        last.observe(last.answer.replace(WAITING, "[output-denied]"));
      }
      const turn = this.#newTurn(chat, chat.turns.length);
      const isSlow = this.#plan(chat, turn);
      await tab.enter("Question", turn.question);
      if (!last) {
        assert.notEqual(await tab.noteChat(), chat.id, "a first question gets a new id");
        await this.#move(chat, tab.chat);
        // The page opens that chat first, and shows the question in its next frame.
        await this.#until(async () => {
          const { lines } = await tab.read();
          return lines[0] === turn.question ? undefined : "the first question isn't shown";
        });
      }
      if (last?.answer.endsWith(RUNNING)) {
        this.#awaited = last;
      } else if (isSlow && this.#random.chance(0.4)) {
        this.steps.push("stop at once");
        turn.stop();
        await tab.press("Stop");
      }
    };
    if (!last) return [[1, "ask", ask]];

    const at = this.#random.below(chat.turns.length);
    const isRunning = last.answer.endsWith(RUNNING);
    const hasEnding = last.answer.endsWith(")");
    const isWaiting = last.answer.endsWith(WAITING);
    const canRegenerate = at < chat.turns.length - 1 || !(isRunning || hasEnding);
    const respond = (isApproved: boolean) => {
      const result = (state: string) => last.answer.replace(WAITING, `[output-${state}]`);
      if (isApproved) this.#approved.push(this.#orders.get(last.question) ?? "");
      if (isApproved) this.#plan(chat, last, result("available"), [result("error")]);
      else this.#plan(chat, last, result("denied"));
      return this.#pressInAll(tab, chat, isApproved ? "Approve" : "Deny");
    };
    return [
      [3, "ask", ask],
      [1.5, "edit", async () => {
        const turn = this.#newTurn(chat, at);
        this.#plan(chat, turn);
        await tab.press("Edit", 2 * at);
        await tab.enter("Edited question", turn.question);
      }],
      [canRegenerate ? 2 : 0, "regenerate", () => {
        chat.turns = chat.turns.slice(0, at + 1);
        this.#plan(chat, chat.turns[at] ?? last);
        return this.#pressInAll(tab, chat, "Regenerate", 2 * at + 1);
      }],
      [hasEnding ? 4 : 0, "try again", () => {
        this.#plan(chat, last, last.answer.slice(0, last.answer.lastIndexOf("]") + 1));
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

  /** Does something right after the click. */
  async disturb(): Promise<void> {
    const tab = this.#tab ?? assert.fail("look() comes first");
    await setTimeout(this.#pick([0, 0, 10, 30, 100]));
    const idle = this.#tabs.find((other) =>
      this.#chats.every(({ senders }) => !senders.has(other))
    );
    await this.#choose([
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

  /** Puts a new question at this place, and removes all that follows. */
  #newTurn(chat: Chat, at: number): Turn {
    const turn = new Turn(`${this.#name()}?`);
    chat.turns = [...chat.turns.slice(0, at), turn];
    this.#questions.push(turn.question);
    return turn;
  }

  /** Decides what the model does next for the last turn. Returns whether it is only slow. */
  #plan(chat: Chat, turn: Turn, kept?: string, early?: readonly string[]): boolean {
    const plans: Plan[] = [];
    do {
      const kind = this.#pick(KINDS);
      const words = Array.from({ length: 1 + this.#random.below(3) }, () => this.#name());
      if (kind === "refund") this.#orders.set(turn.question, words[0] ?? "");
      plans.push({ kind, words });
    } while (plans.at(-1)?.kind === "localTime");
    turn.begin(plans, kept, early);

    const { turns } = chat;
    this.#stage.provider.expect(turn.question, plans, (questions, answers) => {
      const wordsOf = (text: string): string[] => text.match(/\bw\w+/g) ?? [];
      const given = wordsOf(answers);
      const isRight = questions.join() === turns.map(({ question }) => question).join() &&
        turns.slice(0, -1).every(({ answers }) =>
          answers.some((answer) => wordsOf(answer).every((word) => given.includes(word)))
        ) &&
        given.every((word) => turns.some(({ answers }) => wordsOf(answers.join()).includes(word)));
      return isRight ? undefined : `the model got ${questions} with ${answers}`;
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
        const problem = shown.notice || await this.#problemWith(chat, lines);
        if (!problem) continue;
        const allowed = chat.turns.map(({ question, answers }) =>
          `${question} ${answers.join(" | ")}`
        );
        return `${problem}\nchat ${chat.id} shows:\n${lines.join("\n")}\nallowed:\n${
          allowed.join("\n")
        }`;
      }
    });
    chat.turns.forEach((turn, at) => turn.observe(lines[2 * at + 1] ?? ""));
    chat.senders.clear();
    for (const [at, tab] of tabs.entries()) if (tab !== last) await tab.goTo(before[at] ?? "");
  }

  async #problemWith({ id, turns }: Chat, lines: readonly string[]): Promise<string | undefined> {
    const { provider, refunds } = this.#stage;
    if (lines.length !== 2 * turns.length) return "the number of messages is wrong";
    for (const [at, { question, answers }] of turns.entries()) {
      const answer = lines[2 * at + 1] ?? "";
      if (lines[2 * at] !== question || !answers.includes(answer)) return "a message is wrong";
      if (answer.endsWith(RUNNING) !== provider.isHeld(question)) return "the model is out of step";
    }
    if (lines.at(-1)?.endsWith(RUNNING) || !this.#ursula) return;
    // A page shows its own Stop at once, with the words that it has so far.
    const { messages, isRunning } = await readChat(this.#ursula, `users/${this.#user}/chats/${id}`);
    const parts = messages.flatMap(({ parts }) => parts);
    const stored = join(...parts.map((part) => part.type === "text" ? part.text.trim() : ""));
    const shown = join(...lines.join(" ").split(" ").filter((word) => word.startsWith("w")));
    if (isRunning || stored !== shown) return `the server has ${stored}`;
    const isPaid = parts.every((part) =>
      part.type !== "tool-refund" || part.state !== "output-available" ||
      refunds.includes(Object(part.input).order)
    );
    return isPaid ? undefined : "a refund is shown, but wasn't made";
  }

  async #until(findProblem: () => Promise<string | undefined>): Promise<void> {
    const deadline = performance.now() + WAIT_MS_MAX;
    for (let pauseMs = 10;; pauseMs = Math.min(pauseMs * 1.5, 150)) {
      this.#assertNoErrors();
      const problem = await findProblem();
      if (problem === undefined) return;
      assert.ok(performance.now() < deadline, problem);
      await setTimeout(pauseMs);
    }
  }

  async #openTab(chat = "a"): Promise<void> {
    const device = this.#pick(this.#devices);
    await device.setOffline(false);
    this.#tabs.push(await Tab.open(device, this.#stage.url, chat, this.#errors));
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
