/**
 * Counts the messages that workers of a subscription still have to process, for monitoring.
 *
 * @module
 */

import type { ColdRange } from "../cold/ranges.ts";
import type { GroupData } from "../group_data.ts";
import { rowBytesOf } from "../hot/message_ends.ts";
import { storageParts } from "../read/boundaries.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { type CursorSet, isBeforeSnapshot } from "./cursor_set.ts";
import { retryOf } from "./retries.ts";

/** Messages of a subscription in a group. */
export interface MessageCounts {
  /** Number of unacknowledged messages. A snapshot that workers have yet to load counts as one. */
  readonly messages: number;
  /**
   * How many of `messages` workers have: those given to the latest lease or, with `concurrency`, to
   * any lease.
   */
  readonly claimed: number;
}

type FindPinned = GroupData["cold"]["findPinned"];

/** Maximum number of streams whose messages are counted. The rest is extrapolated from them. */
const SCANNED_MAX = 1_000;
/** Number of iterations in `estimate()`. */
const STEPS = 4;

/**
 * Counts the messages of all streams with new events. The state doesn't know where messages in objects
 * end, so these are estimated.
 */
export function countMessages(state: GroupData, cursorSet: CursorSet): MessageCounts {
  const { queue } = cursorSet;
  const pinned: FindPinned = (number, at) => state.cold.findPinned(number, at);
  let scanned = 0, messages = 0, claimed = 0;
  for (const [stream, { position, claimedBy, offered }] of cursorSet.cursors) {
    if (position >= stream.tail) continue;
    if (++scanned > SCANNED_MAX) break;
    const snapshots = isBeforeSnapshot(stream, position) ? 1 : 0;
    messages += snapshots + countBetween(stream, position, stream.tail, pinned);
    const isClaimed = queue === undefined
      ? claimedBy === cursorSet.generation
      : claimedBy !== 0 && retryOf(queue, stream, claimedBy) === undefined;
    if (!isClaimed || claimedBy === 0) continue;
    claimed += snapshots + countBetween(stream, position, offered, pinned);
  }
  const share = scanned > SCANNED_MAX ? cursorSet.open / SCANNED_MAX : 1;
  const retries = [...queue?.retries.values() ?? []].flat();
  return {
    messages: Math.round(messages * share) + retries.length,
    claimed: Math.round(claimed * share) +
      retries.filter(({ claimedBy }) => claimedBy !== 0).length,
  };
}

/**
 * Counts the messages that still exist. A cursor stays in front of a StreamSnapshot until a worker has
 * loaded it, so it can be before the first message.
 */
export function countBetween(
  stream: Stream,
  cursor: number,
  to: number,
  pinned: FindPinned,
): number {
  const { log } = stream;
  const from = Math.max(cursor, earliestOf(stream));
  let count = 0;
  if (log === undefined) return count;
  for (const segment of storageParts(log, from, to, pinned)) {
    const start = Math.max(from, segment.from), end = Math.min(to, segment.to);
    if (segment.hot !== undefined) count += segment.hot.countOf(start, end);
    if (segment.cold === undefined) continue;
    const share = (end - start) / (segment.cold.to - segment.cold.from);
    count += Math.max(1, Math.round(share * estimate(segment.cold)));
  }
  return count;
}

/**
 * Estimates the number of messages in a range, by dividing the size of its row of lengths and times
 * by the encoded size of an average message's length and time.
 */
function estimate({ from, to, rowBytes, firstMs, lastMs }: ColdRange): number {
  let count = Math.max(1, rowBytes);
  for (let step = 0; step < STEPS && rowBytes > 0; step++) {
    const bytes = rowBytesOf([(to - from) / count, 2 * (lastMs - firstMs) / count]);
    count = rowBytes / (firstMs === lastMs ? bytes - 1 : bytes);
  }
  return count;
}
