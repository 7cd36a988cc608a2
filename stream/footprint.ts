/**
 * How much memory the state of a group takes, apart from its hot messages.
 *
 * The size of the heap includes garbage, so this counts what is stored instead. The constants are
 * what V8 needs for each thing, with its entries in tables. A new table needs a term in
 * {@linkcode footprintOf}, and a row in `tests/scaling/footprint_test.ts`, which compares the
 * count with the heap.
 *
 * @module
 */

import type { GroupData } from "./group_data.ts";
import { ENTRY_BYTES, LETTER_BYTES, PART_BYTES, POSITION_BYTES, STREAM_BYTES } from "./weights.ts";

/** Bytes of memory, by what they are used for. */
export interface Footprint {
  /** Streams and forks, with their names and settings. */
  readonly streams: number;
  /** The producer and input state of streams. */
  readonly producers: number;
  readonly subscriptions: number;
  /** The subscriptions' cursors. A stream only has one while it has unacknowledged events. */
  readonly positions: number;
  readonly buckets: number;
  /** Modules and settings of folds. */
  readonly folds: number;
  /** References to data in cold storage. */
  readonly references: number;
  /** Scheduled messages, including their data. */
  readonly later: number;
}

const PATH_BYTES = 180;
const BUCKET_BYTES = 330;
const TOMBSTONE_BYTES = 180;
const TRANSFER_BYTES = 100;
const OBJECT_BYTES = 180;
const RANGE_BYTES = 72;
/** Beside the reference to the object that contains it. It stays in memory if its stream is parked. */
const SMALL_OBJECT_BYTES = 72;
const BUCKET_FOLD_BYTES = 400;

/** Typical memory per stream, which {@linkcode streamsWorth} assumes. */
const USUAL_STREAM_BYTES = 1_280;
const WORTH_MIN = 16;
const WORTH_MAX = 2_048;

/** Returns a group's memory use. Only subscriptions that have changed are measured again. */
export function footprintOf(state: GroupData): Footprint {
  const { buckets, paths, subscriptions, cursorSets, folds, retention, cold } = state;
  return {
    streams: state.streamBytes + state.streams.parkedBytes + paths.count() * PATH_BYTES +
      paths.keyLength() +
      state.transfers.size * TRANSFER_BYTES + state.transferLength +
      retention.checkCount() * (PART_BYTES + ENTRY_BYTES),
    producers: state.producerBytes,
    subscriptions: subscriptions.footprint() + cursorSets.footprint() +
      cursorSets.goneCount() * TOMBSTONE_BYTES,
    positions: cursorSets.positionFootprint(),
    buckets: buckets.count() * BUCKET_BYTES + buckets.policyBytes() +
      buckets.tombstoneCount() * TOMBSTONE_BYTES,
    folds: folds.moduleBytes() + folds.modules.size * BUCKET_FOLD_BYTES +
      folds.buckets.size * BUCKET_FOLD_BYTES +
      (folds.due.size + folds.failed.size + folds.unused.size) * ENTRY_BYTES,
    references: cold.objects.count * OBJECT_BYTES + cold.objects.small.count * SMALL_OBJECT_BYTES +
      (cold.objects.references - state.streams.parkedReferences) * RANGE_BYTES,
    later: state.waiting.bytes,
  };
}

/** The sum of {@linkcode footprintOf}. */
export function stateBytesOf(state: GroupData): number {
  const { streams, producers, subscriptions, positions, buckets, folds, references } = footprintOf(
    state,
  );
  return streams + producers + subscriptions + positions + buckets + folds + references +
    state.waiting.bytes;
}

/**
 * Whether the resident streams in a bucket or folder use less than `bytes` of memory, including
 * their producers, inputs, cursors and scheduled messages. Stops counting at the limit.
 *
 * @param prefix such as `acme/` or `users/17/`
 */
export function takesLessThan(state: GroupData, prefix: string, bytes: number): boolean {
  const bucket = state.buckets.of(prefix);
  if (bucket === undefined) return true;
  // Fast path: if the bucket's stream count alone reaches the limit, skip sorting its streams.
  if (prefix === `${bucket.id}/` && bucket.residentCount() * STREAM_BYTES >= bytes) return false;
  for (const stream of bucket.inOrder(prefix)) {
    const { footprint, waitingBytes, rare } = stream;
    bytes -= footprint + waitingBytes + (rare?.producers?.bytes ?? 0) + (rare?.inputBytes ?? 0);
    for (const { cursors, queue } of state.cursorSets.of(stream)) {
      if (cursors.has(stream)) bytes -= POSITION_BYTES;
      bytes -= (queue?.letters.open.get(stream)?.size ?? 0) * LETTER_BYTES;
    }
    if (bytes <= 0) return false;
  }
  return true;
}

/**
 * Returns the number of streams that justifies an early flush or parking table: about enough to
 * free the fraction `part` of the state's memory.
 */
export function streamsWorth(state: GroupData, part: number): number {
  return Math.max(WORTH_MIN, Math.min(part * stateBytesOf(state) / USUAL_STREAM_BYTES, WORTH_MAX));
}
