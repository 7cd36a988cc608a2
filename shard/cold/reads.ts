import { Buffer } from "node:buffer";
import {
  COLD_READ_BYTES_MAX,
  COLD_READ_TIMEOUT_MS,
  type Completion,
  fitsRoom,
  type Group,
  headOf,
  type MaybePromise,
  READ_SOURCE,
  type ReadRequest,
  type ReadResult,
  SMALL_READ_BYTES,
  type Unavailable,
} from "../../group/mod.ts";
import { type Clock, inParallel, type LogLine } from "../../io/mod.ts";
import { ColdError, type ColdObject, objectKey } from "../../storage/cold/mod.ts";
import {
  type ColdPiece,
  countBack,
  decodeTimes,
  type ObjectName,
  type ReadPlan,
  seekIn,
  settleRead,
  type Slice,
  sliceOf,
  type TimeRuns,
} from "../../stream/mod.ts";
import { Semaphore } from "../semaphore.ts";
import type { ColdCounters } from "./facts.ts";
import {
  failureOf,
  fillFrom,
  type FillOptions,
  isDamage,
  pinnedRange,
  ReadFailures,
  type Repair,
  repairIfDamaged,
  withRepair,
} from "./object_bytes.ts";
import {
  aheadOf,
  coldPieces,
  type ColdPlan,
  isCold,
  owned,
  ownResult,
  RangeRows,
} from "./ranges.ts";
import type { ColdTier } from "./tier.ts";

/** While the limit for all reads is reached, small ones can have this many more bytes in flight. */
const OVERFLOW_BYTES_MAX = 8 << 20;
/** Maximum number of reads that wait for each limit. Each needs little more than its request. */
const READS_WAITING_MAX = 8_192;
/**
 * Pieces of one result that are fetched at the same time. The store gets fewer requests, because
 * adjacent blocks are fetched together.
 */
const PIECES_AT_A_TIME = 8;
/**
 * Size of the cache for the decoded message ends of ranges. It holds about a hundred ranges if
 * messages have 200 B.
 */
const ROWS_BYTES_MAX = 4 << 20;
/** Most attempts of a read whose objects are replaced in the meantime. */
const ATTEMPTS_MAX = 4;

const OVERLOADED: Unavailable = { unavailable: "overloaded" };
const STOPPING: Unavailable = { unavailable: "stopping" };

/** A group that plans reads: this node's replica, or another node's. */
export interface PlanningGroup {
  readonly id: number;
  /**
   * Reads a stream, and passes the result through `complete`. `ColdReads` only passes callbacks
   * that don't fetch cold data.
   */
  read(request: ReadRequest, complete: Completion): MaybePromise<ReadResult>;
}

/** Options of {@linkcode ColdReads}. */
export interface ColdReadsOptions {
  readonly tier: ColdTier;
  readonly clock: Clock;
  readonly counters: ColdCounters;
  /** Logs a line for the operator. */
  readonly log: LogLine;
  /** Replaces a damaged object with another node's copy. Undefined if no other node has copies. */
  readonly repair?: Repair;
}

/**
 * Fetches data from objects for reads, proofs, snapshots and range reads. Failures are returned as
 * results; only work in {@linkcode ColdReads.runLimited} can throw them.
 */
export class ColdReads {
  readonly #tier: ColdTier;
  readonly #clock: Clock;
  readonly #counters: ColdCounters;
  readonly #repair: Repair | undefined;
  readonly #failures: ReadFailures;
  readonly #semaphore = new Semaphore(COLD_READ_BYTES_MAX, READS_WAITING_MAX);
  /** Keeps small reads from waiting behind large ones. On its own, it would throttle a crowd. */
  readonly #overflow = new Semaphore(OVERFLOW_BYTES_MAX, READS_WAITING_MAX);
  readonly #underWay = new Set<AbortController>();
  readonly #rows = new RangeRows(ROWS_BYTES_MAX);
  #closed = false;

  constructor({ tier, clock, counters, log, repair }: ColdReadsOptions) {
    this.#tier = tier;
    this.#clock = clock;
    this.#counters = counters;
    this.#repair = repair;
    this.#failures = new ReadFailures(log);
  }

  /** Whether `close()` was called. New reads are then rejected. */
  get closed(): boolean {
    return this.#closed;
  }

  /** Why a read failed within the last minute; undefined if none did. */
  get recentFailure(): string | undefined {
    return this.#failures.recent(this.#clock.monotonicMs());
  }

  /** The errors of recent reads, each with its age in seconds. */
  get failedReads(): [code: string, age: number][] {
    return this.#failures.errors.list(this.#clock.monotonicMs());
  }

