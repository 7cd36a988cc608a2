/**
 * The messages between a {@linkcode StoreThread} and the thread that runs its stores.
 *
 * Each call has an id, and ends with a `result` or an `error`. Uploads and listings are streamed, with
 * one part or batch in flight: the receiver asks for each with `next`. The result of an upload is the
 * store's `warning`.
 *
 * @module
 */

import type { ColdBackend } from "../open.ts";
import { ColdError, type ColdErrorKind } from "../store.ts";

/** A method of a store with its arguments. `open` creates the store. */
export type Operation =
  | { readonly method: "open"; readonly backend: ColdBackend }
  | { readonly method: "put"; readonly key: string; readonly size: number }
  | {
    readonly method: "get";
    readonly key: string;
    readonly start: number;
    readonly length: number;
  }
  | { readonly method: "stat" | "delete"; readonly key: string }
  | { readonly method: "list" | "listSizes" | "listShallow"; readonly prefix: string }
  | { readonly method: "folders" };

/** A message to the store's thread. */
export type ToStore =
  | { readonly type: "call"; readonly id: number; readonly store: number; readonly call: Operation }
  /**
   * The next part of an upload; undefined at its end. It is a buffer, because Deno takes time for
   * each element of a typed array that is posted to a worker. The other direction is fast.
   */
  | { readonly type: "part"; readonly id: number; readonly bytes: ArrayBuffer | undefined }
  | { readonly type: "next" | "abort"; readonly id: number }
  | { readonly type: "close"; readonly store: number };

/** A message from the store's thread. */
export type FromStore =
  | { readonly type: "next"; readonly id: number }
  | { readonly type: "batch"; readonly id: number; readonly items: readonly unknown[] }
  | { readonly type: "result"; readonly id: number; readonly value: unknown }
  | { readonly type: "error"; readonly id: number; readonly error: EncodedError };

/** An error as plain data, because structured cloning drops its class and its fields. */
export interface EncodedError {
  readonly name: string;
  readonly message: string;
  readonly cold?: Pick<ColdError, "store" | "key" | "offset"> & { readonly kind: ColdErrorKind };
}

/** Converts an error to plain data that can be sent to another thread. Leaves out its `cause`. */
export function encodeError(reason: unknown): EncodedError {
  const { name, message } = reason instanceof Error ? reason : new Error(String(reason));
  if (!(reason instanceof ColdError)) return { name, message };
  const { kind, store, key, offset } = reason;
  return { name, message, cold: { kind, store, key, offset } };
}

/**
 * Rebuilds an error from plain data. Errors that {@linkcode ColdStore} documents get their
 * class.
 */
export function decodeError({ name, message, cold }: EncodedError): Error {
  if (name === "RangeError") return new RangeError(message);
  if (cold === undefined) return Object.assign(new Error(message), { name });
  const { kind, store, key, offset } = cold;
  return Object.assign(new ColdError(kind, store, key, "", { offset }), { message });
}
