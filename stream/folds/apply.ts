/**
 * Applies the commands that add folds to streams and buckets, or store states.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf, FoldSettings, StoreState } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Handlers } from "../handlers.ts";
import type { Outcome } from "../outcomes.ts";
import {
  earliestOf,
  factsOf,
  pendingOf,
  rareOf,
  refuse,
  Stream,
  type StreamFold,
} from "../stream.ts";
import { countLosses } from "../subscriptions/losses.ts";
import { copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";
import type { Bucket } from "../write/buckets.ts";
import { adoptObject, promote, publishSnapshot } from "../write/snapshot_commands.ts";
import type { FOLD_COMMANDS } from "./commands.ts";
import { foldedTo, originOf, supports } from "./folds.ts";
import { changeFold, inheritStates } from "./spare_states.ts";

/** Handlers of the commands for folds. */
export const FOLD_HANDLERS: Handlers<typeof FOLD_COMMANDS> = {
  fold: applyFold,
  fold_bucket: applyFoldBucket,
  settle_fold: applySettleFold,
  store_state: applyStoreState,
  fail_fold: applyFailFold,
  retry_fold: applyRetryFold,
};

function isSame(one: FoldSettings, other: FoldSettings): boolean {
  return one.fold === other.fold && one.storeEvery === other.storeEvery &&
    one.trims === other.trims;
}

function ownSettings({ fold, contentType, takes, storeEvery, trims }: FoldSettings): FoldSettings {
  return { fold: copyText(fold), contentType: copyText(contentType), takes, storeEvery, trims };
}

/** Adds a fold to a stream, or removes it. */
function applyFold(state: GroupData, command: CommandOf<"fold">): Outcome {
  const { settings } = command;
  const { folds } = state;
  const stream = state.streamFor(command.key, command.incarnation);
  if (!(stream instanceof Stream)) return stream;
  const old = stream.rare?.fold;
  if (settings === undefined) {
    if (old === undefined) return refuse("fold_not_found", stream);
  } else {
    if (old !== undefined) {
      if (!isSame(old.settings, settings)) return refuse("fold_exists", stream);
      return { ok: "folding", created: false, version: old.version, settled: true };
    }
    if (!supports(settings, stream)) return refuse("content_type_mismatch", stream);
    if (!folds.use(settings, command.body)) return refuse("fold_limit", stream);
  }
  state.exportHook?.preserve(stream);
  const before = folds.of(stream)?.settings;
  const version = 2 * state.index;
  rareOf(stream).fold = settings && { version, settings: ownSettings(settings) };
  if (settings === undefined) folds.own.delete(stream);
  else folds.own.add(stream);
  if (settings !== undefined) folds.countOwn(stream, settings, 1);
  if (old !== undefined) folds.countOwn(stream, old.settings, -1);
  folds.release(old?.settings);
  changeFold(state, stream, before);
  return { ok: "folding", created: settings !== undefined, version, settled: true };
}

/** Adds a fold to a bucket, or removes it. */
function applyFoldBucket(state: GroupData, command: CommandOf<"fold_bucket">): Outcome {
  const { settings } = command;
  const { folds, buckets } = state;
  const bucket = buckets.get(command.bucket);
  const old = folds.buckets.get(command.bucket);
  const isHome = command.version === 0;
  if (isHome) {
    if (bucket?.phase !== "open") return { refused: "bucket_not_found" };
    const had = old?.settings;
    if (had === undefined && settings === undefined) return { refused: "fold_not_found" };
    if (old !== undefined && had !== undefined && settings !== undefined) {
      if (!isSame(had, settings)) return { refused: "fold_exists" };
      return { ok: "folding", created: false, version: old.version, settled: old.isSettled };
    }
  } else if (command.version <= (old?.version ?? 0) || isOutdated(bucket, command.version)) {
    return { ok: "folding", created: false, version: old?.version ?? 0, settled: true };
  }
  if (settings !== undefined && !folds.use(settings, command.body, !isHome)) {
    return { refused: "fold_limit" };
  }
  folds.release(old?.settings);
  const version = isHome ? state.index : command.version;
  folds.buckets.set(copyText(command.bucket), {
    version,
    settings: settings && ownSettings(settings),
    isSettled: !isHome,
  });
  const isOther = old?.settings === undefined || settings === undefined ||
    !isSame(old.settings, settings);
  if (isOther) state.restartFolds(bucket, old?.settings);
  if (state.commandVersion < SINCE.bucketFoldTombstones) tidy(state);
  return { ok: "folding", created: settings !== undefined, version, settled: !isHome };
}

/**
 * Whether the bucket was created after a change to its fold. If it was only opened again because it
 * couldn't be deleted, its version is odd (see `stream/write/buckets.ts`).
 */
function isOutdated(bucket: Bucket | undefined, version: number): boolean {
  return bucket?.phase === "open" && bucket.version % 2 === 0 && 2 * version < bucket.version;
}

/**
 * Removes the folds of buckets that were deleted long ago. From command version 6 on, they are removed
 * together with the bucket's tombstone.
 */
function tidy({ folds, buckets }: GroupData): void {
  for (const [id, { settings, isSettled }] of folds.buckets) {
    if (!isSettled || buckets.versionOf(id) > 0) continue;
    folds.release(settings);
    folds.buckets.delete(id);
  }
}

