/**
 * Adds, cancels and delivers scheduled messages. Needs no clock: the leader decides which are due.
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
import type {
  Delivery,
  DueMessage,
  DueTimes,
  LATER_COMMANDS,
  MessageId,
  Sender,
} from "./commands.ts";
import { dueBatchOf } from "./due.ts";
import { packBody, unpackBody, type WaitingMessage } from "./message.ts";

/** Handlers of the commands for scheduled messages. */
export const LATER_HANDLERS: Handlers<typeof LATER_COMMANDS> = {
  deliver: applyDeliver,
  cancel_message: applyCancel,
};

/** Returns a refusal if an append can't be scheduled as requested, or else undefined. */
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

/** Stores the body of an accepted append as a scheduled message, and returns its id. */
export function schedule(
  state: GroupData,
  stream: Stream,
  body: Body,
  delivery: Delivery,
): MessageId {
  const { ms: atMs, messageKey, sender, isHeld } = delivery;
  // A message's id normally contains the current log index. But a copied stream has messages with
  // indexes from another log, so there, pick an index that can't collide with them.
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

/** Returns the scheduled message that an append would replace because it has the same key. */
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
  // Count the cancellation as a write, so that copying from the source again doesn't bring the
  // message back.
  if (state.commandVersion >= SINCE.drafts) markWritten(stream, state.stampMs);
  return { ok: "done" };
}

function applyDeliver(state: GroupData, command: CommandOf<"deliver">): Outcome {
  deliver(state, command.messages);
  return { ok: "done" };
}

/**
 * Delivers the due messages of a stream that is about to be closed. Returns false, and changes
 * nothing, if they are too many for one command.
 */
export function deliverBeforeClose(state: GroupData, stream: Stream, due: DueTimes): boolean {
  if (state.commandVersion < SINCE.deliveringCloses) return true;
  const { messages, hasMore } = dueBatchOf(state.waiting, stream, due);
  if (!hasMore && messages.length > 0) deliver(state, messages);
  return !hasMore;
}

function deliver(state: GroupData, ids: readonly DueMessage[]): void {
  const due: WaitingMessage[] = [];
  for (const id of ids) {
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
  state.waiting.delivered += due.length;
}

/** Removes a scheduled message, and restarts the stream's TTL, which such messages suspend. */
function take(state: GroupData, message: WaitingMessage): void {
  const { stream } = message;
  state.exportHook?.preserve(stream);
  state.waiting.remove(message);
  if (stream.rare?.ttlSeconds === undefined) return;
  stream.rare.touchedMs = state.stampMs;
  state.deadlines.restore(stream);
}
