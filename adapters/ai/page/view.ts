/**
 * What a page shows: the log, the running answer, and the effect of its own changes on their way.
 *
 * @module
 */

import type { UrsulaError } from "@ursula/client";
import type { ChatStatus, UIMessage } from "ai";
import { activeQueue, hasMessage, isQueuePaused, stepsOf } from "../changes.ts";
import { isVisible } from "../chunks.ts";
import { apply, type Conversation, type Ending } from "../log.ts";
import type { Entry } from "./outbox.ts";
import { omittedIn } from "../prompt.ts";
import { settle } from "../tools.ts";

const STOPPING: Ending = { reason: "stopped", text: "Stopping…", isPending: true };

/** The state of a chat that the frontend renders. */
export interface ChatView<M extends UIMessage = UIMessage> {
  /** The chat's messages. An answer appears with its first content, or when it has ended. */
  readonly messages: M[];
  /**
   * The ids of the messages that only this tab has, because they are in flight, were rejected,
   * or are left in `storage`.
   */
  readonly pending: ReadonlySet<string>;
  /** The questions and edits that `retry()` would send again, and `clearError()` would discard. */
  readonly rejected?: readonly M[] | undefined;
  /** The ids of the last messages, which wait for an answer or an approval before them. */
  readonly queued: ReadonlySet<string>;
  /**
   * The ids of the queued questions whose requests the backend has lost, for example in a deploy. They
   * wait until their sender brings their `body` again, or any tab passes their id to `regenerate()`.
   */
  readonly orphaned: ReadonlySet<string>;
  /**
   * The ids of the questions that the provider has rejected, and of the answers whose tool results it
   * has rejected. The model no longer gets those questions and results.
   */
  readonly omitted: ReadonlySet<string>;
  /** The status as in `useChat()`, but shared by all tabs. */
  readonly status: ChatStatus;
  /** Why the last answer has failed, a change was rejected or not sent, or the chat can't be read. */
  readonly error: Error | undefined;
  /** The answers that were stopped, have failed or were interrupted, by the ids of their messages. */
  readonly endings: ReadonlyMap<string, Ending>;
  /** The ids of the answers that hit the model's token limit. That alone isn't a failure. */
  readonly truncated?: ReadonlySet<string> | undefined;
  /** Whether the stored messages are still loading. */
  readonly isLoading: boolean;
  /**
   * Whether sending or loading is currently failing, or the backend hasn't responded for five
   * seconds. The session retries automatically.
   */
  readonly isReconnecting: boolean;
  /** Why the chat can't be read at the moment, such as an outage or a rate limit (`status` 429). */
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
  const stopped = new Set<string>();
  for (const { change, error } of entries) {
    if (error) continue;
    if (change.type !== "stop") {
      for (const { event, asks } of stepsOf(chat, change)) {
        chat = apply(chat, {
          ...event,
          ...asks && { attempt: { id: change.id, key: "", beatMs: 0 } },
        });
      }
      continue;
    }
    stopped.add(change.seen);
    const last = chat.messages.at(-1);
    if (last && chat.isRunning && chat.attempt?.id === change.seen) {
      chat = apply(chat, { type: "end", message: settle(last), ending: STOPPING });
    }
  }
  const running = chat.isRunning && chat.attempt ? [chat.attempt] : [];
  const waiting = isQueuePaused(chat) ? [] : activeQueue(chat).filter(({ asks }) => asks);
  const active = [...running, ...waiting].map(({ id }) => id).filter((id) => !stopped.has(id));
  return { chat, active };
}

/** Returns the messages of a prediction, with those that wait, and their marks. */
export function messagesInView<M extends UIMessage>(
  chat: Conversation,
  entries: readonly Entry[],
): Pick<ChatView<M>, "messages" | "pending" | "rejected" | "queued" | "orphaned" | "omitted"> {
  const queued = chat.queue?.map(({ message }) => message) ?? [];
  const messages = [...shownMessages(chat), ...queued];
  const pending = new Set<string>();
  for (const { change, error, isStored } of entries) {
    if (isStored || !(change.type === "question" || (change.type === "edit" && !error))) continue;
    pending.add(change.message.id);
    // As in `useChat()`, a question that was refused stays, so that it can be sent again.
    if (error && !hasMessage(chat, change.message.id)) messages.push(change.message);
  }
  return {
    // Stored messages aren't checked against the app's type.
    messages: messages as M[],
    pending,
    rejected: entries.flatMap(({ change, error }) =>
      error && "message" in change ? [change.message as M] : []
    ),
    queued: new Set(queued.map(({ id }) => id)),
    orphaned: new Set(chat.queue?.filter((one) => one.isOrphaned).map(({ message }) => message.id)),
    omitted: omittedIn(chat),
  };
}

/** Returns the messages without the answers that haven't begun, or only had transient data. */
export function shownMessages(
  { messages, endings, isRunning, changes }: Conversation,
): UIMessage[] {
  return messages.filter((message) => {
    if (message.role !== "assistant" || isVisible(message) || endings.has(message.id)) return true;
    if (isRunning && message === messages.at(-1)) return false;
    // As in the SDK, metadata or a chosen id make a message, too.
    return message.metadata !== undefined || !changes.includes(message.id);
  });
}
