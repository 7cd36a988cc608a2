import type { COMPACTING_FOLD } from "../stream/mod.ts";

/** The built-in folds, each with the content type of its states. See `builtin/`. */
export const BUILTIN_FOLDS = {
  "json-merge-patch": "application/json",
  "latest-by-key": "application/json",
  "state-protocol": "application/json",
  "totals-by-key": "application/json",
  "yjs": "application/octet-stream",
} as const;

/** The name of a built-in fold. */
export type BuiltinFold = keyof typeof BUILTIN_FOLDS | typeof COMPACTING_FOLD;

/**
 * A reducer that needs no WebAssembly module. `yjs/trim` is the variant of `yjs` for a fold that
 * deletes (trims) the messages that its stored state contains. The variants with `/numeric` also
 * take numbers as keys, and those with `/decimal` also count numbers in strings.
 */
export type BuiltinReducer =
  | BuiltinFold
  | "yjs/trim"
  | "latest-by-key/numeric"
  | `totals-by-key${"" | "/numeric"}${"" | "/decimal"}`;

/** Whether `fold` names a built-in fold for Yjs documents. */
export function isYjs(fold: unknown): boolean {
  return fold === "yjs" || fold === "yjs/trim";
}

/**
 * A validated WebAssembly module. Store the rewritten bytes as well as the digest, because a later
 * release may validate more strictly, and reject the same upload.
 */
export interface FoldModule {
  /** SHA-256 of the module as it was uploaded, in hex. */
  readonly digest: string;
  /** The rewritten module, with the server's limits built in. */
  readonly bytes: Uint8Array;
}

/** A newly uploaded WebAssembly module that passed validation, and what the server found in it. */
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
  /** The stream that this request's time counts against, so that workers are shared fairly. */
  readonly key?: string;
  /** Called between batches of messages. If true, the request ends with a partial result. */
  readonly isTimeUp?: () => boolean;
  /** Whether the caller no longer needs the result. If so, even running work is aborted. */
  readonly isAbandoned?: () => boolean;
}

/** The result of a {@linkcode FoldRequest}. */
export interface FoldResult {
  /** The state after the first `folded` messages. */
  readonly state: Uint8Array;
  /** How many messages were processed to get `state`, including those that were skipped. */
  readonly folded: number;
  /** How many of the `folded` messages a built-in fold skipped as unusable. */
  readonly skipped: number;
  /** Why the message at index `folded` could not be folded. */
  readonly failure?: FoldFailure;
}

/** Why a message can't be folded. */
export interface FoldFailure {
  readonly reason: FoldFailureReason;
  /** A one-line explanation. */
  readonly detail: string;
  /** The memory that the shard had for folds. Only set if the reason is `out_of_memory`. */
  readonly memoryMib?: number;
}

/**
 * - `trapped`: the module has stopped with an error, such as `unreachable`
 * - `timeout`: a message took longer than a second; built-in folds get a second per 2 MiB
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
