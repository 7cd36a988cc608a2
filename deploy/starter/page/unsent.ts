// A tab sends its own messages again, but they end with it. So each also has a draft until it arrives.

import { readChat } from "@ursula/adapters/ai";
import type { DurableChat } from "@ursula/adapters/ai-react";
import { generateId } from "ai";
import { useEffect, useLayoutEffect, useState } from "react";
import type { Message } from "../server/assistant.ts";
import { chatOf, type ListedChat } from "../shared.ts";
import type { Account } from "./account.ts";
import { getDraft, setDraft, useDraft, useDraftNames } from "./drafts.ts";
import { textOf } from "./parts.ts";

/** A message is usually stored within this time. */
const SENDING_MS = 1_000;

/** Returns the name of the draft for an unsent question or edit. */
export function unsentDraft(chatId: string, messageId: string): string {
  return `${chatId}/unsent/${messageId}`;
}

/** Later ids sort after earlier ones, and so do their drafts. */
export function newQuestionId(): string {
  return `${Date.now()}-${generateId()}`;
}

/** Keeps the drafts of this tab's unsent messages, and returns the ids of those of other tabs. */
export function useUnsent(chat: DurableChat<Message>): string[] {
  const hasFirst = useDraft(`${chat.id}/first`) !== undefined;
  const own = chat.messages.filter(({ id }) => chat.pending.has(id));
  // A later effect would bring back the drafts that `takeBack()` has just deleted.
  useLayoutEffect(() => {
    if (getDraft(`${chat.id}/cancelled`)) return;
    for (const message of own) {
      if (message.id === chat.id && hasFirst) continue;
      setDraft(unsentDraft(chat.id, message.id), textOf(message));
    }
  }, [hasFirst, JSON.stringify(own)]);

  const prefix = unsentDraft(chat.id, "");
  const names = useDraftNames();
  const ids = names.filter((name) => name.startsWith(prefix)).map((name) =>
    name.slice(prefix.length)
  );
  useEffect(() => {
    for (const message of chat.messages) {
      if (ids.includes(message.id) && !chat.pending.has(message.id)) forget(chat.id, message);
    }
  });

  const [overdue, setOverdue] = useState(ids);
  useEffect(() => {
    const timer = setTimeout(setOverdue, SENDING_MS, ids);
    return () => clearTimeout(timer);
  }, [ids.join()]);
  return ids.filter((id) => overdue.includes(id) && !chat.pending.has(id));
}

/**
 * Deletes the drafts of messages that have arrived in chats that aren't open. The backend updates the
 * list just before it stores a question, and after the answer.
 */
export function useArrivals({ user, ursula }: Account, listed: ListedChat[]): void {
  const names = useDraftNames();
  const ids = listed.map(({ id }) => id)
    .filter((id) => names.some((name) => name.startsWith(unsentDraft(id, ""))));
  useEffect(() => {
    async function check(id: string) {
      const { messages, queue = [] } = await readChat<Message>(ursula, chatOf(user, id));
      for (const message of messages) forget(id, message);
      for (const { message } of queue) forget(id, message as Message);
    }
    const timer = setTimeout(() => Promise.all(ids.map(check)).catch(console.error), SENDING_MS);
    return () => clearTimeout(timer);
  }, [listed, ids.join()]);
}

/** The draft stays if it is that of a later edit. */
function forget(chatId: string, message: Message): void {
  const draft = unsentDraft(chatId, message.id);
  if (getDraft(draft) === textOf(message)) setDraft(draft, undefined);
}
