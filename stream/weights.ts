/** The memory that one stream or subscription takes in V8. `footprint.ts` adds it up. @module */

import type { Loss } from "./commands.ts";
import type { StreamSnapshot } from "./outcomes.ts";
import type { RareParts, Stream } from "./stream.ts";
import type { CursorSet } from "./subscriptions/cursor_set.ts";
import type { Letters } from "./subscriptions/letters.ts";
import type { Subscription } from "./subscriptions/subscriptions.ts";

/** Memory per stream. Includes its log, which an empty stream gets with its first append. */
export const STREAM_BYTES = 550;
const RARE_BYTES = 216;
/** Memory for a small object with a few fields, such as a stream's retention limits. */
export const PART_BYTES = 100;
/** Memory for a string, without its characters. */
const TEXT_BYTES = 24;
/** Memory for a `Map` or `Set` with its first entries. Each further one takes `ENTRY_BYTES`. */
const MAP_BYTES = 240;
export const ENTRY_BYTES = 40;
const FORK_BYTES = 160;
const SUBSCRIPTION_BYTES = 1_300;
const CURSOR_SET_BYTES = 1_600;
const QUEUE_BYTES = 1_750;
export const LETTER_BYTES = 230;
const DISCARD_BYTES = 90;
const RETRY_BYTES = 70;
/** Memory for a failed retry with the longest error. */
const RETRY_FAILURE_BYTES = 530;
const RISK_BYTES = 160;
const LINK_BYTES = 200;
const LEASE_BYTES = 400;
const TROUBLE_BYTES = 700;
const FOLDER_BYTES = 300;

/** Memory that a subscription needs for each stream with new events. */
export const POSITION_BYTES = 128;

/** Returns a stream's memory. Its producers, inputs and ranges are counted separately. */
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
  if (rare.replacedBy !== undefined) bytes += PART_BYTES + textBytes(rare.replacedBy.id);
  if (rare.beforeDeliveries !== undefined) bytes += ENTRY_BYTES;
  if (rare.copy !== undefined) {
    bytes += PART_BYTES + textBytes(rare.copy.note);
    for (const { incarnation, recovery } of rare.copy.lineage) {
      bytes += ENTRY_BYTES + textBytes(incarnation) + textBytes(recovery);
    }
  }
  if (fork !== undefined) bytes += FORK_BYTES;
  if (retention !== undefined) bytes += PART_BYTES;
  if (snapshot !== undefined) bytes += weighSnapshot(snapshot);
  if (rare.checkpoint !== undefined) bytes += weighSnapshot(rare.checkpoint);
  if (rare.pending !== undefined) {
    bytes += rare.pending.reduce((sum, one) => sum + weighSnapshot(one), PART_BYTES + ENTRY_BYTES);
  }
  bytes += textBytes(snapshot?.fold);
  if (fold !== undefined) {
    bytes += 2 * PART_BYTES + textBytes(fold.settings.fold) + textBytes(fold.settings.contentType);
  }
  if (folded !== undefined) {
    bytes += 2 * PART_BYTES + textBytes(folded.stored?.digest) + textBytes(folded.failure?.detail);
  }
  if (spare !== undefined) bytes += PART_BYTES + textBytes(spare.digest) + textBytes(spare.fold);
  return bytes;
}

function weighSnapshot({ contentType, digest }: StreamSnapshot): number {
  return PART_BYTES + textBytes(contentType) + textBytes(digest);
}

/** Returns the memory of a subscription in its home group. */
export function weighSubscription(subscription: Subscription): number {
  const { id, settings, links, leases, work, over, groups, loss, lostByGroup } = subscription;
  const { pattern, url, wakeStream, description, creator, origin } = settings;
  const texts = [id, pattern, url, wakeStream, description, creator, origin];
  return SUBSCRIPTION_BYTES + texts.reduce((sum, text) => sum + textBytes(text), 0) +
    linkBytes(links, ENTRY_BYTES) + leases.size * LEASE_BYTES +
    (work.size + over.size + (groups?.size ?? 0)) * ENTRY_BYTES + weighLoss(loss) +
    (lostByGroup === undefined ? 0 : MAP_BYTES + lostByGroup.size * ENTRY_BYTES);
}

/** Returns the memory of a cursor set, without its cursors. */
export function weighCursorSet({ id, pattern, wakeStream, links, queue, loss }: CursorSet): number {
  const patternBytes = pattern === undefined ? 0 : 3 * textBytes(pattern.text);
  return CURSOR_SET_BYTES + textBytes(id) + textBytes(wakeStream) + patternBytes +
    linkBytes(links, LINK_BYTES + ENTRY_BYTES) + (queue === undefined ? 0 : QUEUE_BYTES) +
    weighLoss(loss);
}

/** Returns the memory of a cursor set's cursors, including its state about failed events. */
export function weighPositions({ cursors, held, deleted, cut, atRisk, queue }: CursorSet): number {
  let bytes = (cursors.size + (held?.size ?? 0)) * POSITION_BYTES +
    (deleted?.size ?? 0) * ENTRY_BYTES;
  if (cut !== undefined) bytes += MAP_BYTES + linkBytes(cut, ENTRY_BYTES);
  for (const risks of atRisk?.values() ?? []) bytes += MAP_BYTES + risks.size * RISK_BYTES;
  if (queue === undefined) return bytes;
  return bytes + 2 * cursors.size * ENTRY_BYTES + queue.free.folderCount * FOLDER_BYTES +
    queue.troubles.size * TROUBLE_BYTES +
    (queue.retries.size + queue.failed.size) * MAP_BYTES +
    queue.failedCount * ENTRY_BYTES + weighLetters(queue.letters);
}

function weighLetters(letters: Letters): number {
  const { open, adopted, discarded, failures, openCount, retriedCount, adoptedCount } = letters;
  return (open.size + adopted.size) * MAP_BYTES + openCount * LETTER_BYTES +
    retriedCount * RETRY_BYTES + adoptedCount * ENTRY_BYTES +
    (discarded === undefined ? 0 : MAP_BYTES + discarded.size * DISCARD_BYTES) +
    (failures === undefined ? 0 : MAP_BYTES + failures.size * RETRY_FAILURE_BYTES);
}

function weighLoss(loss: Loss | undefined): number {
  return loss === undefined ? 0 : PART_BYTES + textBytes(loss.key);
}

/** Number of links sampled to estimate the average length, because there can be thousands. */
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
