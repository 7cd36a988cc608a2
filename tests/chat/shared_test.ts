/** Random clicks in a shared chat, with a scripted model. */

import assert from "node:assert/strict";
import { APICallError, type UIMessageChunk } from "ai";
import type { Question } from "../../adapters/ai.ts";
import { apply, type ChatEvent, EMPTY } from "../../adapters/ai/log.ts";
import { messagesInView } from "../../adapters/ai/page/view.ts";
import { TEA } from "../adapters/ai_app.ts";
import { SharedChat, testSeeds } from "./shared_chat.ts";

/** What `answer()` does. A number is the provider's status. */
const PLANS = ["answers", "slow", "slow", "slow", "throws", "fails", 400, 529] as const;

/** Something that a user has asked for. Its index travels in the `body`. */
interface Click {
  readonly user: string;
  readonly plan: typeof PLANS[number];
  /** For each call of `answer()`: the user in its headers, and the ids of its questions. */
  readonly calls: { readonly user: string | null; readonly questions: string[] }[];
}

class ScriptedChat extends SharedChat {
  protected readonly pausesMs = [0, 0, 20, 20, 100, 100, 100, 700, 700, 4_000];
  readonly #clicks: Click[] = [];

  protected override click(user: string): { body: { click: number } } {
    const plan = this.pick(PLANS) ?? "answers";
    return { body: { click: this.#clicks.push({ user, plan, calls: [] }) - 1 } };
  }

  protected answer({ messages, request, body }: Question): AsyncIterable<UIMessageChunk> {
    const { plan, calls } = this.#clicks[Number(body["click"])] ?? assert.fail("an unknown body");
    const questions = messages.filter(({ role }) => role === "user").map(({ id }) => id);
    calls.push({ user: request.headers.get("user"), questions });
    if (plan === "throws") throw new Error("the database has timed out");
    if (typeof plan === "number") {
      throw new APICallError({ message: "no", url: "", requestBodyValues: {}, statusCode: plan });
    }
    const { released } = this;
    return (async function* () {
      if (plan === "slow") await released;
      yield* plan === "fails" ? [{ type: "error", errorText: "No" } as const] : TEA;
    })();
  }

  /** Replays the log, and compares each attempt with its call of `answer()`. */
  protected async check(): Promise<void> {
    const log = this.app.ursula.stream<ChatEvent>(this.app.stream);
    const rejected = new Set<string>(), attempted = new Set<Click>();
    let chat = EMPTY, click: Click | undefined, asked = "", isResent = false;
    for await (const event of log.open({ live: false })) {
      assert.doesNotMatch(JSON.stringify(event), /"click"/);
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
        click = this.#clicks[this.sent.get(event.id) ?? -1] ??
          assert.fail("no page has asked for this attempt");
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
}

testSeeds(
  "shared chats ask once, as the sender, with what the page shows",
  10,
  (seed) => new ScriptedChat(seed),
);
