/**
 * Copies the logs of groups from some journals into another number of journals.
 *
 * The old journals are read twice. The first pass finds out what each log is in the end, so that the
 * second can copy exactly those entries as they come, without keeping any. Entries stay in the order
 * in which they were written, because the memory that a replay needs depends on it.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { Disk, LogLine, Random } from "../../io/mod.ts";
import type { StoredEntry } from "../types.ts";
import { SLAB_BYTES } from "./format.ts";
import type { GroupTrack } from "./group_track.ts";
import { Journal } from "./journal.ts";
import { type OnEntry, readLogs } from "./read_logs.ts";
import { recordBytes } from "./record.ts";
import { entryKindId } from "./records/entry.ts";

/** The journals in a folder. */
export interface Journals {
  readonly directory: string;
  readonly count: number;
}

/** Options of {@linkcode redistribute}. */
export interface Redistribution {
  readonly disk: Disk;
  readonly random: Random;
  readonly log: LogLine;
  readonly from: Journals;
  /** Its folder must be empty or missing. */
  readonly to: Journals;
  /** Returns which of `count` journals has a group. */
  readonly journalOf: (group: number, count: number) => number;
  /** Sequence number with which each new journal begins. */
  readonly firstSequence: number;
  readonly segmentBytes: number;
  /** Memory limit for entries that wait for earlier ones; see `JournalOptions`. */
  readonly waitingBytesMax: number;
  /** Called for each group before anything is written, with the index of its snapshot mark. */
  readonly check: (group: number, snapshotIndex: number) => void;
}

/** For a shorter payload, a call of `crc32` costs more than a hash in JavaScript. */
const CRC_BYTES_MIN = 256;

/** A checksum of consecutive entries. */
class EntrySum {
  count = 0;
  value = 0;