/** Records in the home group that all groups have this version of a bucket's fold. */
function applySettleFold(
  { folds }: GroupData,
  { bucket, version }: CommandOf<"settle_fold">,
): Outcome {
  const fold = folds.buckets.get(bucket);
  if (fold?.version === version) fold.isSettled = true;
  return { ok: "done" };
}

/** Removes the fold of an earlier bucket with the same name. Called when a bucket is created. */
export function forgetBucketFold(state: GroupData, id: string): void {
  const fold = state.folds.buckets.get(id);
  if (fold !== undefined && isOutdated(state.buckets.get(id), fold.version)) {
    state.removeBucketFold(id);
  }
}

/** Stores the state of a fold, unless a newer state is already stored. */
function applyStoreState(state: GroupData, command: StoreState): Outcome {
  const { object, digest, position } = command;
  const { folds, cold: { objects } } = state;
  const found = findFold(state, command);
  if ("outcome" in found) return found.outcome;
  const { stream, fold: { settings } } = found;
  const from = foldedTo(stream);
  if (position > stream.tail || position <= from) {
    return { ok: "published", facts: factsOf(stream), repeated: true };
  }
  // This state lacks a snapshot that has been pending since before the fold was bound.
  const passed = pendingOf(stream).findLast(({ offset }) => offset <= position);
  if (settings.trims && promote(state, stream, passed)) return refuse("fold_not_found", stream);
  if (!adoptObject(state, object)) return { ok: "condemned" };
  state.exportHook?.preserve(stream);
  if (settings.trims) {
    const { contentType } = settings;
    // Publishing the state deletes the messages before `position`. Count those that workers haven't
    // processed as lost. There only are any if a retention limit or the age of a dead letter has
    // forced the deletion.
    countLosses(state, stream, position);
    publishSnapshot(state, stream, { ...object, offset: position, contentType, digest });
    // The state is now a StreamSnapshot. The stream may still have a separately stored state, from
    // an earlier fold that didn't trim the stream. Drop that state.
    const { stored, failure } = stream.rare?.folded ?? {};
    if (stored !== undefined) {
      state.cold.dropStored(stream);
      rareOf(stream).folded = failure && { failure };
    }
  } else {
    const { number, term, length } = object;
    objects.refer(number, length, true);
    state.cold.dropStored(stream);
    const stored = { number, term, length, position, digest: copyText(digest) };
    rareOf(stream).folded = { stored };
  }
  folds.refresh(stream);
  folds.blockingRetention.delete(stream);
  if (state.retention.isUsed) state.retention.refresh(stream);
  return { ok: "published", facts: factsOf(stream), repeated: false };
}

/** Stores why a fold has failed. */
function applyFailFold(state: GroupData, command: CommandOf<"fail_fold">): Outcome {
  const { position, reason, detail, memoryMib } = command;
  const found = findFold(state, command);
  if ("outcome" in found) return found.outcome;
  const { stream } = found;
  const progress = stream.rare?.folded;
  if (progress?.failure !== undefined || position < earliestOf(stream)) return { ok: "done" };
  state.exportHook?.preserve(stream);
  const failure = { position, reason: copyText(reason), detail: copyText(detail), memoryMib };
  rareOf(stream).folded = { stored: progress?.stored, failure };
  state.folds.refresh(stream);
  return { ok: "done" };
}

/** Clears the failure of a fold, unless it has since failed at another position. */
function applyRetryFold(state: GroupData, command: CommandOf<"retry_fold">): Outcome {
  const found = findFold(state, command);
  if ("outcome" in found) return found.outcome;
  const { stream } = found;
  const { stored, failure } = stream.rare?.folded ?? {};
  if (failure?.position !== command.position) return { ok: "done" };
  state.exportHook?.preserve(stream);
  rareOf(stream).folded = stored && { stored };
  state.folds.refresh(stream);
  if (state.retention.isUsed) state.retention.refresh(stream);
  return { ok: "done" };
}

/** Returns the stream and fold of a command, or the outcome if one doesn't exist any more. */
function findFold(
  state: GroupData,
  { key, incarnation, fold: version, origin }: {
    readonly key: StreamKey;
    readonly incarnation: string;
    readonly fold: number;
    readonly origin: number;
  },
): { readonly stream: Stream; readonly fold: StreamFold } | { readonly outcome: Outcome } {
  const stream = state.streamFor(key, incarnation);
  if (!(stream instanceof Stream)) return { outcome: stream };
  const fold = state.folds.of(stream);
  if (fold?.version !== version || originOf(stream, fold) !== origin) {
    return { outcome: refuse("fold_not_found", stream) };
  }
  return { stream, fold };
}

/** Lets a new fork start with its source's fold state, if both have the same fold. */
export function inheritProgress(state: GroupData, stream: Stream, source: Stream): void {
  const stored = source.rare?.folded?.stored;
  const fold = state.folds.of(stream)?.settings, other = state.folds.of(source)?.settings;
  const isAlike = fold?.fold === other?.fold && fold?.trims === other?.trims;
  if (stored !== undefined && stored.position <= stream.tail && isAlike) {
    state.cold.objects.refer(stored.number, stored.length, true);
    rareOf(stream).folded = { stored };
  }
  inheritStates(state, stream, source);
}
