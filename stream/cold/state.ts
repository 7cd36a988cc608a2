/**
 * The cold tier of a group: its objects, which data is in them or still hot, and queries for
 * flushing, deleting and reading.
 *
 * @module
 */

import type { CreateStream, ForkProof, ObjectName } from "../commands.ts";
import { finalKeyOf, isDraft } from "../copies/drafts.ts";
import { positionAt } from "../gaps.ts";
import { chunkBytes, StreamLog } from "../hot/log.ts";
import { invariant } from "../invariant.ts";
import type { StreamSnapshot } from "../outcomes.ts";
import type { StreamMap } from "../parking/stream_map.ts";
import { isBoundary, type KnownEnds, noneKnown } from "../read/boundaries.ts";
import type { ColdPiece } from "../read/read_plan.ts";
import {
  earliestOf,
  type ExportHook,
  factsOf,
  rareOf,
  type SpareState,
  type Stream,
  updateSize,
} from "../stream.ts";
import type { Slice, StreamKey } from "../types.ts";
import { type CutRefusal, proveCut } from "../write/fork_cut.ts";
import { type Flushable, type FlushOptions, type FlushPlan, planFlush } from "./flush_plan.ts";
import { HotQueue } from "./hot_queue.ts";
import { Objects, type ObjectView, pieceOf } from "./objects.ts";
import { packedObject, PackedRanges, type PlacedRange } from "./packed_ranges.ts";
import { type ColdRange, packedBytes } from "./ranges.ts";
import { fragmentsOf, isFragmented, streamsUsing } from "./repack_plan.ts";
import { logOf, rangeNameOf, SmallObject } from "./small_objects.ts";

/** Number of streams and ranges that {@linkcode ColdState.ranges} checks per step. */
const SCANNED_PER_STEP = 100;

/**
 * Maximum size of the set `fragmented`. If the set is full, a stream isn't added, but is checked
 * again at its next flush.
 */
const FRAGMENTED_MAX = 4_096;

/** A range of a stream in an object. */
export interface StreamRange {
  readonly key: StreamKey;
  readonly incarnation: string;
  readonly piece: ColdPiece;
}

/** Flushed data that is still in memory. */
export interface PinnedRange {
  /** The object's number. `at` is the position of the range in that object. */
  readonly number: number;
  readonly at: number;
  readonly log: StreamLog;
}

/** Forks that inherit data of a log, in order of creation. */
interface InheritingForks {
  readonly forks: Set<Stream>;
  /** The fork that needed the data at the last check. It probably still does, so check it first. */
  found: Stream | undefined;
}

/** The parts of the group's state that the cold tier reads and changes. */
interface HotState {
  readonly streams: StreamMap;
  readonly stampMs: number;
  readonly exportHook: ExportHook | undefined;
  hotBytes: number;
  hotFootprint: number;
  recount(stream: Stream): void;
}

/**
 * Tracks which data of a group is in objects, and which is waiting to be flushed.
 *
 * If each node has its own store, a reference is committed before the object is written. So a
 * replica _pins_ flushed data: it keeps the data in memory until its own copy of the object is
 * durable. Pinned data is part of exports, but not of hashes, because it differs between replicas.
 */
export class ColdState {
  private readonly state: HotState;
  readonly pinsFlushed: boolean;
  readonly objects: Objects;
  /** Streams with hot data. Not replicated. */
  readonly hot: HotQueue<Stream> = new HotQueue();
  /** Streams with many short ranges, see `repack_plan.ts`. `takeFragments()` drains this set. */
  readonly fragmented: Set<StreamKey> = new Set();
  /** Flushed data that is still kept in memory (pinned), by object number and position in it. */
  readonly #pinned = new Map<number, Map<number, StreamLog>>();
  /** For each log, the forks that inherit data from it. */
  readonly #heirs = new Map<StreamLog, InheritingForks>();
  /** Total size of the messages that were flushed but are still kept in memory. */
  pinnedBytes = 0;

  constructor(state: HotState, pinsFlushed: boolean) {
    this.state = state;
    this.objects = new Objects(state);
    this.pinsFlushed = pinsFlushed;
  }

