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

import type { Loss } from "./commands.ts";
import type { GroupData } from "./group_data.ts";
import type { RareParts, Stream } from "./stream.ts";
import type { CursorSet } from "./subscriptions/cursor_set.ts";
import type { Letters } from "./subscriptions/letters.ts";
import type { Subscription } from "./subscriptions/subscriptions.ts";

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

/** A stream with its log, because an empty stream gets one with its first append. */
const STREAM_BYTES = 550;
const RARE_BYTES = 200;
/** A small object with a few fields, such as the limits of a stream. */
const PART_BYTES = 100;
/** A text without its characters. */
const TEXT_BYTES = 24;
/** A `Map` or `Set` with its first entries, and one more entry. */
const MAP_BYTES = 240;
const ENTRY_BYTES = 40;
const FORK_BYTES = 160;
const PATH_BYTES = 180;
const BUCKET_BYTES = 330;
const TOMBSTONE_BYTES = 180;
const SUBSCRIPTION_BYTES = 1_300;
const CURSOR_SET_BYTES = 1_600;
const QUEUE_BYTES = 1_750;
const LETTER_BYTES = 230;
const RETRY_BYTES = 70;
const RISK_BYTES = 160;
const LINK_BYTES = 200;
const LEASE_BYTES = 400;
const TROUBLE_BYTES = 700;
const FOLDER_BYTES = 300;
const TRANSFER_BYTES = 100;
const OBJECT_BYTES = 180;
const RANGE_BYTES = 72;
const BUCKET_FOLD_BYTES = 400;

/** For {@linkcode streamsWorth}. */
const USUAL_STREAM_BYTES = 1_280;
const WORTH_MIN = 16;
const WORTH_MAX = 2_048;

/** What a subscription needs for a stream with new events. */
export const POSITION_BYTES = 128;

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
 * positions and messages for later. Stops counting there.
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

/** Without the rows of its producers, inputs and ranges, which are counted as they come and go. */
export function weighStream({ key, type, rare, ended, isParked }: Stream): number {
  if (ended || isParked) return 0;
  const typeBytes = type.isShared ? 0 : PART_BYTES + 2 * textBytes(type.text);
  return STREAM_BYTES + keyBytes(key) + typeBytes + (rare === undefined ? 0 : weighRare(rare));
}

function weighRare(rare: RareParts): number {
  const { producers, inputs, closedBy, fork, snapshot, retention, fold, folded, spare } = rare;
  let bytes = RARE_BYTES + textBytes(rare.lastStreamSeq);
  if (producers !== undefined) bytes += MAP_BYTES;
  if (inputs !== undefined) bytes += MAP_BYTES;
  if (closedBy !== undefined) bytes += PART_BYTES + textBytes(closedBy.id);
  if (rare.beforeDeliveries !== undefined) bytes += ENTRY_BYTES;
  if (rare.copy !== undefined) {
    bytes += PART_BYTES + textBytes(rare.copy.note);
    for (const { incarnation } of rare.copy.lineage) bytes += ENTRY_BYTES + textBytes(incarnation);
  }
  if (fork !== undefined) bytes += FORK_BYTES;
  if (retention !== undefined) bytes += PART_BYTES;
  if (snapshot !== undefined) {
    bytes += PART_BYTES + textBytes(snapshot.contentType) + textBytes(snapshot.digest);
  }
  if (fold !== undefined) {
    bytes += 2 * PART_BYTES + textBytes(fold.settings.fold) + textBytes(fold.settings.contentType);
  }
  if (folded !== undefined) {
    bytes += 2 * PART_BYTES + textBytes(folded.stored?.digest) + textBytes(folded.failure?.detail);
  }
  if (spare !== undefined) bytes += PART_BYTES + textBytes(spare.digest) + textBytes(spare.fold);
  return bytes;
}

/** A subscription in its home group. */
export function weighSubscription(subscription: Subscription): number {
  const { id, settings, links, leases, work, over, groups, loss, lostByGroup } = subscription;
  const { pattern, url, wakeStream, description, creator, origin } = settings;
  const texts = [id, pattern, url, wakeStream, description, creator, origin];
  return SUBSCRIPTION_BYTES + texts.reduce((sum, text) => sum + textBytes(text), 0) +
    linkBytes(links, ENTRY_BYTES) + leases.size * LEASE_BYTES +
    (work.size + over.size + (groups?.size ?? 0)) * ENTRY_BYTES + weighLoss(loss) +
    (lostByGroup === undefined ? 0 : MAP_BYTES + lostByGroup.size * ENTRY_BYTES);
}

/** A subscription in a group of its streams, without its positions. */
export function weighCursorSet({ id, pattern, wakeStream, links, queue, loss }: CursorSet): number {
  const patternBytes = pattern === undefined ? 0 : 3 * textBytes(pattern.text);
  return CURSOR_SET_BYTES + textBytes(id) + textBytes(wakeStream) + patternBytes +
    linkBytes(links, LINK_BYTES + ENTRY_BYTES) + (queue === undefined ? 0 : QUEUE_BYTES) +
    weighLoss(loss);
}

/** The positions of a subscription in a group, with what it knows about failed events. */
export function weighPositions({ cursors, held, deleted, atRisk, queue }: CursorSet): number {
  let bytes = (cursors.size + (held?.size ?? 0)) * POSITION_BYTES +
    (deleted?.size ?? 0) * ENTRY_BYTES;
  for (const risks of atRisk?.values() ?? []) bytes += MAP_BYTES + risks.size * RISK_BYTES;
  if (queue === undefined) return bytes;
  return bytes + 2 * cursors.size * ENTRY_BYTES + queue.free.folderCount * FOLDER_BYTES +
    queue.troubles.size * TROUBLE_BYTES +
    (queue.retries.size + queue.failed.size) * MAP_BYTES +
    queue.failedCount * ENTRY_BYTES + weighLetters(queue.letters);
}

function weighLetters({ open, adopted, openCount, retriedCount, adoptedCount }: Letters): number {
  return (open.size + adopted.size) * MAP_BYTES + openCount * LETTER_BYTES +
    retriedCount * RETRY_BYTES + adoptedCount * ENTRY_BYTES;
}

function weighLoss(loss: Loss | undefined): number {
  return loss === undefined ? 0 : PART_BYTES + textBytes(loss.key);
}

/** Number of links whose length stands for all, because there can be thousands. */
const LINKS_SAMPLED = 16;

function linkBytes(links: ReadonlySet<string>, entryBytes: number): number {
  let bytes = 0, sampled = 0;
  for (const key of links) {
    bytes += textBytes(key);
    if (++sampled === LINKS_SAMPLED) break;
  }
  return sampled === 0 ? 0 : Math.ceil(links.size * (entryBytes + bytes / sampled));
}

const BEYOND_LATIN1 = /[\u0100-\uffff]/;

/** V8 needs two bytes for each character of a text if one of them isn't in Latin-1. */
function keyBytes(key: string): number {
  return BEYOND_LATIN1.test(key) ? 2 * key.length : key.length;
}

function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : TEXT_BYTES + text.length;
}

/** Returns how many streams are worth an early flush or table, if they should free a part of the state. */
export function streamsWorth(state: GroupData, part: number): number {
  return Math.max(WORTH_MIN, Math.min(part * stateBytesOf(state) / USUAL_STREAM_BYTES, WORTH_MAX));
}
