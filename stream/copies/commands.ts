/**
 * The commands for streams that are copied from a backup or another server. `ursulactl` of older
 * releases sends appends with {@linkcode COPY_INPUT} and `isQuiet` instead of `copy_step`.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import {
  flag,
  inline,
  key,
  messages,
  optional,
  record,
  rest,
  text,
  uint,
} from "../codec/fields.ts";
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
  /** Extends a copy or its draft, and can publish the draft. For the body, see `manifest.ts`. */
  copy_step: command(55, {
    key,
    contentType: text,
    body: messages,
    /** Whether the manifest's `extends` counts, which older rules ignore. */
    isExtension: optional(flag),
  }),
  /** Releases these subscriptions, and the jobs and scheduled messages of copies with a prefix. */
  resume_copies: command(56, { prefix: text }, { subscriptions: rest(key) }),
  /** In group 0: stores what `ursulactl` remembers of a restore or a copy, or removes it. */
  record_transfer: command(57, { id: text, json: optional(text) }),
};
