/**
 * Applies the commands that add folds to streams and buckets, or store states.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import { adoptObject } from "../cold/new_objects.ts";
import type { CommandOf, FoldConsent, FoldSettings, StoreState } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Handlers } from "../handlers.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, factsOf, rareOf, refuse, Stream, type StreamFold } from "../stream.ts";
import { countLosses } from "../subscriptions/losses.ts";
import { copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";
import type { Bucket } from "../write/buckets.ts";
import { publishSnapshot } from "../write/snapshot_commands.ts";
import type { FOLD_COMMANDS } from "./commands.ts";
import {
  type BucketFold,
  foldedTo,
  KEYED_FOLDS,
  originOf,
  type PerType,
  supports,
  TOTALS_FOLD,
} from "./folds.ts";
import { losesOnlyCopy } from "./only_copies.ts";
import { changeFold, discardStates, inheritStates } from "./spare_states.ts";
import { DISCARDED, inherits, isModule, nameSnapshot, stateNameIn } from "./state_names.ts";

/** Handlers of the commands for folds. */
export const FOLD_HANDLERS: Handlers<typeof FOLD_COMMANDS> = {
  fold: applyFold,
  fold_bucket: applyFoldBucket,
  settle_fold: applySettleFold,
  store_state: applyStoreState,
  fail_fold: applyFailFold,
  retry_fold: applyRetryFold,
};

/** The settings that let a built-in fold use messages which its older bindings skip. */
type Extras = Pick<FoldSettings, "numericKeys" | "decimalStrings">;

function isSame(one: FoldSettings, other: FoldSettings): boolean {
  return one.storeEvery === other.storeEvery && hasSameStates(one, other);
}

function hasSameStates(one: FoldSettings | undefined, other: FoldSettings | undefined): boolean {
  return one?.fold === other?.fold && one?.trims === other?.trims &&
    one?.numericKeys === other?.numericKeys && one?.decimalStrings === other?.decimalStrings;
}

/**
 * Returns the settings that a command asks for, as they are stored.
 *
 * @param usual the values of those that the command leaves out
 */
function settingsFor(state: GroupData, asked: FoldSettings, usual: Extras): FoldSettings {
  const { fold, contentType, takes, storeEvery, trims } = asked;
  const stored = (name: keyof Extras, isSupported: boolean): true | undefined =>
    isSupported && state.commandVersion >= SINCE[name] && (asked[name] ?? usual[name]) || undefined;
  return {
    ...{ fold: copyText(fold), contentType: copyText(contentType), takes, storeEvery, trims },
    numericKeys: stored("numericKeys", KEYED_FOLDS.includes(fold)),
    decimalStrings: stored("decimalStrings", fold === TOTALS_FOLD),
  };
}

/** Returns the extras that a caller wants who doesn't mention them, if the fold `had` is bound. */
function usualExtras({ replaces }: FoldConsent, had: FoldSettings | undefined): Extras {
  return replaces || had === undefined ? { numericKeys: true, decimalStrings: true } : had;
}

function folding(
  created: boolean,
  { version, settings, isSettled: settled = true, discardedIn }:
    & Pick<BucketFold, "version" | "settings">
    & Partial<BucketFold>,
): Outcome {
  return {
    ...{ ok: "folding", created, version, settled },
    ...settings?.numericKeys && { numericKeys: true },
    ...settings?.decimalStrings && { decimalStrings: true },
    ...discardedIn !== undefined && { discardedIn },
  };
}

/** Adds a fold to a stream, replaces it, or removes it. */
function applyFold(state: GroupData, command: CommandOf<"fold">): Outcome {
  const { replaces = false, discards = false } = command;
  const { folds } = state;
  const stream = state.streamFor(command.key, command.incarnation);
  if (!(stream instanceof Stream)) return stream;
  const old = stream.rare?.fold;
  const settings = command.settings &&
    settingsFor(state, command.settings, usualExtras(command, old?.settings));
  if (settings === undefined) {
    if (old === undefined) return refuse("fold_not_found", stream);
  } else {
    if (old !== undefined && isSame(old.settings, settings)) return folding(false, old);
    if (old !== undefined && !replaces) return refuse("fold_exists", stream);
    if (!supports(settings, stream)) return refuse("content_type_mismatch", stream);
  }
  const next = settings ?? folds.buckets.get(stream.bucket.id)?.settings;
  const isGuarded = state.commandVersion >= SINCE.replacingFolds && !discards;
  if (isGuarded && losesOnlyCopy(state, stream, next, replaces)) {
    return refuse("fold_state_needed", stream);
  }
  if (settings && !folds.use(settings, command.body)) return refuse("fold_limit", stream);
  state.exportHook?.preserve(stream);
  const before = folds.of(stream)?.settings.fold;
  const version = 2 * state.index;
  rareOf(stream).fold = settings && { version, settings };
  if (settings === undefined) folds.own.delete(stream);
  else folds.own.add(stream);
  if (settings !== undefined) folds.countOwn(stream, settings, 1);
  if (old !== undefined) folds.countOwn(stream, old.settings, -1);
  folds.release(old?.settings);
  if (discards) discardStates(state, stream);
  else changeFold(state, stream, before, replaces);
  return folding(settings !== undefined, { version, settings });
}