  add({ index, term, kind, payload: { slab, start, end } }: StoredEntry): void {
    let sum = mixed(mixed(mixed(mixed(this.value, index), term), entryKindId(kind)), end - start);
    const { bytes } = slab;
    if (end - start >= CRC_BYTES_MIN) sum = crc32(bytes.subarray(start, end), sum >>> 0);
    else {
      let at = start;
      for (; at + 4 <= end; at += 4) sum = mixed(sum, wordAt(bytes, at));
      for (; at < end; at++) sum = mixed(sum, bytes[at] ?? 0);
    }
    this.value = sum | 0;
    this.count++;
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | (bytes[at + 1] ?? 0) << 8 | (bytes[at + 2] ?? 0) << 16 |
    (bytes[at + 3] ?? 0) << 24;
}

/** Adds 32 bits to a hash. The shift lets the high bits affect the low ones. */
function mixed(sum: number, value: number): number {
  const product = Math.imul(sum ^ value, 0x85ebca6b);
  return product ^ (product >>> 15);
}

/** A group's log, and the entries of it that were copied or read back so far. */
interface Log {
  readonly track: GroupTrack;
  readonly sum: EntrySum;
}

/** A new journal. */
interface Target {
  readonly journal: Journal;
  /** Bytes that were added since the last flush. */
  bytes: number;
}

/**
 * Writes new journals with the same entries, terms, votes, snapshot marks and commit indexes as the
 * old ones. When this resolves, they are durable, and were read back and compared.
 *
 * @throws JournalDamaged, DiskError, or Error if the result differs. No file stays open.
 */
export async function redistribute(options: Redistribution): Promise<void> {
  const logs = new Map<number, Log>();
  for (const track of await readAll(options, options.from)) {
    options.check(track.group, track.markIndex);
    logs.set(track.group, { track, sum: new EntrySum() });
  }
  await write(options, logs);
  await compare(options, logs);
}

/** Reads journals one after the other, and returns the groups that have anything stored. */
async function readAll(
  { disk, log, waitingBytesMax, journalOf }: Redistribution,
  { directory, count }: Journals,
  onEntry?: OnEntry,
): Promise<GroupTrack[]> {
  const found: GroupTrack[] = [];
  for (let journal = 0; journal < count; journal++) {
    // An interrupted first start with fewer journals can leave records of other groups. No start
    // uses them.
    const isOwn = (group: number) => journalOf(group, count) === journal;
    const tracks = await readLogs(
      { disk, log, directory, journal, waitingBytesMax },
      (group, entry) => isOwn(group) ? onEntry?.(group, entry) : undefined,
    );
    found.push(...tracks.values().filter((track) => isOwn(track.group) && !isBlank(track)));
  }
  return found;
}

function isBlank({ term, votedFor, committed, last }: GroupTrack): boolean {
  return term === 0 && votedFor === undefined && committed === 0 && last === 0;
}

async function write(options: Redistribution, logs: ReadonlyMap<number, Log>): Promise<void> {
  const { disk, random, log, to, firstSequence, segmentBytes, journalOf } = options;
  const common = { disk, random, log, directory: to.directory, firstSequence, segmentBytes };
  const targets: Target[] = [];
  const targetOf = (group: number) => targets[journalOf(group, to.count)] as Target; // all are open
  try {
    for (let number = 0; number < to.count; number++) {
      // `close()` syncs everything.
      const { journal } = await Journal.open({ ...common, number, sync: false, failsIfFull: true });
      targets.push({ journal, bytes: 0 });
    }
    for (const { track } of logs.values()) putState(targetOf(track.group).journal, track);
    await readAll(options, options.from, (group, entry) => {
      const found = logs.get(group);
      if (found === undefined || !isNext(found, entry)) return undefined;
      found.sum.add(entry);
      return putEntry(targetOf(group), group, entry);
    });
    for (const { journal } of targets) await journal.close();
  } finally {
    // After a failure, these only repeat it.
    await Promise.allSettled(targets.map(({ journal }) => journal.close()));
  }
}

/** The commit index comes before the entries, so that a replay can apply each as it reads it. */
function putState(journal: Journal, track: GroupTrack): void {
  const { group, term, votedFor, committed, markIndex, markTerm } = track;
  journal.putHardState(group, term, votedFor);
  journal.putCommitIndexes([[group, committed]]);
  journal.putSnapshotMark(group, markIndex, markTerm);
}

/** Entries with the same index and term are the same entry (Log Matching, paper §5.3). */
function isNext({ track, sum }: Log, { index, term }: StoredEntry): boolean {
  return index === track.markIndex + sum.count + 1 && term === track.termAt(index);
}

function putEntry(target: Target, group: number, entry: StoredEntry): Promise<void> | undefined {
  const { journal } = target, { index, term, kind, payload: { slab, start, end } } = entry;
  const space = journal.reserve(end - start);
  space.slab.bytes.set(slab.bytes.subarray(start, end), space.start);
  journal.sealEntry(space, group, index, term, kind);
  target.bytes += recordBytes(end - start);
  if (target.bytes < SLAB_BYTES) return undefined;
  target.bytes = 0;
  return journal.flush();
}

async function compare(options: Redistribution, logs: ReadonlyMap<number, Log>): Promise<void> {
  const sums = new Map<number, EntrySum>();
  const sumOf = (group: number) => sums.get(group) ?? new EntrySum();
  const tracks = await readAll(options, options.to, (group, entry) => {
    const sum = sumOf(group);
    sum.add(entry);
    if (sum.count === 1) sums.set(group, sum);
    return undefined;
  });
  const copies = new Map(tracks.map((track) => [track.group, { track, sum: sumOf(track.group) }]));
  for (const group of new Set([...logs.keys(), ...copies.keys()])) {
    const [original, copy] = [summaryOf(logs.get(group)), summaryOf(copies.get(group))];
    if (copy === original) continue;
    throw new Error(`${options.to.directory}: group ${group} has ${copy} instead of ${original}`);
  }
}

function summaryOf(log: Log | undefined): string {
  if (log === undefined) return "nothing";
  const { term, votedFor, committed, markIndex, markTerm, last, lastTerm } = log.track;
  const { count, value: sum } = log.sum;
  return JSON.stringify({
    term,
    votedFor,
    committed,
    markIndex,
    markTerm,
    last,
    lastTerm,
    count,
    sum,
  });
}
