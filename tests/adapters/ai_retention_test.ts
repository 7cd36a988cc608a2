/** Retention can cut the log of a chat anywhere. */

import assert from "node:assert/strict";
import type { UIMessage } from "ai";
import * as fc from "fast-check";
import {
  addedMessage,
  appendStep,
  dueIn,
  type Intent,
  mustQueue,
  queueStep,
  spliceBetween,
  type Step,
  stepsOf,
} from "../../adapters/ai/changes.ts";
import { endingInChat } from "../../adapters/ai/backend/endings.ts";
import { apply, type ChatEvent, type Conversation, EMPTY } from "../../adapters/ai/log.ts";
import { promptOf } from "../../adapters/ai/prompt.ts";
import { readChat, withBacklog } from "../../adapters/ai/backend/store.ts";
import { eventually } from "../http/expect.ts";
import { App, clientOf, messageOf, textOf } from "./ai_app.ts";

const ACTIONS = [
  "ask",
  "edit",
  "regenerate",
  "retry",
  "answer",
  "fail",
  "dequeue",
  "remove",
  "remind",
  "orphan",
] as const;

function message(role: UIMessage["role"], id: string, text: string): UIMessage {
  return { id, role, parts: text ? [{ type: "text", text }] : [] };
}

/** Returns what a backend appends for an action. @param pick chooses a message */
function eventsFor(
  chat: Conversation,
  action: typeof ACTIONS[number],
  pick: number,
  id: string,
): ChatEvent[] {
  const { messages, attempt, isRunning, queue = [] } = chat;
  const all = [...messages, ...queue.map(({ message }) => message)];
  const messageId = all[pick % all.length]?.id ?? "", seen = attempt?.id ?? "";
  const begin = ({ event, asks }: Step): ChatEvent => ({
    ...event,
    ...asks && { attempt: { id, key: id, beatMs: 1 } },
  });
  const change = (intent: Intent) => stepsOf(chat, { ...intent, id }).map(begin);
  switch (action) {
    case "ask":
      return change({ type: "question", message: message("user", `q${id}`, id), follows: null });
    case "edit":
      return change({ type: "edit", message: message("user", messageId, id), seen });
    case "regenerate":
      return change({ type: "regenerate", messageId, seen });
    case "retry":
      return change({ type: "retry", seen });
    case "answer":
    case "fail": {
      const answer = message("assistant", messages.at(-1)?.id ?? "", action === "fail" ? "" : id);
      const failure = {
        reason: "failed",
        text: "",
        isRejected: pick % 2 === 0 || undefined,
      } as const;
      // Some ends are those of 0.6.0.
      const isOlder = pick % 5 === 0;
      const ending = action === "answer"
        ? undefined
        : isOlder
        ? failure
        : endingInChat(chat, answer, failure);
      const rejected = isOlder && pick % 3 === 0 ? [...chat.endings.keys()] : undefined;
      return isRunning ? [{ type: "end", message: answer, ending, attempt, rejected }] : [];
    }
    case "remind": {
      const added = addedMessage(message("assistant", id, id));
      return [(mustQueue(chat) ? queueStep : appendStep)(added).event];
    }
    case "orphan":
      return [{ type: "orphan", sender: "Lee", isOrphaned: pick % 2 === 0 }];
    case "dequeue": {
      const due = dueIn(chat);
      return due ? [begin(appendStep(due))] : [];
    }
    case "remove": {
      const splice = spliceBetween(chat, messages.filter(({ id }) => id !== messageId));
      return splice && !isRunning ? [{ type: "change", id, ...splice }] : [];
    }
  }
}

function assertEndsWith<T>(whole: readonly T[], end: readonly T[]): void {
  assert.deepEqual(end, whole.slice(Math.max(0, whole.length - end.length)));
}

Deno.test("after any cut, the rest of a log is the end of the same conversation", async () => {
  const actions = fc.array(fc.tuple(fc.constantFrom(...ACTIONS), fc.nat()), {
    maxLength: 60,
    size: "max",
  });
  await fc.assert(
    fc.property(actions, (actions) => {
      const log: ChatEvent[] = [];
      for (const [at, [action, pick]] of actions.entries()) {
        for (const event of eventsFor(log.reduce(apply, EMPTY), action, pick, `${at}`)) {
          log.push(withBacklog(log.reduce(apply, EMPTY), event));
        }
      }
      const whole = log.reduce(apply, EMPTY);
      for (const cut of log.keys()) {
        const rest = log.slice(cut).reduce(apply, EMPTY);
        assertEndsWith(whole.messages, rest.messages);
        assertEndsWith(promptOf(whole), promptOf(rest));
        for (const { id } of rest.messages) {
          assert.deepEqual(rest.endings.get(id), whole.endings.get(id));
        }
        const kept = whole.queue?.filter(({ id }) => !rest.lost?.some((one) => one.id === id)) ??
          [];
        assert.deepEqual(new Set(rest.queue), new Set(kept));
        assert.equal(kept.length + (rest.lost?.length ?? 0), whole.queue?.length ?? 0);
        assert.equal(rest.isRunning, whole.isRunning);
      }
    }),
    { numRuns: 500 },
  );
});