/** Adds a fold to a bucket, replaces it, or removes it. */
function applyFoldBucket(state: GroupData, command: CommandOf<"fold_bucket">): Outcome {
  const { folds, buckets } = state;
  const old = folds.buckets.get(command.bucket);
  const isHome = command.version === 0;
  const settings = command.settings &&
    settingsFor(state, command.settings, isHome ? usualExtras(command, old?.settings) : {});
  if (isHome) {
    const outcome = declineAtHome(state, command, settings);
    if (outcome !== undefined) return outcome;
  } else if (
    command.version <= (old?.version ?? 0) ||
    isOutdated(buckets.get(command.bucket), command.version)
  ) {
    return { ok: "folding", created: false, version: old?.version ?? 0, settled: true };
  }
  if (settings !== undefined && !folds.use(settings, command.body, !isHome)) {
    return { refused: "fold_limit" };
  }
  folds.release(old?.settings);
  const version = isHome ? state.index : command.version;
  const decided = command.discards ? version : command.replaces ? 0 : undefined;
  const discardedIn = isHome ? decided : command.discardedIn;
  const fold = setBucketFold(state, command.bucket, {
    ...{ version, settings, discardedIn },
    isSettled: !isHome,
  });
  if (state.commandVersion < SINCE.bucketFoldTombstones) tidy(state);
  return folding(settings !== undefined, fold);
}

/** In the home group: returns the outcome of a command that leaves the bucket's fold as it is. */
function declineAtHome(
  state: GroupData,
  { bucket, replaces, discards, isHarmless }: CommandOf<"fold_bucket">,
  settings: FoldSettings | undefined,
): Outcome | undefined {
  if (state.buckets.get(bucket)?.phase !== "open") return { refused: "bucket_not_found" };
  const old = state.folds.buckets.get(bucket), had = old?.settings;
  if (had === undefined && settings === undefined) return { refused: "fold_not_found" };
  if (old === undefined) return undefined;
  if (had !== undefined && settings !== undefined) {
    if (isSame(had, settings)) return folding(false, old);
    if (!replaces) return { refused: "fold_exists" };
    if (inherits(settings.fold, had.fold, true)) return undefined;
  }
  // Other groups have streams, too, so the caller has to search them first.
  const mayLose = state.commandVersion >= SINCE.replacingFolds && !discards && !isHarmless;
  return mayLose ? { refused: "fold_state_needed" } : undefined;
}

/** Stores a change of a bucket's fold in this group, and passes on or discards the states. */
function setBucketFold(state: GroupData, id: string, change: BucketFold): BucketFold {
  const { folds, buckets, cold } = state, { settings } = change;
  const old = folds.buckets.get(id), had = old?.settings;
  const isDiscarding = (change.discardedIn ?? 0) > (old?.discardedIn ?? 0);
  // A group that has never had a fold of the bucket has none of its states.
  const discarded = old && isDiscarding ? had ?? settings : undefined;
  const raise = (limits: PerType | undefined, now: number): PerType | undefined =>
    discarded === undefined ? limits : {
      json: discarded.takes === "bytes" ? limits?.json ?? 0 : now,
      bytes: discarded.takes === "json" ? limits?.bytes ?? 0 : now,
    };
  const hasSmallObjects = state.commandVersion >= SINCE.smallObjects;
  const keepsName = state.commandVersion >= SINCE.replacingFolds && !isDiscarding &&
    isModule(had?.fold ?? "") && isModule(settings?.fold ?? "");
  const fold: BucketFold = {
    ...change,
    discardedIn: isDiscarding ? change.discardedIn : old?.discardedIn ?? change.discardedIn,
    discardedBelow: raise(old?.discardedBelow, cold.nextNumber),
    discardedBefore: hasSmallObjects ? raise(old?.discardedBefore, state.index) : undefined,
    stateName: keepsName ? stateNameIn(old) : undefined,
  };
  folds.buckets.set(copyText(id), fold);
  const isOther = had === undefined || settings === undefined || !isSame(had, settings);
  if (isOther || discarded) state.restartFolds(buckets.get(id), old, discarded);
  return fold;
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
  const { digest, position, isUnused } = command;
  const { folds, cold: { objects } } = state;
  const found = findFold(state, command);
  if ("outcome" in found) return found.outcome;
  const { stream, fold: { settings } } = found;
  const from = foldedTo(stream);
  if (position > stream.tail || position <= from) {
    return { ok: "published", facts: factsOf(stream), repeated: true };
  }
  const object = adoptObject(state, command.object, command.body);
  if (object === undefined) return { ok: "condemned" };
  state.exportHook?.preserve(stream);
  if (stream.rare?.spare?.fold === DISCARDED) state.cold.setSpare(stream, undefined);
  if (settings.trims && !isUnused) {
    const { contentType } = settings;
    // Publishing the state deletes the messages before `position`. Count those that workers haven't
    // processed as lost. There only are any if a retention limit or the age of a dead letter has
    // forced the deletion.
    countLosses(state, stream, position);
    publishSnapshot(state, stream, { ...object, offset: position, contentType, digest });
    if (state.commandVersion >= SINCE.replacingFolds && !isModule(settings.fold)) {
      nameSnapshot(stream, settings.fold);
    }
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
    const stored = { number, term, length, position, digest: copyText(digest), isUnused };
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
  if (stored !== undefined && stored.position <= stream.tail && hasSameStates(fold, other)) {
    state.cold.objects.refer(stored.number, stored.length, true);
    rareOf(stream).folded = { stored };
  }
  inheritStates(state, stream, source);
}