  /** Aborts all reads in progress. They end with `stopping`. */
  close(): void {
    this.#closed = true;
    for (const aborting of this.#underWay) aborting.abort(STOPPING);
  }

  /** Ends all reads in progress with `cold_unavailable`, because the store fails on this node. */
  abortAsUnavailable(): void {
    const { name } = this.#tier.store;
    for (const aborting of this.#underWay) {
      aborting.abort(new ColdError("unavailable", name, undefined, "it fails on this node"));
    }
  }

  /**
   * Returns a read's result with all of its bytes in memory, unless they exceed the request's
   * `room`. Call this before any more entries are applied. A result that needs no object is
   * returned unchanged.
   */
  readonly complete = (
    group: PlanningGroup,
    request: ReadRequest,
    result: ReadResult,
  ): MaybePromise<ReadResult> => {
    if (!isCold(result)) return result;
    const length = result.plan.next - result.plan.from;
    const fits = fitsRoom(request.room, READ_SOURCE.store, length, this.#bytesUnderWay);
    const omitBytes = request.omitBytes === true || !fits;
    const bytes = omitBytes ? 0 : length;
    // If the limit for cold reads makes this read wait, discard the plan. A new plan is made once
    // the read is admitted.
    const acquired = this.tryAcquire(bytes);
    const plan = acquired && ownPlan(result, omitBytes);
    return this.runLimited<ReadResult>(
      bytes,
      acquired,
      (signal) => this.#read(group, { ...request, omitBytes }, plan, signal),
    );
  };

  /** The bytes that reads are fetching; infinite if others already have to wait. */
  get #bytesUnderWay(): number {
    return this.#semaphore.waiting > 0 ? Infinity : this.#semaphore.size;
  }

  /**
   * Returns where the messages of a range end, counted from the range's beginning. Used to prove
   * that an offset is a message boundary.
   */
  ends(group: Group, piece: ColdPiece, timeoutMs: number): Promise<Uint32Array | Unavailable> {
    const { number, term, objectBytes, at, rowBytes } = piece;
    const read = async (signal: AbortSignal) => {
      // Proofs must have the same result on every replica, so the state asks for rows even if they
      // are pinned here.
      const row = pinnedRange(
        group.state.cold,
        { number, term, length: objectBytes },
        at,
        rowBytes,
      );
      if (row !== undefined) return this.#decode(group.id, piece, row);
      return await this.endsOf(group.id, piece, signal);
    };
    return this.runLimited(rowBytes, undefined, read, timeoutMs);
  }

  /** Bytes of an object, for the question `fetch`. */
  fetch(
    group: Group,
    name: ObjectName,
    offset: number,
    length: number,
  ): Promise<Uint8Array | Unavailable> {
    const object = this.#tier.object(group.id, name);
    const fetch = (signal: AbortSignal) =>
      withRepair(this.#repair, object, async () => {
        const pinned = pinnedRange(group.state.cold, name, offset, length);
        if (pinned !== undefined) return pinned;
        const bytes = toBeFilled(length);
        await this.#fill(object, offset, bytes, { signal, until: offset + 2 * length });
        return bytes;
      }, signal);
    return this.runLimited(length, undefined, fetch);
  }

  /** Bytes of an object of a group that has no replica here. */
  fetchStored(
    group: number,
    name: ObjectName,
    offset: number,
    length: number,
  ): Promise<Uint8Array | Unavailable> {
    return this.runLimited(length, undefined, async (signal) => {
      const bytes = toBeFilled(length);
      await this.fill(group, name, offset, bytes, { signal, until: offset + 2 * length });
      return bytes;
    });
  }

