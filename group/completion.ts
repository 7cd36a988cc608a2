import type { Group } from "./group.ts";
import type { MaybePromise, ReadRequest, ReadResult } from "./results.ts";

/**
 * Completes a result whose plan needs data from objects. Returns other results unchanged. Called
 * before any more entries are applied.
 */
export type Completion = (
  group: Group,
  request: ReadRequest,
  result: ReadResult,
) => MaybePromise<ReadResult>;

/** Returns every result unchanged. */
export const AS_IS: Completion = (_group, _request, result) => result;
