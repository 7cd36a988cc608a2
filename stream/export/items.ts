/**
 * The state of a group as a list of items, for exports and hashes.
 *
 * An item is either a record, see `records.ts`, or a part of raw data. After the record of a stream
 * come its producers, its inputs, its ranges in objects, and its own chunks. Chunks are either a
 * list of lengths, or the length and message ends of one batch, followed by the data. Inherited data
 * of a fork isn't repeated, since its source comes first.
 *
 * @module
 */

import { COMMAND_VERSION_FIRST } from "../codec/codec.ts";
import { ColdRanges } from "../cold/ranges.ts";
import type { PinnedRange } from "../cold/state.ts";
import { foldItems } from "../folds/items.ts";
import type { GroupData } from "../group_data.ts";
import type { StreamLog } from "../hot/log.ts";
import type { Objects } from "../cold/objects.ts";
import type { ProducerState } from "../write/producers.ts";
import {
  CHUNKS_PER_RECORD,
  type Item,
  RAW_BYTES_MAX,
  type RecordOf,
  recordOf,
  recordsOf,
} from "./records.ts";
import type { RareParts, Stream } from "../stream.ts";
import { subscriptionItems } from "../subscriptions/items.ts";

/** Latest version of the format. Required after a recovery, because of its gaps in streams. */
export const EXPORT_VERSION = 4;

/** Version with the command version in the head. */
export const EXPORT_VERSION_RULES = 3;

/** Version with objects. Only for groups with command version 1. */
export const EXPORT_VERSION_COLD = 2;

/** Version without objects. Exports use the lowest version that is sufficient. */
export const EXPORT_VERSION_HOT = 1;

/** Start of every export. */
export const EXPORT_MAGIC = "ursula-group";