/** Has retention delete all but the newest event. */
async function cut({ ursula, stream }: App): Promise<void> {
  const log = ursula.stream(stream);
  await log.retain({ maxBytes: 1 });
  await eventually(async () => (await log.last(2)).messages.length === 1, "events are deleted");
  await log.retain({ maxBytes: 0 });
}

Deno.test("a running answer outlasts its question, and a deleted queued one is reported", async () => {
  await using app = new App();
  const errors: Error[] = [];
  const page = await app.open({ onError: (error) => void errors.push(error) });
  for (const text of "ABC") page.sendMessage(messageOf("user", text));
  await eventually(() => page.view.pending.size === 0, "all are stored");
  await cut(app);
  (await app.call(1)).say("a").end();
  (await app.call(2)).say("c").end();
  await eventually(() => page.view.status === "error", "the page shows an error");
  assert.equal(textOf(page), "A | a | C | c | B | error");
  assert.match(errors.join(), /^Error: Queued messages were deleted[^:]*$/);
  await app.shows("a | C | c | error");

  page.retry();
  (await app.call(3)).say("b").end();
  await app.shows("a | C | c | B | b | ready");
  await eventually(() => textOf(page) === "A | a | C | c | B | b | ready", "the error is gone");
  assert.equal(app.calls.length, 3);
});

Deno.test("a queued question that the end of an answer pushes out is reported", async () => {
  await using app = new App();
  const page = await app.open();
  for (const text of "AB") page.sendMessage(messageOf("user", text));
  await eventually(() => page.view.pending.size === 0, "both are stored");
  // The queue waits for the approval.
  (await app.call(1)).use("pay").end("tool-calls");
  await eventually(async () => !(await readChat(app.ursula, app.stream)).isRunning, "it has ended");
  await cut(app);
  await app.shows("tool-pay:approval-requested | error");

  // This page hasn't shown the error, so its question doesn't clear it.
  page.sendMessage(messageOf("user", "C"));
  (await app.call(2)).say("c").end();
  await app.shows("tool-pay:output-denied | C | c | error");
  await eventually(
    () => textOf(page).endsWith("C | c | B | error"),
    "the page has the lost question",
  );
  page.clearError();
  assert.equal(textOf(page), "A | tool-pay:output-denied | C | c | ready");
});

Deno.test("a user who was away learns of their deleted question, although others have gone on", async () => {
  await using app = new App();
  const [kim, lee] = [
    await app.open({ ursula: clientOf("Kim") }),
    await app.open({ ursula: clientOf("Lee") }),
  ];
  for (const [page, text] of [[kim, "A"], [lee, "B"], [kim, "C"]] as const) {
    page.sendMessage(messageOf("user", text));
    await eventually(() => page.view.pending.size === 0, "it is stored");
  }
  app.leave(lee);
  await cut(app);
  (await app.call(1)).say("a").end();
  (await app.call(2)).say("c").end();
  await eventually(() => kim.view.status === "error", "an open page shows the error");
  const sent = kim.sendMessage(messageOf("user", "D"));
  (await app.call(3)).say("d").end();
  await sent;
  for (const page of [kim, await app.open({ ursula: clientOf("Kim") })]) {
    assert.equal(page.view.status, "ready");
  }

  const reopened = await app.open({ ursula: clientOf("Lee") });
  await eventually(() => reopened.view.status === "error", "another page of the user shows it");
  using leave = new DisposableStack();
  leave.defer(lee.subscribe(() => {}));
  await eventually(
    () => textOf(lee) === "a | C | c | D | d | B | error",
    "the page keeps the question",
  );
});

Deno.test("a question that is deleted again after its retry is reported again", async () => {
  await using app = new App();
  const page = await app.open(), worker = app.start();
  for (const text of "AB") page.sendMessage(messageOf("user", text));
  for (const round of "12") {
    if (round === "2") page.retry();
    await eventually(
      () => page.view.queued.has("B") && page.view.pending.size === 0,
      "it is queued",
    );
    await worker.addMessage(app.stream, messageOf("assistant", `${round}a`));
    await cut(app);
    await worker.addMessage(app.stream, messageOf("assistant", `${round}b`));
    await eventually(() => page.view.pending.has("B") && !!page.view.error, "the page reports it");
  }
});

Deno.test("a lost question with a hashed body stays its user's in an event of 0.11.0", () => {
  const waiting = [{ id: "B", sender: "B:user-lee" }];
  const { lost } = apply(EMPTY, { type: "change", id: "A", messages: [], waiting });
  assert.deepEqual(lost, [{ id: "B", sender: "user-lee" }]);
});
