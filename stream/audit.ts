/**
 * The invariants of a whole state. They hold between entries, and so in every export and import.
 *
 * An audit changes nothing and reads no tables, so it only checks bounds for counters that include
 * parked streams.
 *
 * @module
 */

import { SINCE } from "./codec/codec.ts";
import { packedBytes } from "./cold/ranges.ts";
import { COPY_INPUT } from "./copies/commands.ts";
import type { GroupData } from "./group_data.ts";
import { invariant, INVARIANTS } from "./invariant.ts";
import {
  earliestOf,
  isResident,
  pendingOf,
  sizeOf,
  type Stream,
  wholeObjectsOf,
} from "./stream.ts";
import { isComplete } from "./write/checkpoints.ts";

/**
 * States above this size aren't audited after each log entry, because that would slow down tests.
 */
const SMALL_PARTS_MAX = 64;

/** Audits a state after an entry, unless it is large. */
export function auditIfSmall(state: GroupData): void {
  const { streams, buckets, cursorSets, cold: { objects } } = state;
  const parts = streams.size +
    buckets.count() + cursorSets.size +
    objects.count + objects.references;
  if (parts > SMALL_PARTS_MAX) return;
  audit(state);
  // The import of a selection also has the small objects of other streams.
  const isUsed = objects.small.all().every(({ references }) => references > 0);
  invariant(isUsed, "a small object ends with its last reference");
}

/** Checks all invariants, if they are enabled. */
export function audit(state: GroupData): void {
  if (!INVARIANTS.isEnabled) return;
  const streams = [...state.streams.resident.values()];
  for (const stream of streams) {
    auditStream(state, stream);
    auditMessages(stream);
  }
  auditCounters(state, streams);
  auditObjects(state, streams);
  // Before this command version, cursor sets could have wrong counts. The upgrade to it repairs
  // them, so cursors can only be checked from then on.
  if (state.commandVersion >= SINCE.droppingStrays) auditCursors(state);
}

function auditStream(state: GroupData, stream: Stream): void {
  const { key, tail, rare, softDeleted } = stream, source = rare?.fork?.source;
  invariant(isResident(stream), "a resident stream has neither ended nor been parked");
  invariant(state.streams.resident.get(key) === stream, "a stream is stored under its key");
  invariant(state.buckets.get(stream.bucket.id) === stream.bucket, "a stream's bucket exists");
  invariant(earliestOf(stream) <= tail, "a stream begins before its tail");
  invariant(stream.bytes === sizeOf(stream), "a stream's size is up to date");
  invariant(
    !softDeleted || stream.waitingBytes === 0,
    "a deleted stream has no scheduled messages",
  );
  invariant(source === undefined || isResident(source), "a fork's source exists");
  invariant(
    (rare?.snapshot?.offset ?? 0) <= earliestOf(stream),
    "a snapshot replaces its messages",
  );
  const ends = [earliestOf(stream), ...pendingOf(stream).map(({ offset }) => offset), tail + 1];
  invariant(
    ends.length <= (softDeleted ? 2 : 4) && ends.every((end, i) => end > (ends[i - 1] ?? -1)),
    "up to two pending snapshots follow the first message of a visible stream",
  );
  const saved = rare?.checkpoint?.offset;
  invariant(
    saved === undefined ||
      !softDeleted && isComplete(stream) && earliestOf(stream) <= saved && saved <= tail,
    "a checkpoint can be computed from what its stream has",
  );
  const isAhead = (rare?.folded?.stored?.position ?? 0) > tail;
  invariant(
    !isAhead || rare?.inputs?.has(COPY_INPUT) === true,
    "only a copy gets a state before its messages",
  );
}

/**
 * Checks that a stream's data is in order: first what a fork inherits, then cold data, then hot
 * data. Only deleted messages may leave a gap.
 */
function auditMessages(stream: Stream): void {
  const { log, tail } = stream;
  let end = log?.inherited ?? 0;
  const follow = (from: number, to: number): void => {
    invariant(end <= from && from <= to, "ranges don't overlap");
    invariant(from <= Math.max(end, earliestOf(stream)), "every readable byte is stored");
    end = to;
  };
  for (let i = 0; log?.cold !== undefined && i < log.cold.count; i++) {
    const { from, to } = log.cold.range(i);
    follow(from, to);
  }
  follow(log?.start ?? tail, log?.end ?? tail);
  invariant(end === tail, "the log ends at the tail");
}

function auditCounters(state: GroupData, streams: readonly Stream[]): void {
  const hotBytes = sum(streams, ({ log }) => log ? log.end - log.start : 0) +
    sum([...state.cold.objects.small.all()], ({ hot }) => hot?.length ?? 0);
  invariant(state.hotBytes === hotBytes, "hot bytes add up");
  invariant(state.streamBytes === sum(streams, (one) => one.footprint), "footprints add up");
  const pending = streams.filter(({ rare }) => rare?.pending !== undefined);
  invariant(
    state.withPending.size === pending.length && pending.every((one) => state.withPending.has(one)),
    "the leader finds all pending snapshots",
  );
  const forks = Map.groupBy(streams, ({ rare }) => rare?.fork?.source);
  for (const stream of streams) {
    invariant((stream.rare?.forks ?? 0) === (forks.get(stream)?.length ?? 0), "forks add up");
  }
  const members = Map.groupBy(streams, ({ bucket }) => bucket);
  for (const bucket of state.buckets.records()) {
    const own = members.get(bucket) ?? [];
    invariant(addsUp(state, bucket.streams, own.length), "a bucket's streams add up");
    invariant(addsUp(state, bucket.bytes, sum(own, (one) => one.bytes)), "a bucket's bytes add up");
  }
}

/**
 * Checks the objects' reference counts. An object whose count is 0 gets deleted, so a count that is
 * too low loses data.
 */
function auditObjects(state: GroupData, streams: readonly Stream[]): void {
  const { objects } = state.cold, counts = new Map<number, number>();
  const refer = (number: number, end: number): void => {
    invariant(end <= (objects.lengthOf(number) ?? -1), "a reference lies within a known object");
    counts.set(number, (counts.get(number) ?? 0) + 1);
  };
  for (const stream of streams) {
    const { log } = stream;
    for (let i = 0; log?.cold !== undefined && i < log.cold.count; i++) {
      const range = log.cold.range(i);
      refer(range.number, range.at + packedBytes(range));
    }
    for (const whole of wholeObjectsOf(stream)) refer(whole.number, whole.length);
  }
  for (const { number, references, length, hot, within, at } of objects.small.all()) {
    invariant(addsUp(state, references, counts.get(number) ?? 0), "an object's references add up");
    if (hot === undefined) refer(within, at + length);
  }
  for (const { number, references, unreferencedMs } of objects.all()) {
    invariant(addsUp(state, references, counts.get(number) ?? 0), "an object's references add up");
    invariant(references === 0 || unreferencedMs === undefined, "an object in use isn't garbage");
  }
  const total = sum([...counts.values()], (count) => count) + state.streams.parkedReferences;
  invariant(objects.references === total, "all references add up");
}

function auditCursors(state: GroupData): void {
  for (const { cursors, open } of state.cursorSets.all()) {
    let pending = 0;
    for (const [stream, { position }] of cursors) {
      invariant(!stream.isParked, "no cursor refers to a parked stream");
      invariant(position <= stream.tail, "a cursor isn't beyond the tail");
      if (position < stream.tail) pending++;
    }
    invariant(open === pending, "streams with events add up");
  }
}

function addsUp({ streams }: GroupData, counter: number, resident: number): boolean {
  return streams.parked === 0 ? counter === resident : counter >= resident;
}

function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}
