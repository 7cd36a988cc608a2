/// <reference lib="dom" />
// Keeps questions in the browser until the server has them, so that they survive a reload.

import { hasCode, type Ursula } from "@ursula/client";
import { answerTo, type Question } from "./question.ts";

/** The last question of each chat, which the next one has to wait for. */
const sending = new Map<string, Promise<void>>();

/** Returns the questions that the server hasn't confirmed, oldest first. */
export function unsent(): { chat: string; question: Question }[] {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith("unsent/"));
  return keys.sort().map((key) => JSON.parse(localStorage[key]));
}

/** Waits until the question is stored, however long that takes. Throws if the server refuses it. */
export async function send(ursula: Ursula, chat: string, question: Question): Promise<void> {
  const key = `unsent/${question.id}`;
  localStorage.setItem(key, JSON.stringify({ chat, question }));
  const sent = Promise.allSettled([sending.get(chat)]).then(() => store(ursula, chat, question));
  sending.set(chat, sent);
  await sent.finally(() => localStorage.removeItem(key));
}

/** Stores a question once, even if another tab or the page before a reload has sent it, too. */
async function store(ursula: Ursula, chat: string, question: Question): Promise<void> {
  const stream = ursula.stream<Question>(chat);
  await stream.create();
  for (;;) {
    const { messages, offset } = await stream.last(1_000);
    if (messages.some(({ id }) => id === question.id)) return;
    try {
      await ursula.stream(answerTo(chat, question)).create();
      await stream.append(question, { ifMatch: offset });
      return;
    } catch (error) {
      // With these errors, somebody was faster, perhaps with the same question.
      if (!hasCode(error, "offset_mismatch", "stream_exists")) throw error;
    }
  }
}
