/**
 * The commands for folds, and their field types. `apply.ts` has the handlers.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import {
  bucket,
  bytes,
  flag,
  inline,
  key,
  type ObjectOf,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "../codec/fields.ts";
import { objectName } from "../cold/commands.ts";

/** How to fold a stream into a state, see `folds/folds.ts`. */
export type FoldSettings = ObjectOf<typeof foldSettings>;
export const foldSettings = {
  /** The name of a built-in fold, or the digest of a module. */
  fold: text,
  contentType: text,
  /** The content types that the fold accepts. */
  takes: oneOf("json", "bytes", "all"),
  /** The state is stored after this many bytes of new messages. */
  storeEvery: uint,
  /** Whether to publish the state as a StreamSnapshot, which trims the stream. */
  trims: flag,
  /**
   * Whether a fold by key also takes numbers as keys. Since command version 23. If a caller leaves
   * it out, a new binding has it, and an existing one matches either way.
   */
  numericKeys: optional(flag),
  /**
   * Whether `totals-by-key` also counts a string that is exactly a JSON number. Since command
   * version 24. Its default follows the same rule as that of `numericKeys`.
   */
  decimalStrings: optional(flag),
};

/** What a caller allows a change of a fold to do. Since command version 23. */
export type FoldConsent = ObjectOf<typeof foldConsent>;
const foldConsent = {
  /** Whether the fold takes the place of another one, and continues from its state if it can. */
  replaces: optional(flag),
  /** Whether to discard the state, even if it is the only copy of deleted messages. */
  discards: optional(flag),
};

/** The commands for folds. They are part of `COMMANDS`. */
export const FOLD_COMMANDS = {
  /**
   * Sets a stream's fold, or removes it if `settings` is absent. The body is the fold's uploaded
   * code (its module), if it has any.
   */
  fold: command(34, {
    key,
    incarnation: optional(text),
    settings: optional(record(foldSettings)),
    body: bytes,
    ...foldConsent,
  }),

  /** Sets or removes the fold for all streams of a bucket that don't have a fold of their own. */
  fold_bucket: command(35, {
    bucket,
    /** Version of the change. 0 in the home group, which assigns the version. */
    version: uint,
    settings: optional(record(foldSettings)),
    body: bytes,
    ...foldConsent,
    /** For the home group: no stream loses the only copy of messages, see `only_copies.ts`. */
    isHarmless: optional(flag),
    /** For the other groups: see `BucketFold` in `folds/folds.ts`. */
    discardedIn: optional(uint),
  }),

  /** Records in the home group that all groups have this version of the bucket's fold. */
  settle_fold: command(36, { bucket, version: uint }),

  /** Stores the state of a fold, unless a newer state is already stored. */
  store_state: command(37, {
    key,
    incarnation: text,
    fold: uint,
    /** Number of the StreamSnapshot that the fold started with, see `originOf()` in `folds/folds.ts`. */
    origin: uint,
    /** The state contains all messages before this position. */
    position: uint,
    object: inline(objectName),
    digest: text,
    /** The fold has skipped all messages, so it must not trim them. Since command version 23. */
    isUnused: optional(flag),
    /** If set, the bytes of a small object, whose name only has its length. Since version 24. */
    body: bytes,
  }),

  /** Records that a fold has failed, and why. */
  fail_fold: command(38, {
    key,
    incarnation: text,
    fold: uint,
    origin: uint,
    /** Start position of the message that the fold failed on. */
    position: uint,
    reason: text,
    /** More details, in one line. */
    detail: text,
    /** The fold's memory limit, if it ran out of memory. Since command version 19. */
    memoryMib: optional(uint),
  }),

  /** Removes the failure of a fold at this position, so that it is tried again. */
  retry_fold: command(49, { key, incarnation: text, fold: uint, origin: uint, position: uint }),
};