  /** The number for the next object. It was never used, and isn't barred from use. */
  get nextNumber(): number {
    return this.objects.nextNumber;
  }

  /** No new object may use a number below this one. */
  get watermark(): number {
    return this.objects.watermark;
  }

  /** Group time of the oldest hot data, in whole seconds. undefined without hot data. */
  get oldestHotMs(): number | undefined {
    const ofStreams = this.hot.oldestMs, ofObjects = this.objects.small.queue.oldestMs;
    return ofObjects === undefined ? ofStreams : Math.min(ofObjects, ofStreams ?? Infinity);
  }

  /** Returns the data for the next flush, starting with the oldest. */
  planFlush(options: FlushOptions): FlushPlan {
    return planFlush(this.#flushable(options), options);
  }

  *#flushable({ skips }: FlushOptions): Generator<Flushable, void, void> {
    for (const one of this.hot.mergedWith(this.objects.small.queue)) {
      if (one instanceof SmallObject) {
        const name = rangeNameOf(one.number);
        if (!skips?.(name.key)) yield { ...name, log: one.hot && logOf(one.hot) };
      } else if (!skips?.(one.key) && !this.#followsHotData(one)) yield one;
    }
  }

  /**
   * Returns where the bytes of a small object are: in memory, or at a position in another object.
   * Returns undefined if nothing refers to it any more.
   */
  locate(number: number): Uint8Array | { object: ObjectName; at: number } | undefined {
    const small = this.objects.small.get(number);
    if (small === undefined || small.hot !== undefined) return small?.hot;
    const { within, at } = small;
    const pinned = this.findPinned(within, at);
    if (pinned !== undefined) return chunkBytes(pinned, 0);
    const { term, objectBytes: length } = this.#smallRange(small).piece;
    return { object: { number: within, term, length }, at };
  }

  /**
   * Whether `stream` is a draft whose data will be appended to an existing copy that still has hot
   * data. That copy has to be flushed first, see `copies/extension.ts`.
   */
  #followsHotData(stream: Stream): boolean {
    const copy = isDraft(stream.key)
      ? this.state.streams.resident.get(finalKeyOf(stream.key))
      : undefined;
    return copy?.tail === earliestOf(stream) && (copy.log?.chunks ?? 0) > 0;
  }

  /** Returns the objects that have been unreferenced since `untilMs` or earlier. */
  unreferenced(untilMs: number): ObjectView[] {
    const found: ObjectView[] = [];
    for (const object of this.objects.all()) {
      if ((object.unreferencedMs ?? Infinity) <= untilMs) found.push({ ...object });
    }
    return found;
  }

  /**
   * Returns the objects with at most `liveBytesMax` live bytes, or a live fraction of at most
   * `liveShareMax`, sorted by live bytes. Skips unreferenced objects and StreamSnapshots.
   */
  sparse(liveBytesMax: number, liveShareMax: number, limit: number): ObjectView[] {
    const found: ObjectView[] = [];
    for (const object of this.objects.all()) {
      const { references, liveBytes, length, isSnapshot } = object;
      if (references === 0 || isSnapshot) continue;
      if (liveBytes <= liveBytesMax || liveBytes <= length * liveShareMax) {
        found.push({ ...object });
      }
    }
    found.sort((a, b) => a.liveBytes - b.liveBytes || a.number - b.number);
    return found.slice(0, limit);
  }

