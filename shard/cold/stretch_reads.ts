import type {
  Group,
  MaybePromise,
  RangeReadBroken,
  Stretch,
  StretchPlan,
  Unavailable,
} from "../../group/mod.ts";
import { type Clock, inParallel, type LogLine, pause } from "../../io/mod.ts";
import { ColdError } from "../../storage/cold/mod.ts";
import {
  addTime,
  type ColdMessages,
  endsWithin,
  type HotMessages,
  type MessagePlan,
  timesWithin,
} from "../../stream/mod.ts";
import type { Semaphore } from "../semaphore.ts";
import type { ColdReads } from "./reads.ts";

/** How many pieces of one stretch are fetched at once. */
const PIECES_AT_ONCE = 8;
/** Delays between retries while the store is unavailable. */
const PAUSES_MS = [100, 400];

type AbortableRangeRead = Pick<StretchPlan["session"], "broken" | "abort">;

/**
 * The plan for one stretch. One node can make the plan, and
 * another node can read the data.
 */
export interface PlannedStretch {
  readonly plan: Omit<MessagePlan, "facts">;
  readonly isLast: boolean;
}

/** A stretch whose hot data is in `bytes`, but whose cold data isn't fetched yet. */
interface PartialStretch extends PlannedStretch {
  readonly session: AbortableRangeRead;
  readonly bytes: Uint8Array;
  /**
   * For each piece of the plan: where its messages end, and when they were appended. For a cold
   * piece, this is filled in once the piece is fetched.
   */
  readonly rows: Pick<HotMessages, "ends" | "times">[];
}

/** Reads the stretches of range reads from memory and from objects. */
export class StretchReads {
  readonly #reads: ColdReads | undefined;
  readonly #clock: Clock;
  readonly #log: LogLine;

  /** @param reads reads objects; undefined if there are none */
  constructor(reads: ColdReads | undefined, clock: Clock, log: LogLine) {
    this.#reads = reads;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Returns the next stretch of a range read in a new buffer. Each stretch counts as one cold read,
   * which ends when the data is fetched, however long the client takes to receive it. A stretch
   * that is unavailable ends the range read.
   */
  next(group: Group, id: number): MaybePromise<Stretch | RangeReadBroken | Unavailable> {
    let coldBytes = 0;
    let waits = false;
    let acquired: Semaphore | undefined;
    const next = this.#nextStretch(group, id, (plan) => {
      if (!plan.pieces.some((piece) => "cold" in piece)) return true;
      coldBytes = plan.to - plan.from;
      acquired = this.#reads?.tryAcquire(coldBytes);
      waits = this.#reads !== undefined && acquired === undefined;
      // If the limit for cold reads makes this read wait, discard the plan. A new plan is made once
      // the read is admitted.
      return !waits;
    });
    if ("broken" in next) return next;
    const begun = waits ? undefined : begin(next);
    if (begun !== undefined && coldBytes === 0) return stretchOf(begun);
    return this.#complete(group.id, next.session, coldBytes, acquired, () => {
      if (begun !== undefined) return begun;
      const again = this.#nextStretch(group, id);
      return "broken" in again ? again : begin(again);
    });
  }

  /** Plans a range read's next stretch for another node, which then reads the objects itself. */
  plan(group: Group, id: number): PlannedStretch | RangeReadBroken {
    return this.#nextStretch(group, id);
  }

  /** Reads the data of a range read's stretch whose plan came from another node. */
  complete(
    group: number,
    { plan, isLast }: PlannedStretch,
  ): MaybePromise<Stretch | RangeReadBroken | Unavailable> {
    const session: AbortableRangeRead = {
      broken: undefined,
      abort(reason) {
        this.broken ??= reason;
        return undefined;
      },
    };
    const isCold = plan.pieces.some((piece) => "cold" in piece);
    const begun = begin({ plan, isLast, session });
    if (!isCold) return stretchOf(begun);
    return this.#complete(group, session, plan.to - plan.from, undefined, () => begun);
  }

  #nextStretch(group: Group, id: number, admits?: (plan: MessagePlan) => boolean) {
    return group.rangeReads.next(id, group.state, this.#clock.monotonicMs(), admits);
  }

  async #complete(
    group: number,
    session: AbortableRangeRead,
    coldBytes: number,
    acquired: Semaphore | undefined,
    begin: () => PartialStretch | RangeReadBroken,
  ): Promise<Stretch | RangeReadBroken | Unavailable> {
    const reads = this.#reads;
    if (reads === undefined) throw new Error("invariant: cold objects have a store");
    const found = await reads.runLimited(coldBytes, acquired, async (signal) => {
      const begun = begin();
      if ("broken" in begun) return begun;
      await this.#fetch(reads, group, begun, signal);
      return stretchOf(begun);
    });
    if (!("unavailable" in found)) return found;
    if (session.broken !== undefined) return { broken: session.broken };
    const reason = found.unavailable;
    if (reason !== "stopping") {
      this.#log(`ended a bootstrap of a stream in group ${group} early: ${reason}`, "warn");
    }
    session.abort("cannot read the data that the bootstrap needs");
    return found;
  }

  /** Reads the pieces that are in objects. */
  async #fetch(
    reads: ColdReads,
    group: number,
    begun: PartialStretch,
    signal: AbortSignal,
  ): Promise<void> {
    const { plan, session, bytes, rows } = begun;
    await inParallel(plan.pieces.entries(), PIECES_AT_ONCE, async ([at, piece]) => {
      if (!("cold" in piece)) return;
      const into = bytes.subarray(piece.from - plan.from, piece.to - plan.from);
      const fetch = () => fetchPiece(reads, group, piece, into, signal);
      rows[at] = await this.#retry(session, signal, fetch);
    });
  }

  /** Retries a read while the store is unavailable. */
  async #retry<T>(
    session: AbortableRangeRead,
    signal: AbortSignal,
    read: () => Promise<T>,
  ): Promise<T> {
    for (let tries = 0;; tries++) {
      try {
        return await read();
      } catch (reason) {
        const pauseMs = PAUSES_MS[tries];
        const passes = reason instanceof ColdError && reason.kind === "unavailable";
        if (!passes || pauseMs === undefined || session.broken !== undefined) throw reason;
        await pause(this.#clock, pauseMs, signal);
        signal.throwIfAborted();
      }
    }
  }
}

