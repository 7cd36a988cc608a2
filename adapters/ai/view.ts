/**
 * What a page shows: the log, the running answer, and the effect of its own changes on their way.
 *
 * @module
 */

import type { UrsulaError } from "@ursula/client";
import type { ChatStatus, UIMessage } from "ai";
import { effectOf, waitsForAnswer } from "./changes.ts";
import { hasContent, STOPPED } from "./chunks.ts";
import { apply, type Conversation, type Ending } from "./log.ts";
import type { Entry } from "./outbox.ts";
import { settle } from "./tools.ts";

/** A chat as a page shows it. */
export interface ChatView<M extends UIMessage = UIMessage> {
  /** An answer appears with its first content, or when it has ended. */
  readonly messages: M[];
  /** As in `useChat()`, but the same in all pages. */
  readonly status: ChatStatus;
  /** Why the last answer has failed, a change was refused, or the chat can't be read. */
  readonly error: Error | undefined;
  /** The answers that were stopped, have failed or were interrupted, by the ids of their messages. */
  readonly endings: ReadonlyMap<string, Ending>;
  /** Whether the stored messages are still on their way. */
  readonly isLoading: boolean;
  /** Whether something can't be sent or loaded at the moment. It is tried again by itself. */
  readonly isReconnecting: boolean;
  /** Why the chat can't be read at the moment, such as an outage or a limit (`status` 429). */
  readonly waiting?: UrsulaError | undefined;
}

/** A conversation as it will be if the backend stores all changes of this page. */
export interface Prediction {
  readonly chat: Conversation;
  /** The ids of the attempts that are running or waiting for their turn, in this order. */
  readonly active: readonly string[];
}

/**
 * Applies the changes of a page to the log.
 *
 * @param answer the message of the running attempt so far
 */
export function predict(
  stored: Conversation,
  answer: UIMessage | undefined,
  entries: readonly Entry[],
): Prediction {
  let chat = answer ? { ...stored, messages: [...stored.messages.slice(0, -1), answer] } : stored;
  let active = stored.isRunning && stored.attempt ? [stored.attempt.id] : [];
  for (const { change, error } of entries) {
    const { id } = change;
    if (error) {
      // As in `useChat()`, a question that was refused stays, so that it can be sent again.
      if (change.type !== "question") continue;
      chat = { ...chat, messages: [...chat.messages, change.message] };
    } else if (change.type === "stop") {
      active = active.filter((other) => other !== change.seen);
      const last = chat.messages.at(-1);
      if (!chat.isRunning || chat.attempt?.id !== change.seen || last?.role !== "assistant") {
        continue;
      }
      chat = apply(chat, { type: "end", message: settle(last), ending: STOPPED });
    } else {
      const effect = effectOf(chat, change);
      if (!effect) continue;
      const attempt = effect.asks ? { id, key: "", beatMs: 0 } : undefined;
      chat = apply(chat, { type: "change", id, ...effect, attempt });
      if (attempt) active = waitsForAnswer(change) ? [...active, id] : [id];
    }
  }
  return { chat, active };
}

/** Returns the messages without the answers that haven't begun. */
export function shownMessages({ messages, endings }: Conversation): UIMessage[] {
  return messages.filter((message) =>
    message.role !== "assistant" || hasContent(message) || endings.has(message.id)
  );
}
