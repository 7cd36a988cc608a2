/**
 * The commands for scheduled messages. An `append` with the field `later` schedules a message.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import { flag, key, type ObjectOf, optional, record, rest, text, uint } from "../codec/fields.ts";

/** Identifies a message in its group by its delivery time and the log index of its append. */
export type MessageId = ObjectOf<typeof messageId>;
export const messageId = { atMs: uint, index: uint };

/**
 * Identifies a message to deliver. A copied stream has the same message ids as its source, so since
 * command version 16, this also contains the stream's index.
 */
export type DueMessage = ObjectOf<typeof due>;
const due = { ...messageId, stream: optional(uint) };

/** Which messages are due at some moment, by their delivery times. The leader decides this. */
export type DueTimes = ObjectOf<typeof dueTimes>;
export const dueTimes = {
  /** All messages up to this time are due. */
  dateMs: uint,
  /**
   * While a jump of the clock is in doubt: the messages in this interval are due, too, unless they
   * were scheduled up to the log index `afterIndex`.
   */
  jump: optional(record({ afterMs: uint, toMs: uint, afterIndex: uint })),
};

/** The caller that replaces or cancels a message. */
export type Sender = ObjectOf<typeof sender>;
const sender = {
  /** The owner of the request's token; absent if the server doesn't check tokens. */
  sender: optional(text),
  /** Whether the caller may also replace or cancel the messages of other callers. */
  mayDelete: flag,
};

/** When an append should appear in its stream. */
export type Delivery = ObjectOf<typeof delivery>;
export const delivery = {
  /**
   * The delivery time in ms. If `isDelay` is set, it is a delay instead, which the leader converts
   * to a time before it proposes the command.
   */
  ms: uint,
  isDelay: flag,
  /** If set, the append replaces the stream's scheduled message with the same key. */
  messageKey: optional(text),
  /** Whether the message is held until a `resume`, even if it is due. */
  isHeld: flag,
  ...sender,
};

/** The commands for scheduled messages. They are part of `COMMANDS`. */
export const LATER_COMMANDS = {
  /**
   * Appends the listed messages, which the leader has found to be due. Skips those that are no
   * longer scheduled.
   */
  deliver: command(50, {}, { messages: rest(record(due)) }),

  /** Cancels one of a stream's scheduled messages, given by its message key or its id. */
  cancel_message: command(51, {
    key,
    incarnation: optional(text),
    messageKey: optional(text),
    id: optional(record(messageId)),
    ...sender,
  }),
};
