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
  /** What streams remember of their producers and inputs. */
  readonly producers: number;
  readonly subscriptions: number;
  /** How far subscriptions are in the streams with events that no worker has acknowledged. */
  readonly positions: number;
  readonly buckets: number;
  /** Modules and settings of folds. */
  readonly folds: number;
  /** References to data in cold storage. */
  readonly references: number;
  /** Messages that wait for their time, with their data. */
  readonly later: number;
}

const PATH_BYTES = 180;
const BUCKET_BYTES = 330;
const TOMBSTONE_BYTES = 180;
const TRANSFER_BYTES = 100;
const OBJECT_BYTES = 180;
const RANGE_BYTES = 72;
const BUCKET_FOLD_BYTES = 400;

/** For {@linkcode streamsWorth}. */
const USUAL_STREAM_BYTES = 1_280;
const WORTH_MIN = 16;
const WORTH_MAX = 2_048;

/** Takes time only for the subscriptions that have changed since the last call. */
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
      folds.buckets.size * BUCKET_FOLD_BYTES + (folds.due.size + folds.failed.size) * ENTRY_BYTES,
    references: cold.objects.count * OBJECT_BYTES +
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
 * Whether the resident streams below a bucket or folder take less than some bytes, with their producers, inputs,
 * positions and scheduled messages. Stops counting there.
 *
 * @param prefix such as `acme/` or `users/17/`
 */
export function takesLessThan(state: GroupData, prefix: string, bytes: number): boolean {
  const bucket = state.buckets.of(prefix);
  if (bucket === undefined) return true;
  // This saves sorting a large bucket.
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

/** Returns how many streams are worth an early flush or table, if they should free a part of the state. */
export function streamsWorth(state: GroupData, part: number): number {
  return Math.max(WORTH_MIN, Math.min(part * stateBytesOf(state) / USUAL_STREAM_BYTES, WORTH_MAX));
}
