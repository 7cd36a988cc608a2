/**
 * The commands for streams that are copied from a backup or another server. Their messages are appends
 * with {@linkcode COPY_INPUT} as their input, and with the field `isQuiet`.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import { inline, key, optional, record, text, uint } from "../codec/fields.ts";
import { objectName } from "../cold/commands.ts";

/** The input whose position says how far a copy is. No stream can have this key. */
export const COPY_INPUT = "__ursula/copy";

/** The rows of `COMMANDS` for copies. */
export const COPY_COMMANDS = {
  /** Lets an empty stream begin at a later position, as if its first messages had been deleted. */
  begin_copy: command(52, {
    key,
    incarnation: optional(text),
    position: uint,
    /** The first position for {@linkcode COPY_INPUT}. */
    progress: text,
    /** What stands for those messages: a StreamSnapshot, unless it has `state`. */
    base: optional(record({
      object: inline(objectName),
      digest: text,
      contentType: text,
      /** The fold that has stored it, and the position before which it has all messages. */
      state: optional(record({ fold: text, position: uint })),
    })),
  }),
};
