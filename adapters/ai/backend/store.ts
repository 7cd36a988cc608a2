/**
 * Reads a chat's log from its stream, and appends to it.
 *
 * @module
 */

import { hasCode, platform, type Stream, type Ursula } from "@ursula/client";
import type { UIMessage } from "ai";
import { isGone } from "../../errors.ts";
import { apply, applyAll, type ChatEvent, EMPTY, type StoredConversation } from "../log.ts";

/** Every event repeats the lost messages, and some users never return to see theirs. */
const LOST_MAX = 40;

/**
 * Reads the current state of a chat. A chat that doesn't exist has no messages.
 *
 * @param name the name of the chat's stream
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
      chat = { ...applyAll(chat, messages), offset, incarnation };
    }
  } catch (error) {
    if (!isGone(error)) throw error;
    chat = EMPTY;
  }
  return chat as StoredConversation<M>;
}

/** Appends an event to a chat. Returns false if its log has changed since it was read. */
export async function appendTo(
  log: Stream<ChatEvent>,
  chat: StoredConversation,
  event: ChatEvent,
): Promise<boolean> {
  // An append would refuse the whole answer for one NaN of a model or a tool.
  const stored: ChatEvent = JSON.parse(platform.toLenientJson(withBacklog(chat, event)));
  try {
    await log.append(stored, { ifMatch: chat.offset });
    return true;
  } catch (error) {
    // A restore during a retry has replaced the stream, which doesn't know the producer.
    if (hasCode(error, "producer_gap", "producer_epoch_start")) return false;
    if (hasCode(error, "offset_mismatch") || isGone(error)) return false;
    throw error;
  }
}

/** Adds what a reader needs if retention deletes all earlier events. */
export function withBacklog(chat: StoredConversation, event: ChatEvent): ChatEvent {
  const { messages, attempt, isRunning, queue = [], changes } = apply(chat, event);
  const waiting = queue.map(({ id, sender }) => ({ id, sender }));
  const lost = chat.lost?.filter(({ id }) => !changes.includes(id)).slice(-LOST_MAX) ?? [];
  const messageId = messages.at(-1)?.id;
  return {
    ...event,
    ...waiting.length > 0 && { waiting },
    ...lost.length > 0 && { lost },
    ...event.type !== "change" && isRunning && attempt && messageId &&
      { running: { attempt, messageId } },
  };
}