  /**
   * Returns all ranges in these objects, by stream and offset. This checks every stream and small
   * object, in steps of `perStep`. Streams can change between the steps. The outcome of a repack
   * shows which ranges were still valid.
   *
   * @param withParked if false, leaves out parked streams and small objects
   */
  *ranges(
    numbers: ReadonlySet<number>,
    perStep: number = SCANNED_PER_STEP,
    withParked: boolean = true,
  ): Generator<StreamRange[], void, void> {
    let found: StreamRange[] = [];
    let left = perStep;
    for (const stream of streamsUsing(this.state.streams, numbers, withParked)) {
      const cold = stream?.log?.cold?.view();
      const count = cold === undefined ? 0 : cold.count;
      for (let i = -1; i < count; i++) {
        const isSelected = i >= 0 && cold !== undefined && numbers.has(cold.objectOf(i));
        if (isSelected && stream && this.objects.get(cold.objectOf(i)) !== undefined) {
          found.push(this.#streamRange(stream, cold.range(i)));
        }
        if (--left > 0) continue;
        yield found;
        found = [];
        left = perStep;
      }
    }
    for (const small of withParked ? this.objects.small.all() : []) {
      if (numbers.has(small.within)) found.push(this.#smallRange(small));
      if (--left > 0) continue;
      yield found;
      found = [];
      left = perStep;
    }
    yield found;
  }

  /** Yields the ranges to merge for each stream in `fragmented`, and empties that set. */
  *takeFragments(): Generator<StreamRange[], void, void> {
    for (const key of [...this.fragmented]) {
      this.fragmented.delete(key);
      const stream = this.state.streams.peek(key);
      if (stream !== undefined) {
        yield fragmentsOf(stream).map((range) => this.#streamRange(stream, range));
      }
    }
  }

  /**
   * Adds a stream to `fragmented` if it has many short ranges. Call this after adding cold ranges.
   */
  noteFragments(stream: Stream): void {
    if (this.fragmented.size < FRAGMENTED_MAX && isFragmented(stream)) {
      this.fragmented.add(stream.key);
    }
  }

  #streamRange({ key, incarnation }: Stream, range: ColdRange): StreamRange {
    return { key, incarnation, piece: pieceOf(this.objects, range, range.from, range.to) };
  }

  #smallRange({ number, length, within, at }: SmallObject): StreamRange {
    const range = { from: 0, to: length, number: within, at, rowBytes: 0, firstMs: 0, lastMs: 0 };
    return { ...rangeNameOf(number), piece: pieceOf(this.objects, range, 0, length) };
  }

  /**
   * Checks whether creating a fork needs a proof, because its offsets are in objects.
   *
   * @param known returns the message ends of ranges that were already read
   * @returns the proof for the command; or a range whose message lengths must be read first (see
   * `decodeRow`); or an error; or undefined if no proof is needed
   */
  proveFork(
    fork: NonNullable<CreateStream["fork"]>,
    known: KnownEnds,
  ): ForkProof | CutRefusal | { readonly wanted: ColdPiece } | undefined {
    const found = proveCut(this.state.streams.get(fork.source), fork, known);
    if (found === undefined || !("unknown" in found)) return found;
    const { unknown } = found;
    return { wanted: pieceOf(this.objects, unknown, unknown.from, unknown.to) };
  }

  /**
   * Checks that a snapshot's offset is a message boundary if it lies in cold data. Works like
   * {@linkcode ColdState.proveFork}.
   */
  proveBoundary(
    key: StreamKey,
    asked: number,
    known: KnownEnds,
  ): { readonly incarnation: string } | CutRefusal | { readonly wanted: ColdPiece } | undefined {
    const stream = this.state.streams.get(key);
    if (stream?.log === undefined) return undefined;
    const offset = positionAt(stream.gaps, asked);
    if (offset > stream.tail) return undefined;
    if (typeof isBoundary(stream.log, offset, noneKnown) === "boolean") return undefined;
    const found = isBoundary(stream.log, offset, known);
    if (found === true) return { incarnation: stream.incarnation };
    if (found === false) return { refused: "offset_not_boundary", facts: factsOf(stream) };
    const { unknown } = found;
    return { wanted: pieceOf(this.objects, unknown, unknown.from, unknown.to) };
  }

  /** Returns the objects whose data stays in memory until this replica has a durable copy. */
  pinnedObjects(): number[] {
    return [...this.#pinned.keys()];
  }

  /** Whether data of the object is still in memory. */
  isPinned(number: number): boolean {
    return this.#pinned.has(number);
  }

  /** Returns the data of a flushed range if it is still in memory. */
  findPinned(number: number, at: number): StreamLog | undefined {
    return this.#pinned.get(number)?.get(at);
  }

  *pinned(): Generator<PinnedRange, void, void> {
    for (const [number, ranges] of this.#pinned) {
      for (const [at, log] of ranges) yield { number, at, log };
    }
  }

  /** Returns the bytes of an object that is still in memory. They are the same on all replicas. */
  pinnedPayload(number: number): Generator<Slice, void, void> {
    return packedObject(this.objects.get(number)?.length ?? 0, this.#placed(number));
  }

  /** Returns an object whose data is still in memory, as the stream ranges that it consists of. */
  pinnedRanges(number: number): PackedRanges {
    return new PackedRanges(this.objects.get(number)?.length ?? 0, this.#placed(number));
  }

  #placed(number: number): PlacedRange[] {
    const ranges = [...this.#pinned.get(number)?.entries() ?? []].sort(([a], [b]) => a - b);
    return ranges.map(([at, log]) => ({ at, log, from: log.start, to: log.end }));
  }

  /** Replaces a stream's hot data up to the end of `range` with a reference to the object. */
  flush(stream: Stream, range: ColdRange): void {
    invariant(
      range.from === stream.log?.start && range.to <= stream.tail,
      "a flush takes the oldest hot data",
    );
    this.state.exportHook?.preserve(stream);
    const taken = this.#takeHot(stream, range.to);
    this.refer(stream, range);
    this.noteFragments(stream);
    if (this.pinsFlushed) this.pin(range.number, range.at, taken);
    if (range.from >= earliestOf(stream)) return;
    this.trim(stream);
    this.state.recount(stream);
  }

  /** Removes the hot data before `to` from a stream. */
  #takeHot(stream: Stream, to: number): StreamLog {
    const { log } = stream;
    if (log === undefined) throw new Error("the stream has no hot data");
    this.state.hotBytes -= to - log.start;
    const before = log.footprint;
    const taken = log.takeBefore(to);
    this.state.hotFootprint += log.footprint - before;
    // What is left waits behind the other streams.
    this.hot.remove(stream);
    if (log.chunks > 0) this.hot.add(stream, this.state.stampMs);
    return taken;
  }

  /**
   * Removes data before the earliest offset of a stream, unless a fork still inherits it. If a fork
   * needs a part of the hot data, all of that data stays until it is flushed.
   */
  trim(stream: Stream): void {
    const { log } = stream;
    if (log === undefined) return;
    const limit = earliestOf(stream);
    const { cold } = log;
    const below = cold === undefined ? 0 : cold.indexAt(limit);
    const isHot = log.chunks > 0 && log.start < limit;
    const to = isHot ? log.lastBoundary(Math.min(limit, log.end)) : log.start;
    if (below === 0 && to <= log.start) return;
    this.state.exportHook?.preserve(stream);
    const dropped = cold?.drop(below, (range) => this.#isInherited(log, range.from, range.to)) ??
      [];
    for (const range of dropped) this.dropRange(range);
    if (to <= log.start || this.#isInherited(log, log.start, limit)) return;
    this.#takeHot(stream, to);
  }

  /**
   * Trims a stream and its chain of fork sources, because the stream may have been the last fork
   * that needed their data.
   */
  trimUpwards(stream: Stream): void {
    for (let next: Stream | undefined = stream; next !== undefined;) {
      this.trim(next);
      this.state.recount(next);
      next = next.rare?.fork?.source;
    }
  }

  /** Lets a fork share the first `bytes` bytes of its source's log. */
  inherit(fork: Stream, source: StreamLog, bytes: number): void {
    const log = fork.log = StreamLog.inheriting(source, bytes);
    fork.tail = bytes;
    const { origin = source } = log;
    const heirs = this.#heirs.get(origin);
    if (heirs === undefined) this.#heirs.set(origin, { forks: new Set([fork]), found: fork });
    else heirs.forks.add(fork);
  }

  #removeFork(fork: Stream, { origin }: StreamLog): void {
    const heirs = origin && this.#heirs.get(origin);
    if (origin === undefined || heirs === undefined) return;
    heirs.forks.delete(fork);
    if (heirs.found === fork) heirs.found = undefined;
    if (heirs.forks.size === 0) this.#heirs.delete(origin);
  }

  /**
   * Whether any fork still needs this range of a log. A fork that has forks of its own counts as
   * needing all the data that it has inherited.
   */
  #isInherited(log: StreamLog, from: number, to: number): boolean {
    const heirs = this.#heirs.get(log);
    if (heirs === undefined) return false;
    const needs = (fork: Stream) => {
      const first = (fork.rare?.forks ?? 0) > 0 ? 0 : earliestOf(fork);
      return first < to && (fork.log?.inherited ?? 0) > from;
    };
    if (heirs.found !== undefined && needs(heirs.found)) return true;
    for (const fork of heirs.forks) {
      if (!needs(fork)) continue;
      heirs.found = fork;
      return true;
    }
    return false;
  }

  setSnapshot(stream: Stream, snapshot: StreamSnapshot | undefined): void {
    const old = stream.rare?.snapshot;
    if (snapshot !== undefined) {
      rareOf(stream).snapshot = snapshot;
      this.objects.refer(snapshot.number, snapshot.length, true);
    }
    if (old !== undefined) this.objects.drop(old.number, old.length, this.state.stampMs);
  }

  /**
   * Removes the stored state and the failure of a fold, because it starts again with another function
   * or StreamSnapshot.
   */
  forgetFolded(stream: Stream): void {
    if (stream.rare?.folded === undefined) return;
    this.state.exportHook?.preserve(stream);
    this.dropStored(stream);
    stream.rare.folded = undefined;
  }

  /** Removes the reference to the stored state of a stream's fold, if any. */
  dropStored({ rare }: Stream): void {
    const stored = rare?.folded?.stored;
    if (stored !== undefined) this.objects.drop(stored.number, stored.length, this.state.stampMs);
  }

  /** Sets or removes a stream's spare state, which is the stored state of a previous fold. */
  setSpare(stream: Stream, spare: SpareState | undefined): void {
    const old = stream.rare?.spare;
    if (old === spare) return;
    this.state.exportHook?.preserve(stream);
    rareOf(stream).spare = spare;
    if (spare !== undefined) this.objects.refer(spare.number, spare.length, true);
    if (old !== undefined) this.objects.drop(old.number, old.length, this.state.stampMs);
  }

  /** Sets or removes a stream's checkpoint. */
  setCheckpoint(stream: Stream, checkpoint: StreamSnapshot | undefined): void {
    const old = stream.rare?.checkpoint;
    if (old === checkpoint) return;
    this.state.exportHook?.preserve(stream);
    rareOf(stream).checkpoint = checkpoint;
    if (checkpoint !== undefined) this.objects.refer(checkpoint.number, checkpoint.length, true);
    if (old !== undefined) this.objects.drop(old.number, old.length, this.state.stampMs);
    updateSize(stream);
  }

  /** Appends `range` to a stream's cold ranges, and counts it as a reference to its object. */
  refer(stream: Stream, range: ColdRange): void {
    (stream.log ??= new StreamLog()).obtainCold().push(range);
    this.objects.refer(range.number, packedBytes(range));
  }

  /** Keeps flushed data in memory. */
  pin(number: number, at: number, log: StreamLog): void {
    const ranges = this.#pinned.get(number) ?? new Map<number, StreamLog>();
    this.#pinned.set(number, ranges.set(at, log));
    this.pinnedBytes += log.end - log.start;
    this.state.hotFootprint += log.footprint;
  }

  /** Removes the data of an object from memory, after this replica's copy became durable. */
  unpin(number: number): void {
    const logs = this.#pinned.get(number)?.values() ?? [];
    this.#pinned.delete(number);
    for (const log of logs) {
      this.pinnedBytes -= log.end - log.start;
      this.state.hotFootprint -= log.footprint;
    }
  }

  /** Removes all data of a stream that has ended. */
  end(stream: Stream): void {
    this.dropStored(stream);
    this.setSpare(stream, undefined);
    this.setSnapshot(stream, undefined);
    const { log } = stream;
    if (log === undefined) return;
    stream.log = undefined;
    this.#removeFork(stream, log);
    this.hot.remove(stream);
    this.state.hotBytes -= log.end - log.start;
    this.state.hotFootprint -= log.footprint;
    const { cold } = log;
    for (let i = 0; cold !== undefined && i < cold.count; i++) this.dropRange(cold.range(i));
  }

  /** Releases a range's reference to its object. */
  dropRange(range: ColdRange): void {
    this.objects.drop(range.number, packedBytes(range), this.state.stampMs);
  }
}
