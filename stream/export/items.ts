/**
 * The state of a group as a list of items, for exports and hashes.
 *
 * An item is either a record, see `records.ts`, or a part of raw data. This file has the
 * tables; `stream_fields.ts` has the streams, which follow them.
 *
 * @module
 */

import { COMMAND_VERSION_FIRST } from "../codec/codec.ts";
import type { Objects } from "../cold/objects.ts";
import type { SmallObject } from "../cold/small_objects.ts";
import type { PinnedRange } from "../cold/state.ts";
import { foldItems } from "../folds/items.ts";
import type { GroupData } from "../group_data.ts";
import { subscriptionItems } from "../subscriptions/items.ts";
import type { CursorSavepoint } from "../subscriptions/savepoint.ts";
import { chunkItems, rawItems } from "./log_items.ts";
import { type Item, recordOf, recordsOf } from "./records.ts";

/**
 * Latest version of the export format. A group that was recovered from a backup needs it, to store
 * the gaps that the recovery leaves in its streams' offsets (see `gaps.ts`).
 */
export const EXPORT_VERSION = 4;

/** The format version that added the command version to the export's first record. */
export const EXPORT_VERSION_RULES = 3;

/** The format version that added cold objects. Only used by groups at command version 1. */
export const EXPORT_VERSION_COLD = 2;

/** The format version without cold objects. An export uses the lowest version that it can. */
export const EXPORT_VERSION_HOT = 1;

/** Start of every export. */
export const EXPORT_MAGIC = "ursula-group";

/**
 * Returns the export items for everything in a group except its streams. This data is small, so it
 * is collected in one step.
 */
export function tableItems(state: GroupData, savepoint?: CursorSavepoint): Item[] {
  const { buckets, paths, placement, intendedSize } = state;
  const objects = objectItems(state.cold.objects);
  const items: Item[] = [headOf(state, objects.length > 0), ...objects];
  for (
    const { id, phase, version, intent, groups, retention, policy, quotas } of buckets.records()
  ) {
    const { action, version: intentVersion = 0 } = intent ?? {};
    const fields = { id, phase, version, action, intentVersion, groups, retention, policy };
    items.push(recordOf("bucket", fields));
    if (quotas) {
      items.push(
        ...recordsOf("quotas", {}, Array.from(quotas, ([folder, bytes]) => ({ folder, bytes }))),
      );
    }
  }
  for (const [id, tombstone] of buckets.tombstones()) {
    items.push(recordOf("tombstone", { id, ...tombstone }));
  }
  for (const entry of paths.entries()) items.push(recordOf("path", entry));
  for (const errand of paths.pendingUnlinks()) items.push(recordOf("errand", errand));
  // No spread here: the number of items can exceed the limit on call arguments.
  for (const item of subscriptionItems(state, savepoint)) items.push(item);
  for (const item of foldItems(state.folds)) items.push(item);
  for (const [id, json] of state.transfers) items.push(recordOf("transfer", { id, json }));
  if (placement.version > 0) items.push(recordOf("placement", placement));
  if (intendedSize !== undefined) items.push(recordOf("intendedSize", intendedSize));
  items.push(...recordsOf("termStarts", {}, state.termStarts));
  return items;
}

function headOf(state: GroupData, isCold: boolean): Item {
  const { group, formation, index, stampMs, commandVersion, recoveries } = state;
  const version = recoveries.number > 0
    ? EXPORT_VERSION
    : commandVersion > COMMAND_VERSION_FIRST
    ? EXPORT_VERSION_RULES
    : isCold
    ? EXPORT_VERSION_COLD
    : EXPORT_VERSION_HOT;
  const head = { magic: EXPORT_MAGIC, version, group, formation, index, stampMs, commandVersion };
  return recordOf("head", { ...head, rows: recoveries.all });
}

function objectItems(objects: Objects): Item[] {
  const { watermark, condemned } = objects;
  const items: Item[] = [...recordsOf("condemned", { watermark }, condemned)];
  if (items.length === 0 && watermark > 1) {
    items.push(recordOf("condemned", { watermark, rows: [] }));
  }
  items.push(...recordsOf("objects", {}, objects.all()));
  for (const { number, staged, unreferencedMs } of objects.all()) {
    if (staged !== undefined) items.push(recordOf("staged", { number, staged, unreferencedMs }));
  }
  return items;
}

/**
 * Returns the items for the current small objects, in the order of their numbers, which an import
 * keeps. There can be millions, so only their fields are copied now.
 */
export function smallObjectItems({ small }: Objects): Iterable<Item> {
  const all = small.all().map(({ number, length, within, at, hot }) => {
    return { number, length, within, at, hot };
  });
  return itemsOfSmall(all.toArray());
}

function* itemsOfSmall(
  all: readonly Omit<SmallObject, "references">[],
): Generator<Item, void, void> {
  let from = 0;
  for (const [at, { number, length, hot }] of all.entries()) {
    if (hot === undefined) continue;
    yield* recordsOf("smallObjects", {}, all.slice(from, at));
    yield recordOf("hotObject", { number, length });
    yield* rawItems(hot);
    from = at + 1;
  }
  yield* recordsOf("smallObjects", {}, all.slice(from));
}

/**
 * Yields the export items for a range that was flushed but is still in memory, including its data.
 * Hashes of the group's state don't include these items.
 */
export function* pinnedItems({ number, at, log }: PinnedRange): Generator<Item, void, void> {
  yield recordOf("pinned", { number, at, start: log.start });
  yield* chunkItems(log, log.chunks);
}
