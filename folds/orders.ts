import type { BuiltinReducer, CheckedModule, FoldResult } from "./types.ts";

/**
 * What the worker is asked to do. It gets the next order after its reply.
 *
 * Bytes are in buffers, because Deno needs 40 ms to send an array of 100 KiB to such a worker.
 */
export type Order =
  | {
    readonly type: "fold";
    /** Whether to give up if it takes long or fails. */
    readonly isQuick: boolean;
    /** The bytes of a module are left out if the worker has got them before. */
    readonly fold: BuiltinReducer | { readonly digest: string; readonly bytes?: ArrayBuffer };
    readonly state: ArrayBuffer;
    /** All messages, one after the other. */
    readonly messages: ArrayBuffer;
    /** Where each message ends, as numbers of 32 bits. */
    readonly ends: ArrayBuffer;
  }
  | { readonly type: "check"; readonly bytes: ArrayBuffer };

/** What the worker replies. */
export type WorkerReply =
  /** It has started. This comes once, before all replies. */
  | { readonly type: "ready" }
  /** Some of the messages have been folded, at least one unless there is a failure. */
  | { readonly type: "folded"; readonly result: FoldResult }
  /** It has given up a quick order. */
  | { readonly type: "given_up" }
  /** The worker no longer has the module. */
  | { readonly type: "forgotten" }
  | { readonly type: "checked"; readonly module: CheckedModule }
  | { readonly type: "refused"; readonly reason: string }
  /** The order can't be carried out now. */
  | { readonly type: "failed"; readonly reason: string };