/** Reads a piece and returns the ends and times of its messages. @throws ColdError */
async function fetchPiece(
  reads: ColdReads,
  group: number,
  piece: ColdMessages,
  into: Uint8Array,
  signal: AbortSignal,
): Promise<Pick<HotMessages, "ends" | "times">> {
  const { number, term, objectBytes: length, at, rowBytes, rangeFrom } = piece.cold;
  const start = at + rowBytes + piece.from - rangeFrom;
  const { ends, runs } = await reads.rowOf(group, piece.cold, signal);
  const until = at + piece.cold.length;
  await reads.fill(group, { number, term, length }, start, into, { signal, until });
  return { ends: endsWithin(piece, ends), times: timesWithin(piece, ends, runs) };
}

/** Copies the hot data, because the plan is only valid until the next entry is applied. */
function begin(next: PlannedStretch & { readonly session: AbortableRangeRead }): PartialStretch {
  const { plan } = next;
  const bytes = new Uint8Array(plan.to - plan.from);
  const rows: PartialStretch["rows"] = [];
  for (const [i, piece] of plan.pieces.entries()) {
    if ("cold" in piece) continue;
    let at = piece.from - plan.from;
    for (const { slab, start, end } of piece.slices) {
      bytes.set(slab.bytes.subarray(start, end), at);
      at += end - start;
    }
    rows[i] = piece;
  }
  return { ...next, bytes, rows };
}

/** Assembles a finished stretch. Message ends count from the stretch's start. */
function stretchOf(
  { plan: { pieces, from }, bytes, rows, isLast }: PartialStretch,
): Stretch {
  const all = new Uint32Array(rows.reduce((sum, { ends }) => sum + ends.length, 0));
  const times: number[] = [];
  let at = 0;
  for (const [i, piece] of pieces.entries()) {
    const shift = piece.from - from;
    const row = rows[i];
    if (row === undefined) continue;
    for (const end of row.ends) all[at++] = end + shift;
    for (let pair = 0; pair < row.times.length; pair += 2) {
      addTime(times, (row.times[pair] as number) + shift, row.times[pair + 1] as number); // pairs
    }
  }
  return { bytes, ends: all, times, isLast };
}