/** Returns all tables except the streams. They are small and are read at once. */
export function tableItems(state: GroupData): Item[] {
  const { buckets, paths, placement } = state;
  const objects = objectItems(state.cold.objects);
  const items: Item[] = [headOf(state, objects.length > 0), ...objects];
  for (const { id, phase, version, intent, groups, retention } of buckets.records()) {
    const { action, version: intentVersion = 0 } = intent ?? {};
    const fields = { id, phase, version, action, intentVersion, groups, retention };
    items.push(recordOf("bucket", fields));
  }
  for (const [id, tombstone] of buckets.tombstones()) {
    items.push(recordOf("tombstone", { id, ...tombstone }));
  }
  for (const entry of paths.entries()) items.push(recordOf("path", entry));
  for (const errand of paths.errands()) items.push(recordOf("errand", errand));
  items.push(...subscriptionItems(state), ...foldItems(state.folds));
  if (placement.version > 0) items.push(recordOf("placement", placement));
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

/** Returns a pinned range with its data. This isn't part of hashes. */
export function* pinnedItems({ number, at, log }: PinnedRange): Generator<Item, void, void> {
  yield recordOf("pinned", { number, at, start: log.start });
  yield* chunkItems(log, log.chunks);
}

/**
 * The state of a stream, which later changes don't affect. A flush changes a copy of the log's
 * rows, and other changes only add to them. So a view and the number of chunks are enough to
 * preserve the log.
 */
export interface FrozenStream {
  readonly stream: Stream;
  readonly tail: number;
  readonly closed: boolean;
  readonly softDeleted: boolean;
  readonly lastWriteAtMs: number;
  readonly rare: Readonly<RareParts> | undefined;
  /** In the order that the command version of the group requires. */
  readonly producers: readonly ProducerState[] | undefined;
  readonly inputs: readonly (readonly [input: string, position: string])[] | undefined;
  readonly log: StreamLog | undefined;
  readonly chunks: number;
}

/** Copies the state of a stream that can change. */
export function freeze(stream: Stream, version: number): FrozenStream {
  const { tail, closed, softDeleted, lastWriteAtMs } = stream;
  const log = stream.log?.view();
  const chunks = log === undefined ? 0 : log.chunks;
  const rare = stream.rare && { ...stream.rare };
  const producers = rare?.producers?.inOrder(version);
  const inputs = rare?.inputs && [...rare.inputs];
  return { stream, tail, closed, softDeleted, lastWriteAtMs, rare, producers, inputs, log, chunks };
}

/** Returns a stream with its own data. */
export function* streamItems(frozen: FrozenStream): Generator<Item, void, void> {
  const { stream, producers, inputs, log, chunks } = frozen;
  yield recordOf("stream", {
    key: stream.key,
    index: stream.index,
    contentType: stream.type.text,
    closed: frozen.closed,
    softDeleted: frozen.softDeleted,
    tail: frozen.tail,
    createdAtMs: stream.createdAtMs,
    lastWriteAtMs: frozen.lastWriteAtMs,
    rare: frozen.rare && rareFields(frozen.rare),
    gaps: stream.gaps,
  });
  if (producers !== undefined) yield* recordsOf("producers", {}, producers);
  if (inputs !== undefined) {
    yield* recordsOf("inputs", {}, inputs.map(([input, position]) => ({ input, position })));
  }
  if (log === undefined) return;
  if (log.cold !== undefined || log.start !== log.inherited) yield* coldItems(log);
  yield* chunkItems(log, chunks);
}

/** Returns undefined if all fields have their defaults. The number of forks isn't exported. */
function rareFields(rare: Readonly<RareParts>): RecordOf<"stream">["rare"] {
  const { ttlSeconds, expiresAtMs, lastStreamSeq, earliest, closedBy, link, snapshot } = rare;
  const { fold, folded, retention, spare } = rare;
  const fork = rare.fork && { ...rare.fork, source: rare.fork.source.key };
  const isPlain = ttlSeconds === undefined && expiresAtMs === undefined &&
    lastStreamSeq === undefined && earliest === 0 && closedBy === undefined &&
    link === undefined && fork === undefined && snapshot === undefined &&
    fold === undefined && folded === undefined && retention === undefined && spare === undefined;
  if (isPlain) return undefined;
  return {
    ttlSeconds,
    expiresAtMs,
    touchedMs: rare.touchedMs,
    lastStreamSeq,
    earliest,
    closedBy,
    link,
    fork,
    snapshot,
    fold: fold && { version: fold.version, ...fold.settings },
    stored: folded?.stored,
    failure: folded?.failure,
    retention,
    spare,
  };
}

/** Returns the ranges. Each record starts with the position of the first chunk. */
function* coldItems(log: StreamLog): Generator<Item, void, void> {
  const { start, inherited } = log;
  const cold = log.cold ?? new ColdRanges();
  if (cold.count > 0) {
    const ranges = Array.from({ length: cold.count }, (_, i) => cold.range(i));
    const untimed = ranges.filter(({ lastMs }) => lastMs === 0);
    yield* recordsOf("cold", { start }, untimed);
    yield* recordsOf("timedCold", { start }, ranges.slice(untimed.length));
  } else if (start !== inherited) {
    yield recordOf("cold", { start, rows: [] });
  }
}

function* chunkItems(log: StreamLog, to: number): Generator<Item, void, void> {
  let i = 0;
  while (i < to) {
    const ends = log.endsOf(i);
    if (ends !== undefined) {
      const length = log.endOf(i) - log.startOf(i);
      yield recordOf("batch", { length, count: ends.length, timeMs: log.timeOf(i) });
      // Little-endian, like all machines that Deno supports.
      yield* rawItems(new Uint8Array(ends.buffer, ends.byteOffset, ends.byteLength));
      yield* rawItems(chunkBytes(log, i));
      i++;
      continue;
    }
    // Appends without a time come first.
    const isTimed = log.timeOf(i) > 0;
    const lengths: number[] = [];
    const rows: RecordOf<"timedChunks">["rows"][number][] = [];
    let last = i, timeMs = 0;
    for (; last < to && last - i < CHUNKS_PER_RECORD && log.endCount(last) === 0; last++) {
      const length = log.endOf(last) - log.startOf(last);
      const nextMs = log.timeOf(last);
      if (nextMs > 0 !== isTimed) break;
      if (isTimed) rows.push({ length, afterMs: nextMs - timeMs });
      else lengths.push(length);
      timeMs = nextMs;
    }
    yield isTimed ? recordOf("timedChunks", { rows }) : recordOf("chunks", { rows: lengths });
    for (; i < last; i++) {
      const bytes = chunkBytes(log, i);
      // Most are small, and nested generators are slow.
      if (bytes.length <= RAW_BYTES_MAX) yield bytes;
      else yield* rawItems(bytes);
    }
  }
}

function chunkBytes(log: StreamLog, i: number): Uint8Array {
  const position = log.positionOf(i);
  const length = log.endOf(i) - log.startOf(i);
  return log.slabOf(i).bytes.subarray(position, position + length);
}

function* rawItems(bytes: Uint8Array): Generator<Item, void, void> {
  for (let at = 0; at < bytes.length; at += RAW_BYTES_MAX) {
    yield bytes.subarray(at, at + RAW_BYTES_MAX);
  }
}
