/**
 * The commands for messages that wait. An `append` with the field `later` adds one.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import { flag, key, type ObjectOf, optional, record, rest, text, uint } from "../codec/fields.ts";

/** Identifies a message in its group: its time, and the index of the entry that has added it. */
export type MessageId = ObjectOf<typeof messageId>;
export const messageId = { atMs: uint, index: uint };

/** Copies keep the ids of their messages, so from command version 16 on, this has the stream's index. */
export type DueMessage = ObjectOf<typeof due>;
const due = { ...messageId, stream: optional(uint) };

/** Who wants to replace or cancel a message. */
export type Sender = ObjectOf<typeof sender>;
const sender = {
  /** The owner of the request's token; absent if the server checks none. */
  sender: optional(text),
  /** Whether the token may also do that to the messages of others. */
  mayDelete: flag,
};

/** When an append should appear in its stream. */
export type Delivery = ObjectOf<typeof delivery>;
export const delivery = {
  /** A date. With `isDelay`, a duration, which the leader turns into a date before it proposes. */
  ms: uint,
  isDelay: flag,
  /** Replaces the stream's message with the same key. */
  messageKey: optional(text),
  /** Whether it also waits for a `resume`. */
  isHeld: flag,
  ...sender,
};

/** The rows of `COMMANDS` for messages that wait. */
export const LATER_COMMANDS = {
  /** Appends those of the messages that still wait. The leader has compared their times. */
  deliver: command(50, {}, { messages: rest(record(due)) }),

  /** Removes the message of a stream that has this key or this id. */
  cancel_message: command(51, {
    key,
    incarnation: optional(text),
    messageKey: optional(text),
    id: optional(record(messageId)),
    ...sender,
  }),
};
