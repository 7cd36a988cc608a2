/**
 * Changes that the backend makes to a chat by itself, without asking the model.
 *
 * @module
 */

import type { Ursula } from "@ursula/client";
import { generateId, type UIMessage } from "ai";
import {
  addedMessage,
  appendStep,
  checkMessages,
  hasMessage,
  mustQueue,
  queueStep,
  spliceBetween,
} from "../changes.ts";
import { STOPPED } from "../chunks.ts";
import type { ChatEvent } from "../log.ts";
import { appendTo, readChat } from "./store.ts";
import type { Writers } from "./writers.ts";

/** See `ChatHandler.addMessage()`. Returns whether the chat has a queue. */
export async function addMessage(
  ursula: Ursula,
  stream: string,
  message: UIMessage,
): Promise<boolean> {
  checkMessages([message]);
  const log = ursula.stream<ChatEvent>(stream);
  const added = addedMessage(message);
  for (;;) {
    const chat = await readChat(ursula, stream);
    if (chat.changes.includes(added.id) || hasMessage(chat, message.id)) {
      return !!chat.queue?.length;
    }
    const { event } = mustQueue(chat) ? queueStep(added) : appendStep(added);
    if (chat.offset === undefined) await log.create();
    else if (await appendTo(log, chat, event)) return event.type === "queue";
  }
}

/** See `ChatHandler.setMessages()`. Returns whether it has changed a chat with a queue. */
export async function setMessages<M extends UIMessage>(
  ursula: Ursula,
  writers: Writers,
  stream: string,
  messages: readonly M[] | ((messages: M[]) => readonly M[]),
): Promise<boolean> {
  const log = ursula.stream<ChatEvent>(stream);
  for (;;) {
    const chat = await readChat<M>(ursula, stream);
    const wanted = typeof messages === "function"
      ? messages(structuredClone([...chat.messages]))
      : messages;
    const splice = spliceBetween(chat, wanted);
    if (!splice) return false;
    if (chat.offset === undefined) await log.create();
    else if (chat.isRunning && chat.attempt) await writers.end(stream, chat.attempt, STOPPED);
    else if (await appendTo(log, chat, { type: "change", id: generateId(), ...splice })) {
      return !!chat.queue?.length;
    }
  }
}
