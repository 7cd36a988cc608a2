/**
 * Gives a copy the fold of its source, and with it the same state.
 *
 * A fold that replaces another one continues from the last stored state, and each side stores its
 * states at other positions. So once messages are deleted, only a new copy has the source's state.
 *
 * @module
 */

import {
  type CapturedStream,
  CONTENT_TYPE,
  type CopiedSettings,
  type FoldJson,
  STREAM_DISCARD_STATE,
  STREAM_REPLACE,
} from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { hasOwnSchedule } from "./progress.ts";
import type { Call } from "../remote.ts";

type Send = (path: string, call: Call) => Promise<unknown>;

/** Whether two folds compute and store the same. */
export function isSameFold(one: FoldJson | undefined, other: FoldJson | undefined): boolean {
  return !one?.numeric_keys === !other?.numeric_keys &&
    !one?.decimal_strings === !other?.decimal_strings &&
    (["builtin", "compact", "module", "snapshot_every", "trim"] as const)
      .every((name) => one?.[name] === other?.[name]);
}

/**
 * Replaces or deletes a fold in the target. Only discards the old fold's state if the change needs
 * that, as it did in the source.
 */
export async function changeFold(
  send: Send,
  path: string,
  fold: FoldJson | undefined,
  module: Uint8Array | undefined,
): Promise<void> {
  const query = fold ? `?snapshot_every=${fold.snapshot_every}&trim=${fold.trim}` : "";
  const call = fold ? bindingOf(fold, module) : { method: "DELETE" };
  try {
    await send(path + query, call);
  } catch (error) {
    const { cause = error } = error as Error;
    const code = cause instanceof CallError ? cause.code : undefined;
    if (code !== "fold_state_needed") throw error;
    const headers = { ...call.headers, [STREAM_DISCARD_STATE]: "true" };
    await send(path + query, { ...call, headers });
  }
}

function bindingOf(fold: FoldJson, module: Uint8Array | undefined): Call {
  // A source that doesn't name these settings lacks them, but the target would switch them on.
  const { builtin, compact } = fold;
  const { numeric_keys = builtin?.endsWith("-by-key") ? false : undefined } = fold;
  const { decimal_strings = builtin === "totals-by-key" ? false : undefined } = fold;
  return {
    method: "PUT",
    headers: {
      [CONTENT_TYPE]: module ? "application/wasm" : "application/json",
      [STREAM_REPLACE]: "true",
    },
    body: module ??
      JSON.stringify({ builtin, compact, numeric_keys, decimal_strings }),
  };
}

/**
 * Whether a stream of the target can be copied anew without losing anything: forks, scheduled
 * messages of its own, or messages that it keeps for longer than its source.
 */
export function canCopyAnew(
  present: CapturedStream,
  source: CopiedSettings & { readonly first_position: number },
): boolean {
  const keepsMore = present.first_position < source.first_position &&
    (["max_age", "max_bytes"] as const)
      .some((name) => (present[name] ?? Infinity) > (source[name] ?? Infinity));
  return !present.is_fork && !present.has_forks && !hasOwnSchedule(present) && !keepsMore;
}
