/**
 * The _overhead_ of a stream is what it makes the server keep besides its data: names, headers,
 * producers, states of folds, and deleted messages that stay for forks.
 *
 * A quota limits data and overhead separately, instead of their sum. So ordinary streams, which have
 * more data than overhead, get every byte of it. Unlike `footprint.ts`, this counts what is stored, not
 * what it takes in memory. No command's result depends on it.
 *
 * @module
 */

import { earliestOf, type RareParts, type Stream } from "../stream.ts";

/**
 * This much overhead doesn't count toward a quota, so that even a tiny quota allows some streams.
 */
export const FREE_OVERHEAD_BYTES = 16 * 1024;
/**
 * A write that closes or shrinks a stream is allowed even over the quota, if the texts that it
 * stores are no longer than this.
 */
export const FREE_TEXT_BYTES = 256;
/** Overhead of a stream or a subscription, without its texts. */
export const RECORD_BYTES = 100;
/** Overhead of a list item, such as a producer, without its text. */
export const ROW_BYTES = 16;

/** Returns a stream's overhead, without the module of its fold, which streams share. */
export function overheadOfStream(stream: Stream): number {
  const { key, type, rare, ended } = stream;
  if (ended) return 0;
  return RECORD_BYTES + key.length + type.text.length + deletedBytes(stream) +
    (rare === undefined ? 0 : writerBytes(rare) + stateBytes(rare));
}

/** Returns the part of a stream's overhead that is only retained for its forks. */
export function keptForForks(stream: Stream): number {
  return stream.softDeleted ? overheadOfStream(stream) : deletedBytes(stream);
}

function writerBytes({ producers, lastStreamSeq, closedBy, replacedBy, copy }: RareParts): number {
  let bytes = (lastStreamSeq?.length ?? 0) + ((closedBy ?? replacedBy)?.id.length ?? 0);
  if (producers !== undefined) bytes += producers.size * ROW_BYTES + producers.idBytes();
  if (copy === undefined) return bytes;
  for (const { incarnation, recovery = "" } of copy.lineage) {
    bytes += ROW_BYTES + incarnation.length + recovery.length;
  }
  return bytes + copy.note.length;
}

function stateBytes({ snapshot, folded, spare, pending, checkpoint }: RareParts): number {
  const types = pending?.reduce((sum, { contentType }) => sum + contentType.length, 0) ?? 0;
  return types + (snapshot?.contentType.length ?? 0) + (checkpoint?.contentType.length ?? 0) +
    (folded?.stored?.length ?? 0) +
    (folded?.failure?.detail.length ?? 0) + (spare?.length ?? 0);
}

/**
 * Returns the bytes that are deleted but still stored. Data that a fork has inherited is counted
 * for the source, not for the fork.
 */
function deletedBytes(stream: Stream): number {
  const { log, rare, softDeleted, tail } = stream, end = softDeleted ? tail : earliestOf(stream);
  let bytes = softDeleted && rare ? rare.inputBytes + (rare.snapshot?.length ?? 0) : 0;
  if (log === undefined || end === 0) return bytes;
  for (let at = 0, below = log.cold?.indexAt(end) ?? 0; log.cold && at < below; at++) {
    const { from, to } = log.cold.range(at);
    bytes += to - from;
  }
  return bytes + Math.max(0, Math.min(end, log.end) - log.start);
}
