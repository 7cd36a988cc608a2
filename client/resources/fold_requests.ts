/**
 * Sets and describes folds. Programs only load this module when they do so, since few web pages need it.
 *
 * @module
 */

import { type Connection, ignoreError } from "../transport/connection.ts";
import { CONTENT_TYPE, JSON_TYPE, toJson } from "../encoding/content.ts";
import type { BuiltinFold, FoldInfo, FoldOptions } from "./fold.ts";
import type { RequestOptions } from "./stream.ts";

/** See `Fold.set()`. @param path path of the fold */
export function setFold(
  { put }: Connection,
  path: string,
  fold: BuiltinFold | Uint8Array,
  { snapshotEvery, trim, compact, signal }: FoldOptions = {},
): Promise<boolean> {
  const isModule = typeof fold !== "string";
  return put(path, {
    query: { snapshot_every: snapshotEvery, trim },
    headers: { [CONTENT_TYPE]: isModule ? "application/wasm" : JSON_TYPE },
    body: isModule ? new Uint8Array(fold) : toJson({ builtin: fold, compact }),
    signal,
  });
}

/** See `Fold.info()`. @param path path of the fold */
export async function foldInfo(
  { send }: Connection,
  path: string,
  options: RequestOptions | undefined,
): Promise<FoldInfo | undefined> {
  const response = await ignoreError(/^404/, send(path, options));
  const found = await response?.json();
  return found && {
    fold: found.builtin ?? found.module,
    offset: found.offset,
    lagBytes: found.lag_bytes,
    error: found.error?.message,
    ...found.compact && { compact: true },
  };
}
