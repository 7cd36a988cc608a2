import type { COMPACTING_FOLD } from "../stream/mod.ts";

/** The folds that the server has, each with the content type of its states. See `builtin/`. */
export const BUILTIN_FOLDS = {
  "json-merge-patch": "application/json",
  "latest-by-key": "application/json",
  "state-protocol": "application/json",
  "totals-by-key": "application/json",
  "yjs": "application/octet-stream",
} as const;

/** Name of a fold that the server has. */
export type BuiltinFold = keyof typeof BUILTIN_FOLDS | typeof COMPACTING_FOLD;

/** What the worker can run without a module. `yjs/trim` is `yjs` for a fold with `trims`. */
export type BuiltinReducer = BuiltinFold | "yjs/trim";

/** Whether a fold is one of those for Yjs documents. */
export function isYjs(fold: unknown): boolean {
  return fold === "yjs" || fold === "yjs/trim";
}

/** A module that has been checked. Store both: a later release may check new modules more strictly. */
export interface FoldModule {
  /** SHA-256 of the module as it was uploaded, in hex. */
  readonly digest: string;
  /** The module as it runs, with limits of its own. */
  readonly bytes: Uint8Array;
}

/** A new module, and what the server needs to know about it. */
export interface CheckedModule {
  readonly module: FoldModule;
  /** Content type of its states. */
  readonly contentType: string;
}

/** How to get from a state and a message to the next state. */
export type Fold = BuiltinReducer | FoldModule;

/** Messages to fold. */
export interface FoldRequest {
  readonly fold: Fold;
  /** The state before the first message; empty at the beginning of a stream. */
  readonly state: Uint8Array;
  readonly messages: readonly Uint8Array[];
  /** The stream whose turns this takes. */
  readonly key?: string;
  /** Whether to return the messages that are folded so far. Asked after each turn. */
  readonly isTimeUp?: () => boolean;
  /** Whether nobody needs the result any more. This also ends a turn that has begun. */
  readonly isAbandoned?: () => boolean;
}

/** What came of a {@linkcode FoldRequest}. */
export interface FoldResult {
  /** The state after the first `folded` messages. */
  readonly state: Uint8Array;
  /** How many messages are in the state, skipped ones included. */
  readonly folded: number;
  /** How many of them a built-in fold has skipped, because it has no use for them. */
  readonly skipped: number;
  /** Why message number `folded`, counted from 0, is not. */
  readonly failure?: FoldFailure;
}

/** Why a message can't be folded. */
export interface FoldFailure {
  readonly reason: FoldFailureReason;
  /** More about it, in one line. */
  readonly detail: string;
  /** With `out_of_memory`: the memory that the shard had for folds. */
  readonly memoryMib?: number;
}

/**
 * - `trapped`: the module has stopped with an error, such as `unreachable`
 * - `timeout`: a message took longer than a second
 * - `invalid_result`: the module returned something outside of its memory
 * - `too_large`: the state has more than 16 MiB
 * - `invalid_state`: the state isn't one of this fold
 * - `out_of_memory`: it needs more memory than the node has for folds
 * - `crashed`: the worker ended or didn't respond
 */
export type FoldFailureReason =
  | "trapped"
  | "timeout"
  | "invalid_result"
  | "too_large"
  | "invalid_state"
  | "out_of_memory"
  | "crashed";