  /**
   * Fills `into` with bytes of an object from `offset` on. Repairs the object if necessary.
   *
   * @throws ColdError
   */
  fill(
    group: number,
    name: ObjectName,
    offset: number,
    into: Uint8Array,
    options: FillOptions,
  ): Promise<void> {
    const object = this.#tier.object(group, name);
    const fill = () => this.#fill(object, offset, into, options);
    return withRepair(this.#repair, object, fill, options.signal);
  }

  /** Ends of a range's messages, counted from its beginning. Repairs the object if necessary. */
  endsOf(group: number, piece: ColdPiece, signal?: AbortSignal): Promise<Uint32Array> {
    const object = this.#tier.objectOf(group, piece);
    return withRepair(this.#repair, object, () => this.#ends(group, piece, signal), signal);
  }

  /**
   * Returns where the messages of a cold piece end, counted from the piece's beginning, and when
   * they were appended.
   */
  async rowOf(
    group: number,
    piece: ColdPiece,
    signal?: AbortSignal,
  ): Promise<{ readonly ends: Uint32Array; readonly runs: TimeRuns }> {
    const ends = await this.endsOf(group, piece, signal);
    return { ends, runs: await this.#timesOf(group, piece, ends, signal) };
  }

  /**
   * Lets a read of this many bytes start immediately if there is room. Continue with
   * {@linkcode ColdReads.runLimited}.
   *
   * @returns the limit that counts the read; undefined if it has to wait
   */
  tryAcquire(bytes: number): Semaphore | undefined {
    if (this.#semaphore.tryAcquire(bytes)) return this.#semaphore;
    return isSmall(bytes) && this.#overflow.tryAcquire(bytes) ? this.#overflow : undefined;
  }

  /**
   * Runs work that reads this many bytes, within the limits for all cold reads. Failures are
   * returned as results.
   *
   * @param acquired the result of {@linkcode ColdReads.tryAcquire}, if that was called
   */
  async runLimited<T>(
    bytes: number,
    acquired: Semaphore | undefined,
    work: (signal: AbortSignal) => Promise<T>,
    timeoutMs: number = COLD_READ_TIMEOUT_MS,
  ): Promise<T | Unavailable> {
    acquired ??= this.tryAcquire(bytes);
    const limit = acquired ?? (isSmall(bytes) ? this.#overflow : this.#semaphore);
    let isRunning = acquired !== undefined;
    if (!isRunning && limit.isFull) return OVERLOADED;
    const aborting = new AbortController();
    const { signal } = aborting;
    this.#underWay.add(aborting);
    if (this.#closed) aborting.abort(STOPPING);
    const timer = this.#clock.setTimer(timeoutMs, () => aborting.abort(this.#timeout(timeoutMs)));
    try {
      if (!isRunning) await limit.acquire(bytes, signal);
      isRunning = true;
      signal.throwIfAborted();
      return await work(signal);
    } catch (reason) {
      if (reason === STOPPING || this.#closed) return STOPPING;
      this.#counters.readFailures++;
      this.#failures.report(reason, this.#clock.monotonicMs());
      return failureOf(reason);
    } finally {
      timer.cancel();
      this.#underWay.delete(aborting);
      if (isRunning) limit.release(bytes);
    }
  }

  /**
   * Executes a read, and plans it again if an object is damaged or missing. The object may have
   * been merged and deleted since the plan was made, in which case the new plan doesn't need it.
   */
  async #read(
    group: PlanningGroup,
    request: ReadRequest,
    first: ColdPlan | undefined,
    signal: AbortSignal,
  ): Promise<ReadResult> {
    let again: ReadRequest = { ...request, touch: false };
    const tried = new Set<string>();
    let plan = first;
    for (let attempt = 1;;) {
      if (plan === undefined) {
        const result = await group.read(again, ownResult);
        if (!isCold(result)) return result;
        plan = result.plan;
      }
      try {
        const { cold: { count, seek }, facts } = plan;
        if (seek !== undefined) {
          const ends = await this.#ends(group.id, seek.piece, signal);
          const runs = await this.#timesOf(group.id, seek.piece, ends, signal);
          const sought = seekIn(seek, facts.incarnation, ends, runs);
          again = { ...again, since: again.since && { ...again.since, sought } };
          plan = undefined;
          continue;
        }
        if (count === undefined) {
          return await this.#fetchAll(group, plan, request.omitBytes, signal);
        }
        const rows = count.ranges.map((piece) => this.#ends(group.id, piece, signal));
        const counted = countBack(count, await Promise.all(rows));
        if (typeof counted === "string") return { refused: counted, facts };
        // Plan the read again, and pass on how many messages were counted so far. That count stays
        // valid even if the bytes move to another object.
        again = { ...again, last: again.last && { ...again.last, counted } };
        plan = undefined;
      } catch (reason) {
        if (!isDamage(reason)) throw reason;
        const result = await group.read(again, ownResult);
        if (!isCold(result)) return result;
        plan = result.plan;
        const { key } = reason;
        const damaged = coldPieces(plan.cold).map((piece) => this.#tier.objectOf(group.id, piece))
          .find((object) => objectKey(object) === key);
        if (damaged === undefined) {
          if (++attempt > ATTEMPTS_MAX) throw reason;
          continue;
        }
        // Limit repairs to one per object, rather than one per read, because a new node may lack
        // all the objects that a read needs.
        if (tried.has(key)) throw reason;
        await repairIfDamaged(this.#repair, damaged, reason, signal);
        tried.add(key);
      }
    }
  }

  async #fetchAll(
    group: PlanningGroup,
    plan: ColdPlan,
    omitBytes: boolean | undefined,
    signal: AbortSignal,
  ): Promise<ReadResult> {
    const { startsIn, endsIn } = plan.cold;
    const starts = startsIn && this.#ends(group.id, startsIn, signal);
    const isSame = startsIn?.number === endsIn?.number && startsIn?.at === endsIn?.at;
    const ends = isSame ? starts : endsIn && this.#ends(group.id, endsIn, signal);
    const [startEnds, endEnds] = await Promise.all([starts, ends]);
    const settled = settleRead(plan, { startEnds, endEnds });
    if ("refused" in settled) return settled;
    const source = READ_SOURCE.store;
    const slices = omitBytes ? [] : await this.#slicesOf(group, settled, signal);
    return { plan: { ...headOf(settled), slices, source } };
  }

  /** Reads all bytes of a plan whose bounds are final. Whole blocks of the cache aren't copied. */
  async #slicesOf(
    group: PlanningGroup,
    { cold, from: start, next, facts }: ReadPlan,
    signal: AbortSignal,
  ): Promise<Slice[]> {
    const pieces = cold?.pieces ?? [];
    const found = pieces.map((piece): Slice[] => "slab" in piece ? [piece] : []);
    const atATime = Math.min(PIECES_AT_A_TIME, pieces.length);
    await inParallel(pieces.entries(), atATime, async ([index, piece]) => {
      if ("slab" in piece) return;
      const { at, rangeFrom, rowBytes, from, to } = piece;
      const goesOn = to === next && next < (cold?.end ?? facts.tail);
      const until = goesOn ? aheadOf(piece) : undefined;
      const options = { signal, until, isSmall: isSmall(next - start) };
      const object = this.#tier.objectOf(group.id, piece);
      const offset = at + rowBytes + from - rangeFrom;
      for await (const part of this.#tier.reader.read(object, offset, to - from, options)) {
        // A short view would keep much more than itself in memory.
        const isShort = part.buffer.byteLength > 2 * part.length;
        found[index]?.push(sliceOf(isShort ? new Uint8Array(part) : part));
      }
    });
    return found.flat();
  }

  async #ends(group: number, piece: ColdPiece, signal?: AbortSignal): Promise<Uint32Array> {
    const known = this.#rows.find(group, piece);
    if (known !== undefined) return known;
    return this.#decode(group, piece, await this.#row(group, piece, signal));
  }

  async #row(group: number, piece: ColdPiece, signal?: AbortSignal): Promise<Uint8Array> {
    const row = new Uint8Array(piece.rowBytes);
    await this.#fill(this.#tier.objectOf(group, piece), piece.at, row, { signal });
    return row;
  }

  async #timesOf(
    group: number,
    piece: ColdPiece,
    { length }: Uint32Array,
    signal?: AbortSignal,
  ): Promise<TimeRuns> {
    return decodeTimes(await this.#row(group, piece, signal), length, piece.firstMs);
  }

  #decode(group: number, piece: ColdPiece, row: Uint8Array): Uint32Array {
    const ends = this.#rows.decode(group, piece, row);
    if (ends !== undefined) return ends;
    const { at, rangeFrom, rangeTo } = piece;
    const key = objectKey(this.#tier.objectOf(group, piece));
    const detail = `the message lengths at byte ${at} do not add up to ${
      rangeTo - rangeFrom
    } bytes`;
    throw new ColdError("corrupt", this.#tier.store.name, key, detail);
  }

  #fill(
    object: ColdObject,
    offset: number,
    into: Uint8Array,
    options: FillOptions,
  ): Promise<void> {
    const { reader } = this.#tier;
    return fillFrom(reader, object, offset, into, { ...options, isSmall: isSmall(into.length) });
  }

  #timeout(timeoutMs: number): ColdError {
    const detail = `no response within ${timeoutMs} ms`;
    return new ColdError("unavailable", this.#tier.store.name, undefined, detail);
  }
}

/** Allocates memory without zeroing it. A fill overwrites all of it, or throws. */
function toBeFilled(length: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

function isSmall(bytes: number): boolean {
  return bytes <= SMALL_READ_BYTES;
}

function ownPlan(result: { readonly plan: ColdPlan }, omitBytes: boolean): ColdPlan | undefined {
  const copy = owned(result, omitBytes);
  return isCold(copy) ? copy.plan : undefined;
}
