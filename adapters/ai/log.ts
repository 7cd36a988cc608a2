/**
 * A chat is a stream of changes to its messages. Only the backend appends to it, always with
 * `ifMatch`, so each event is valid for exactly the events before it.
 *
 * The words of an answer aren't in this log. They go to a stream of their own, and the log gets the
 * whole message when the answer has ended.
 *
 * @module
 */

import { hasCode, type Stream, type Ursula } from "@ursula/client";
import type { FinishReason, UIMessage } from "ai";
import { isGone } from "../errors.ts";

/** Why an answer is incomplete. */
export interface Ending {
  /** A user has `stopped` it, the model has `failed`, or it was `interrupted` on its way. */
  readonly reason: "stopped" | "failed" | "interrupted";
  /** A sentence for the user. */
  readonly text: string;
}

/** One call of the app's `answer()`, which writes or continues the last message. */
export interface Attempt {
  /** The id of the change that has asked for it. */
  readonly id: string;
  /** The end of the name of its stream. Random, because a request can arrive twice at once. */
  readonly key: string;
  /** Its writer appends something at least this often. */
  readonly beatMs: number;
}

/** Replaces the end of a conversation. */
export interface Splice {
  /** The id of the first message to remove. */
  readonly from?: string | undefined;
  /** What is appended then. */
  readonly messages: readonly UIMessage[];
}

/** The result of an attempt. */
export interface Ended {
  readonly message: UIMessage;
  readonly ending?: Ending | undefined;
  readonly finishReason?: FinishReason | undefined;
  /** The attempt's stream has data parts, and is kept for the `onData` of pages that are behind. */
  readonly hasData?: true | undefined;
}

/** A message of a chat's stream. */
export type ChatEvent =
  | Splice & { readonly type: "change"; readonly id: string; readonly attempt?: Attempt }
  | Ended & { readonly type: "end" };

/** What the events of a chat add up to. */
export interface Conversation<M extends UIMessage = UIMessage> {
  /** While an attempt runs, the last message is what it has started with. */
  readonly messages: readonly M[];
  /** The incomplete answers, by the ids of their messages. */
  readonly endings: ReadonlyMap<string, Ending>;
  /** The newest attempt. */
  readonly attempt: Attempt | undefined;
  /** Whether that attempt has no end yet. */
  readonly isRunning: boolean;
  /** The ids of all changes, to recognize a request that is repeated. */
  readonly changes: readonly string[];
}

/** A conversation, and the place in its stream. There is none if the stream doesn't exist. */
export interface StoredConversation<M extends UIMessage = UIMessage> extends Conversation<M> {
  /** The end of the stream. */
  readonly offset?: string | undefined;
  /** Changes if the chat is deleted and begun again. */
  readonly incarnation?: string | undefined;
}

/** A chat without events. */
export const EMPTY: Conversation = {
  messages: [],
  endings: new Map(),
  attempt: undefined,
  isRunning: false,
  changes: [],
};

/** Returns the conversation after an event. Skips events that a later release may add. */
export function apply(chat: Conversation, event: ChatEvent): Conversation {
  if (event?.type === "end") {
    const { message, ending } = event;
    const messages = [...chat.messages.slice(0, -1), message];
    const endings = ending ? new Map(chat.endings).set(message.id, ending) : chat.endings;
    return { ...chat, messages, endings, isRunning: false };
  }
  if (event?.type !== "change") return chat;
  const at = chat.messages.findIndex(({ id }) => id === event.from);
  const kept = at < 0 ? chat.messages : chat.messages.slice(0, at);
  const messages = [...kept, ...event.messages];
  // An attempt goes on with the last message.
  const ended = new Set((event.attempt ? messages.slice(0, -1) : messages).map(({ id }) => id));
  return {
    messages,
    endings: new Map([...chat.endings].filter(([id]) => ended.has(id))),
    attempt: event.attempt ?? chat.attempt,
    isRunning: event.attempt !== undefined,
    changes: [...chat.changes, event.id],
  };
}

/**
 * Reads a chat as it is now. A chat that doesn't exist has no messages.
 *
 * @param name of its stream
 */
export async function readChat<M extends UIMessage = UIMessage>(
  ursula: Ursula,
  name: string,
): Promise<StoredConversation<M>> {
  let chat: StoredConversation = EMPTY;
  try {
    for await (const batch of ursula.stream<ChatEvent>(name).open({ live: false }).batches()) {
      const { messages, offset, incarnation, skipped } = batch;
      // The events before a gap are deleted, too, and no later reader has them.
      if (skipped) chat = EMPTY;
      chat = { ...messages.reduce(apply, chat), offset, incarnation };
    }
  } catch (error) {
    if (!isGone(error)) throw error;
    chat = EMPTY;
  }
  return chat as StoredConversation<M>;
}

/** Appends an event at this offset. Returns false if the log has changed since it was read. */
export async function appendAt(
  log: Stream<ChatEvent>,
  offset: string | undefined,
  event: ChatEvent,
): Promise<boolean> {
  try {
    await log.append(event, { ifMatch: offset });
    return true;
  } catch (error) {
    if (hasCode(error, "offset_mismatch") || isGone(error)) return false;
    throw error;
  }
}
