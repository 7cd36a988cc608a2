/**
 * Adds, cancels and delivers messages that wait. No clock is needed: the leader says which are due.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Handlers } from "../handlers.ts";
import { newSlab } from "../hot/log.ts";
import { messageEnds } from "../hot/message_ends.ts";
import type { Outcome } from "../outcomes.ts";
import { markWritten, rareOf, refuse, Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import type { Body } from "../types.ts";
import type { Delivery, LATER_COMMANDS, MessageId, Sender } from "./commands.ts";
import { packBody, unpackBody, type WaitingMessage } from "./message.ts";

/** What the commands for messages that wait do. */
export const LATER_HANDLERS: Handlers<typeof LATER_COMMANDS> = {
  deliver: applyDeliver,
  cancel_message: applyCancel,
};

/** Returns why an append can't wait in this way; undefined if it can. */
export function refuseDelivery(
  state: GroupData,
  stream: Stream,
  delivery: Delivery,
): Outcome | undefined {
  if (delivery.ms >= (stream.rare?.expiresAtMs ?? Infinity)) {
    return refuse("stream_expires_first", stream);
  }
  const replaced = replacedBy(state, stream, delivery);
  return replaced === undefined || mayRemove(delivery, replaced) ? undefined : NOT_OWN;
}

/** Lets the body of an accepted append wait. */
export function schedule(
  state: GroupData,
  stream: Stream,
  body: Body,
  delivery: Delivery,
): MessageId {
  const { ms: atMs, messageKey, sender, isHeld } = delivery;
  // Copied messages have the indexes of another log.
  const index = stream.rare?.copy
    ? state.waiting.nextIndex(stream, atMs, state.index)
    : state.index;
  const replaced = replacedBy(state, stream, delivery);
  if (replaced !== undefined) state.waiting.remove(replaced);
  const { data, lengthsBytes } = packBody(body);
  const key = messageKey && copyText(messageKey);
  state.waiting.add(
    { stream, atMs, index, key, sender: sender && copyText(sender), data, lengthsBytes },
    isHeld,
  );
  return { atMs, index };
}

/** Returns the message whose key an append has. */
export function replacedBy(
  { waiting }: GroupData,
  stream: Stream,
  { messageKey }: Delivery,
): WaitingMessage | undefined {
  return messageKey === undefined ? undefined : waiting.withKey(stream, messageKey);
}

const NOT_OWN: Outcome = { refused: "forbidden" };

function mayRemove({ sender, mayDelete }: Sender, message: WaitingMessage): boolean {
  return mayDelete || sender === message.sender;
}

function applyCancel(state: GroupData, command: CommandOf<"cancel_message">): Outcome {
  const stream = state.streamFor(command.key, command.incarnation);
  if (!(stream instanceof Stream)) return stream;
  const { id, messageKey = "" } = command, { waiting } = state;
  const message = id ? waiting.withId(stream, id) : waiting.withKey(stream, messageKey);
  if (message === undefined) return { refused: "message_not_found" };
  if (!mayRemove(command, message)) return NOT_OWN;
  take(state, message);
  // A later copy must not bring the message back.
  if (state.commandVersion >= SINCE.drafts) markWritten(stream, state.stampMs);
  return { ok: "done" };
}

function applyDeliver(state: GroupData, command: CommandOf<"deliver">): Outcome {
  const due: WaitingMessage[] = [];
  for (const id of command.messages) {
    const message = state.waiting.get(id);
    if (message === undefined) continue;
    take(state, message);
    due.push(message);
  }
  const slab = newSlab(due.reduce((bytes, { data }) => bytes + data.length, 0));
  let at = 0;
  for (const message of due) {
    const { stream } = message, { tail } = stream;
    const { data, lengths } = unpackBody(message, slab, at);
    at = data.end;
    state.addBytes(stream, data, messageEnds(lengths));
    state.cursorSets.appended(stream, tail, state.index, state.stampMs);
    state.changed.add(stream.key);
    state.noteChange(stream);
    if (state.commandVersion >= SINCE.drafts) {
      rareOf(stream).beforeDeliveries ??= { ms: stream.lastWriteAtMs, tail };
      state.recount(stream);
    }
    stream.lastWriteAtMs = state.stampMs;
  }
  return { ok: "done" };
}

/** Removes a message. The TTL of its stream begins again, because it hasn't run meanwhile. */
function take(state: GroupData, message: WaitingMessage): void {
  const { stream } = message;
  state.exportHook?.preserve(stream);
  state.waiting.remove(message);
  if (stream.rare?.ttlSeconds === undefined) return;
  stream.rare.touchedMs = state.stampMs;
  state.deadlines.restore(stream);
}
