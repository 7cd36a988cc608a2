import { CONTENT_TYPE, JSON_TYPE, toJson } from "../encoding/content.ts";
import { ignoreErrors } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions, ServerRequest } from "../transport/request.ts";

/** The built-in folds of the server. */
export type BuiltinFold =
  | "json-merge-patch"
  | "latest-by-key"
  | "state-protocol"
  | "totals-by-key"
  | "yjs";

/** Options of `Fold.delete()`. */
export interface FoldDeleteOptions extends RequestOptions {
  /** Discard the state, even if it is all that remains of deleted messages. @default false */
  readonly discardState?: boolean | undefined;
}

/** Options of a fold. */
export interface FoldOptions extends FoldDeleteOptions {
  /**
   * Replace a different fold. The same built-in, or a module after a module, keeps the state.
   *
   * @default false
   */
  readonly replace?: boolean | undefined;
  /** Store the state after this many bytes of messages. @default 1 MiB */
  readonly snapshotEvery?: number | undefined;
  /** Publish the state as a snapshot, which deletes the messages before it. @default false */
  readonly trim?: boolean | undefined;
  /**
   * Enables compaction for `state-protocol`: readers who start at the beginning get the current
   * rows.
   *
   * @default false
   */
  readonly compact?: boolean | undefined;
}

/** The current fold and its progress. */
export interface FoldInfo {
  /** The name of a built-in fold, or the digest of a module. */
  readonly fold: string;
  /** The offset after the last message in the state. Undefined for a bucket. */
  readonly offset: string | undefined;
  /** The size of the messages that haven't been folded yet. Undefined for a bucket. */
  readonly lagBytes: number | undefined;
  /**
   * Set if compaction is enabled, so that readers who start at the beginning get the current rows.
   */
  readonly compact?: true;
  /** Why the next message can't be folded. */
  readonly error: string | undefined;
}

/** A fold is a server-side reducer that maintains a materialized view of a stream's messages. */
export interface Fold {
  /**
   * Enables a fold.
   *
   * @param fold a built-in fold or a WebAssembly module
   * @returns false if this fold already exists
   * @throws {UrsulaError} `fold_exists` if a different fold is already set, or `fold_state_needed`
   *   if the change needs `discardState`
   */
  set(fold: BuiltinFold | Uint8Array, options?: FoldOptions): Promise<boolean>;
  /** Returns the current fold, or undefined without one. */
  info(options?: RequestOptions): Promise<FoldInfo | undefined>;
  /**
   * Removes the fold. Messages and snapshots stay. Returns false if there was no fold.
   *
   * @throws {UrsulaError} `fold_state_needed` if that needs `discardState`
   */
  delete(options?: FoldDeleteOptions): Promise<boolean>;
}

/** A fold as the server describes it. */
interface FoldJson {
  readonly builtin?: string;
  readonly module?: string;
  readonly offset?: string;
  readonly lag_bytes?: number;
  readonly compact?: boolean;
  readonly error?: { readonly message: string } | null;
}

/** @param path returns the fold's path, or throws if it has none, so that each method rejects */
export function foldOf(connection: Connection, path: () => string): Fold {
  return {
    async set(fold, { snapshotEvery, trim, compact, replace, discardState, signal } = {}) {
      const isModule = typeof fold !== "string";
      return await connection.put(path(), {
        query: { snapshot_every: snapshotEvery, trim },
        headers: {
          [CONTENT_TYPE]: isModule ? "application/wasm" : JSON_TYPE,
          "stream-replace": replace || undefined,
          ...discarding(discardState),
        },
        body: isModule ? new Uint8Array(fold) : toJson({ builtin: fold, compact }),
        signal,
      });
    },
    async info({ signal } = {}) {
      const found = await ignoreErrors([404], connection.json<FoldJson>(path(), { signal }));
      return found && {
        fold: found.builtin ?? found.module ?? "",
        offset: found.offset,
        lagBytes: found.lag_bytes,
        error: found.error?.message,
        ...found.compact && { compact: true },
      };
    },
    delete: async (options) =>
      await connection.remove(path(), options, discarding(options?.discardState)),
  };
}

function discarding(discardState: boolean | undefined): ServerRequest["headers"] {
  return { "stream-discard-state": discardState || undefined };
}
