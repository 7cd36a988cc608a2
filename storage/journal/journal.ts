import type { Random } from "../../io/mod.ts";
import type { Slice } from "../../stream/types.ts";
import type { ReadableLog, StoredEntry, StoredEntryKind, StoredGroup } from "../types.ts";
import { WriteBatch } from "./batch.ts";
import { POINT_STRIDE_BYTES } from "./entry_index.ts";
import {
  ALIGNMENT_BYTES,
  COMMITS_PER_SEGMENT,
  FIRST_SEGMENT_BYTES,
  SEGMENT_BYTES,
  SEGMENT_BYTES_MIN,
  SHORT_SEGMENT_BYTES,
} from "./format.ts";
import { GroupTrack } from "./group_track.ts";
import { segmentName } from "./names.ts";
import type { JournalOptions, JournalUsage } from "./options.ts";
import { ReadBack } from "./read_back.ts";
import { RECORD_HEADER_BYTES, RECORD_PAYLOAD_BYTES_MAX, recordBytes } from "./record.ts";
import type { RecordHeader } from "./record.ts";
import { ENTRY_COPIED, entryKindId } from "./records/entry.ts";
import { encodeVote, HARD_STATE_KIND } from "./records/hard_state.ts";
import { SNAPSHOT_MARK_DISCARDS, SNAPSHOT_MARK_KIND } from "./records/snapshot_mark.ts";
import { recover, type Recovered } from "./recovery.ts";
import { Retention } from "./retention.ts";
import { Segment } from "./segment.ts";
import { beginningOf, headerOf, restatementOf } from "./segment_beginning.ts";
import { SegmentMaker } from "./segment_maker.ts";
import { SegmentWriter } from "./segment_writer.ts";
import { WRITE_HEADER_BYTES } from "./write_header.ts";

/** An open journal: the durable Raft logs of several groups, in files that they share. */
export class Journal implements ReadableLog {
  readonly #options: JournalOptions;
  readonly #segmentBytes: number;
  readonly #tracks: Map<number, GroupTrack>;
  readonly #segments: Segment[];
  readonly #batch: WriteBatch;
  readonly #writer: SegmentWriter;
  readonly #maker: SegmentMaker;
  readonly #retention: Retention;
  readonly #readBack: ReadBack;
  /** Headers of segments whose file doesn't exist yet. */
  readonly #headers = new Map<Segment, Uint8Array>();
  #ticket = 0;
  #batches = 0;
  /** Total size of `#segments`. */
  #diskBytes = 0;
  /** Total bytes that the journal had written when it last stored the groups' commit indexes. */
  #committedAtBytes = 0;
  /** Whether the current batch contains a term or vote. */
  #batchHasHardState = false;
  /** Whether the current batch has a snapshot mark: the record that a RaftSnapshot is durable. */
  #batchHasMark = false;
  #isOpen = false;
  #closed = false;

  /**
   * Opens a journal and reads all its records. Creates the journal if it doesn't exist.
   * @throws JournalDamaged if a record is damaged that was synced to the disk
   * @throws DiskError
   */
  static async open(
    options: JournalOptions,
  ): Promise<{ journal: Journal; groups: Map<number, StoredGroup> }> {
    const { disk, directory, number, log, sinkOf, waitingBytesMax, onProgress } = options;
    await disk.makeDirectory(directory);
    const place = { disk, directory, journal: number, log, sinkOf, waitingBytesMax, onProgress };
    const recovered = await recover(place);
    if (recovered.segments.length === 0 && options.mustExist) {
      throw new Error(
        `${directory}: journal ${number} is missing, but the data directory is not new`,
      );
    }
    const journal = new Journal(options, recovered);
    try {
      // Add an empty write, whose header records that all earlier data is synced.
      await journal.#settle();
    } catch (error) {
      await journal.#release();
      throw error;
    }
    journal.#isOpen = true;
    journal.#maker.prepare();
    journal.#retention.hurry();
    return { journal, groups: recovered.groups };
  }

