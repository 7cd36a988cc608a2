/**
 * Folds as operators see them: those of the whole cluster, from any node.
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import { bucketOf, type FoldList, type FoldStatus, formatOffset } from "../../protocol/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import { compareUtf8, type FoldSettings } from "../../stream/mod.ts";
import { askAll } from "../routing/cluster.ts";
import { builtinOf } from "./folds.ts";

/** Default maximum number of folds in a list. */
const LISTED_MAX = 1_000;

type FoldedStream = ResultOf<"folds">["streams"][number];

/**
 * Lists the folds of buckets and streams. A stream that inherits its bucket's fold is only
 * listed if its status isn't `ok`.
 */
export async function listFolds(
  access: GroupAccess,
  limit = LISTED_MAX,
): Promise<FoldList | Unavailable> {
  const groups = await askAll(access, "folds", { limit: limit + 1 });
  if (!Array.isArray(groups)) return groups;
  const folds = groups.flatMap(({ buckets, streams }) => [
    ...buckets.map(({ bucket, settings }): FoldStatus => ({
      bucket,
      stream: null,
      of: "bucket",
      ...settingsOf(settings),
      state: null,
      lag_bytes: null,
      error: null,
    })),
    ...streams.map(statusOf),
  ]);
  folds.sort((one, other) =>
    rankOf(one) - rankOf(other) || compareUtf8(one.bucket, other.bucket) ||
    compareUtf8(one.stream ?? "", other.stream ?? "")
  );
  return { folds: folds.slice(0, limit), has_more: folds.length > limit };
}

function statusOf(stream: FoldedStream): FoldStatus {
  const { key, settings, isBucket, lag, isDue, isUnused, failure } = stream;
  const bucket = bucketOf(key);
  return {
    bucket,
    stream: key.slice(bucket.length + 1),
    of: isBucket ? "bucket" : "stream",
    ...settingsOf(settings),
    state: failure !== undefined ? "failed" : isUnused ? "unused" : isDue ? "behind" : "ok",
    lag_bytes: lag,
    error: failure === undefined ? null : {
      offset: formatOffset(failure.offset),
      reason: failure.reason,
      message: failure.detail,
    },
  };
}

function settingsOf(settings: FoldSettings) {
  const { fold, storeEvery, trims } = settings;
  const builtin = builtinOf(settings);
  return {
    ...builtin ?? { builtin: null },
    module: builtin === undefined ? fold : null,
    snapshot_every: storeEvery,
    trim: trims,
  };
}

function rankOf({ state }: FoldStatus): number {
  return state === "failed" ? 0 : state === "behind" ? 1 : state === "unused" ? 2 : 3;
}