  private constructor(options: JournalOptions, { segments, tracks }: Recovered) {
    const { disk, directory, number: journal, segmentBytes = SEGMENT_BYTES } = options;
    this.#options = options;
    this.#segmentBytes = Math.max(SEGMENT_BYTES_MIN, segmentBytes & -ALIGNMENT_BYTES);
    this.#tracks = tracks;
    this.#segments = segments;
    const onFailure = (error: unknown) => this.#writer.fail(error);
    this.#writer = new SegmentWriter({
      disk,
      directory,
      sync: options.sync,
      clock: options.clock,
      isOnlyNode: options.isOnlyNode,
      onSync: options.onSync,
      onPlaced: (segment) => this.#placed(segment),
      onFailure: (error) => {
        if (this.#isOpen) options.onFatal?.(error);
      },
    });
    this.#maker = new SegmentMaker({
      disk,
      clock: options.clock,
      directory,
      journal,
      segmentBytes: this.#segmentBytes,
      failsIfFull: options.failsIfFull,
      filled: () => this.#batch.position / this.#batch.segment.size,
      onReady: (segment) => this.#equipped(segment),
      onFailure,
    });
    this.#retention = new Retention({
      disk,
      directory,
      segments,
      tracks,
      settle: () => this.#settle(),
      copy: (record, payload) => this.#copy(record, payload),
      onGone: (segment) => this.#gone(segment),
      onFailure,
    });
    this.#readBack = new ReadBack({ disk, sync: options.sync, tracks });
    for (const { size } of segments) this.#diskBytes += size;
    const newest = segments.at(-1);
    if (newest) {
      this.#batch = new WriteBatch(newest, newest.writtenEnd);
    } else {
      this.#batch = new WriteBatch(new Segment((options.firstSequence ?? 1) - 1, "", 0, 0), 0);
      this.#beginSegment(0, Math.min(this.#segmentBytes, FIRST_SEGMENT_BYTES), 0);
    }
  }

  reserve(length: number, own?: Slice): Slice {
    return this.#batch.reserve(length, own) ?? this.#reserveInNext(length, own);
  }

  sealEntry(
    space: Slice,
    group: number,
    index: number,
    term: number,
    kind: StoredEntryKind,
  ): void {
    const track = this.#track(group);
    if (index !== track.last + 1) this.#replaceFrom(track, index);
    const bytes = this.#batch.seal(space, group, entryKindId(kind), 0, index, term);
    track.append(index, term);
    track.segmentLast = index;
    track.segmentBytes += bytes;
    if (track.segmentBytes > track.nextPoint) this.#point(track, index, bytes);
  }

  putHardState(group: number, term: number, votedFor: string | undefined): void {
    const track = this.#track(group);
    this.#put(encodeVote(votedFor), group, HARD_STATE_KIND, 0, track.committed, term);
    track.term = term;
    track.votedFor = votedFor;
    this.#batchHasHardState = true;
  }

  putCommitIndexes(indexes: Iterable<readonly [group: number, index: number]>): void {
    // If a batch is already open, join it: the code that opened it will flush it.
    const joins = this.#batch.open;
    this.#committedAtBytes = this.#writer.bytes;
    for (const [group, index] of indexes) {
      const { term, votedFor, committed } = this.#track(group);
      if (index <= committed || term === 0) continue;
      this.#put(encodeVote(votedFor), group, HARD_STATE_KIND, 0, index, term);
      this.#track(group).committed = index;
    }
    const part = joins ? undefined : this.#batch.end();
    if (part) this.#writer.write(part);
  }

  get needsCommitIndexes(): boolean {
    return this.#writer.bytes - this.#committedAtBytes > this.#segmentBytes / COMMITS_PER_SEGMENT;
  }

  putSnapshotMark(group: number, index: number, term: number, replacesLog = false): void {
    const track = this.#track(group);
    if (index <= track.markIndex && !replacesLog) return;
    if (index < track.markIndex) {
      throw new Error(`invariant: group ${group} stands at ${track.markIndex}, not at ${index}`);
    }
    // Reserve first: this can start a new segment, which repeats the marks of all groups and must
    // not contain the new mark yet.
    const space = this.reserve(0);
    const discards = track.mark(index, term, replacesLog);
    if (discards) this.#cutPins(group, index);
    const flags = discards ? SNAPSHOT_MARK_DISCARDS : 0;
    this.#batch.seal(space, group, SNAPSHOT_MARK_KIND, flags, index, term);
    this.#batchHasMark = true;
  }

  flush(): Promise<void> | undefined {
    if (this.#closed) return Promise.reject(new Error("the journal is closed"));
    const mustSync = this.#batchHasHardState;
    const flushed = this.#flush(mustSync);
    if (this.#batchHasMark) {
      this.#batchHasMark = false;
      this.#retention.hurry();
    }
    return flushed;
  }

  get hasOneWriter(): boolean {
    return this.#writer.hasOneWriter;
  }

  readEntries(
    group: number,
    from: number,
    through: number,
    bytesMax: number,
  ): Promise<readonly StoredEntry[] | undefined> {
    return this.#readBack.read(group, from, through, bytesMax);
  }

  /**
   * Checks for segments that can be deleted. The journal does this itself after snapshot marks and
   * new segments.
   */
  retire(): void {
    this.#retention.hurry();
  }

  /** Reports the disk's free space, so that the journal can delete its spare file if needed. */
  fit(freeBytes: number): void {
    this.#maker.fit(freeBytes);
  }

  get isShort(): boolean {
    return this.#maker.isShort;
  }

  /**
   * Whether the path of the current file still names that file. Undefined if that is unknown, because
   * the disk has failed to say, or the journal has closed the file meanwhile.
   */
  async isInPlace(): Promise<boolean | undefined> {
    const segment = this.#segments.findLast(({ isRenamed }) => isRenamed);
    const file = segment?.file;
    const isThere = await (segment && file?.isAt(segment.path).catch(() => undefined));
    return segment?.file === file ? isThere : undefined;
  }

  /** Returns statistics about the journal. */
  usage(): JournalUsage {
    const segments = this.#segments;
    return {
      segments: segments.length,
      diskBytes: this.#diskBytes,
      oldestSegment: segments[0]?.sequence ?? 0,
      newestSegment: segments.at(-1)?.sequence ?? 0,
      segmentsRemoved: this.#retention.removed,
      batches: this.#batches,
      syncs: this.#writer.syncs,
      bytesWritten: this.#writer.bytes,
      bytesCopiedForward: this.#retention.copiedBytes,
    };
  }

  /**
   * Makes all records durable and ends all background work.
   * @throws the error of a write or sync that has failed, now or earlier
   */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    try {
      await this.#retention.stop();
      await this.#settle();
      // Another write marks the last batch as synced. Otherwise, later damage to it would look like
      // an incomplete write.
      await this.#settle();
    } finally {
      await this.#release();
    }
  }

  async #release(): Promise<void> {
    this.#closed = true;
    await this.#retention.stop();
    await this.#readBack.stop();
    try {
      await this.#maker.close();
    } finally {
      for (const segment of this.#segments) segment.close();
    }
  }

  /** Begins a new segment, so that the current one can be deleted once no group needs it. */
  async endSegment(): Promise<void> {
    this.#rotate(0);
    await this.#settle();
    this.#retention.hurry();
  }

  /** Makes all records durable, even with `sync: false`. Writes at least an empty batch. */
  async #settle(): Promise<void> {
    if (!this.#batch.begin(0)) {
      this.#rotate(0);
      this.#batch.begin(0);
    }
    await this.#flush(true);
  }

  #flush(mustSync: boolean): Promise<void> | undefined {
    const part = this.#batch.end();
    if (part) {
      part.ticket = ++this.#ticket;
      this.#batches++;
      this.#batchHasHardState = false;
      this.#writer.write(part);
    }
    return this.#writer.wait(this.#ticket, mustSync);
  }

  #reserveInNext(length: number, own?: Slice): Slice {
    if (length > RECORD_PAYLOAD_BYTES_MAX) {
      throw new RangeError(`a record holds at most ${RECORD_PAYLOAD_BYTES_MAX} bytes`);
    }
    this.#rotate(recordBytes(length));
    const space = this.#batch.reserve(length, own);
    if (space === undefined) throw new Error("invariant: a new segment has room for one record");
    return space;
  }

  #put(
    payload: Uint8Array,
    group: number,
    kind: number,
    flags: number,
    index: number,
    term: number,
  ): number {
    const space = this.reserve(payload.length);
    space.slab.bytes.set(payload, space.start);
    return this.#batch.seal(space, group, kind, flags, index, term);
  }

  /** Adds the position of the last entry to the group's index. */
  #point(track: GroupTrack, index: number, bytes: number): void {
    track.nextPoint = track.segmentBytes + POINT_STRIDE_BYTES;
    track.places.record(this.#batch.segment, index, this.#batch.position - bytes);
  }

  #copy({ group, kind, index, term }: RecordHeader, payload: Uint8Array): void {
    const bytes = this.#put(payload, group, kind, ENTRY_COPIED, index, term);
    const track = this.#track(group);
    track.places.place(this.#batch.segment, index, this.#batch.position - bytes, bytes);
    track.segmentLast = Math.max(track.segmentLast, index);
    track.segmentBytes += bytes;
  }

  #replaceFrom(track: GroupTrack, index: number): void {
    if (index > track.last || index <= track.markIndex) {
      const { group, markIndex, last } = track;
      throw new Error(
        `invariant: group ${group} goes on from ${markIndex}..${last}, not at ${index}`,
      );
    }
    track.truncate(index);
    this.#cutPins(track.group, index - 1);
  }

  /**
   * Records that a group's log was truncated after `last`, so later entries keep no segment
   * alive.
   */
  #cutPins(group: number, last: number): void {
    for (const { pins } of this.#segments) {
      const pin = pins.get(group);
      if (pin && pin.last > last) pin.last = last;
    }
  }

  #rotate(need: number): void {
    const { segment, position } = this.#batch;
    const part = this.#batch.end();
    if (part) this.#writer.write(part);
    segment.end = this.#batch.position;
    for (const track of this.#tracks.values()) {
      if (track.segmentLast > 0) {
        segment.pins.set(track.group, { last: track.segmentLast, bytes: track.segmentBytes });
      }
      track.segmentLast = 0;
      track.segmentBytes = 0;
      track.nextPoint = 0;
      track.places.endSegment(track.last, position);
    }
    const size = this.#maker.isShort ? SHORT_SEGMENT_BYTES : this.#segmentBytes;
    this.#beginSegment(position, Math.min(size, this.#segmentBytes), need);
  }

  #beginSegment(previousEnd: number, size: number, need: number): void {
    const { random, directory, number } = this.#options;
    const beginning = beginningOf(this.#tracks.values());
    const sequence = this.#batch.segment.sequence + 1;
    const path = `${directory}/${segmentName(number, sequence)}`;
    const least = beginning.length + WRITE_HEADER_BYTES + Math.max(need, RECORD_HEADER_BYTES);
    const segment = new Segment(sequence, path, saltFrom(random), Math.max(size, least));
    this.#segments.push(segment);
    this.#diskBytes += segment.size;
    this.#headers.set(segment, headerOf(segment, beginning, number, previousEnd));
    this.#maker.assignFile(segment);
    if (segment.file) this.#equipped(segment);
    this.#writer.write(restatementOf(segment, beginning));
    this.#batch.moveTo(segment, beginning.length);
  }

  #equipped(segment: Segment): void {
    const header = this.#headers.get(segment);
    this.#headers.delete(segment);
    if (header) this.#writer.writeHeader(segment, header);
    this.#writer.drain();
  }

  #placed(segment: Segment): void {
    for (const older of this.#segments) {
      if (older === segment) break;
      older.close();
    }
    this.#retention.hurry();
  }

  #gone(segment: Segment): void {
    this.#diskBytes -= segment.size;
    for (const { places } of this.#tracks.values()) places.release(segment);
  }

  #track(group: number): GroupTrack {
    let track = this.#tracks.get(group);
    if (track === undefined) {
      track = new GroupTrack(group);
      this.#tracks.set(group, track);
    }
    return track;
  }
}

function saltFrom(random: Random): number {
  const bytes = random.bytes(4);
  // The salt seeds the checksums of records. It must not be 0, because a client could then compute
  // the checksums and forge records.
  return (new DataView(bytes.buffer, bytes.byteOffset).getUint32(0) | 1) >>> 0;
}
