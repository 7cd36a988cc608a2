import type { Admission } from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { Share, type Task, type TaskQueue } from "./task_queue.ts";
import { EXPECTED_MS_MAX, SMALL_BODY_BYTES_MAX, type WaitingRoom } from "./waiting_room.ts";

/**
 * Work is measured in cost units. A small request costs 1, and so do `BYTES_PER_COST` request
 * bytes, or `SENT_BYTES_PER_COST` response bytes.
 */
export const BYTES_PER_COST: number = 8 * 1024;
export const SENT_BYTES_PER_COST: number = 32 * 1024;
/**
 * The work that a caller can do without queueing, where a small request costs 1: a burst of
 * `FREE_COST`, and then `FREE_PER_MS` per millisecond.
 */
const FREE_COST = 32;
const FREE_PER_MS = 0.2;
/** Once a busy caller slows down, its requests may skip the queue again within this time. */
const HEAVY_MS_MAX = 1_000;
/** How long a caller counts as active after a request. Some only send one every few seconds. */
const PRESENT_MS = 10_000;
/** Requests that queue longer than this are rejected. Long enough for an ordinary burst. */
const WAIT_MS_MAX = 5_000;
/**
 * The maximum number of queued writes per caller. Further writes are only queued if the
 * `WaitingRoom` has memory for them.
 */
export const WAITING_MAX = 4_096;
/** The capacity of the queue for all callers together is this number plus `waitingReadsMax`. */
const ALL_WAITING_MAX = 16_384;
/** An idle caller's record is evicted after at least this many other callers have been seen. */
const SHARES_MAX = 16_384;

/** Tracks the reads or the writes of one caller: a user, or else a token at one address. */
export class SenderShare extends Share<WaitingRequest> {
  /**
   * Until this time, the caller's recent work is remembered, and can force its requests to
   * queue. Afterwards, its `debt` is cleared once it has no queued requests.
   */
  busyUntilMs = -Infinity;
  readonly kind: keyof Shares;

  constructor(kind: keyof Shares) {
    super();
    this.kind = kind;
  }

  /** How long the oldest queued request has waited. */
  get waitedMs(): number {
    return this.waiting.first?.waitedMs ?? 0;
  }

  /** Records work. Returns whether the caller has done little enough to bypass the queue. */
  use(cost: number, nowMs: number): boolean {
    if (this.busyUntilMs <= nowMs && this.waiting.size === 0) this.debt = 0;
    const isLight = this.busyUntilMs - nowMs < FREE_COST / FREE_PER_MS;
    const untilMs = Math.max(this.busyUntilMs, nowMs) + cost / FREE_PER_MS;
    this.busyUntilMs = Math.min(untilMs, nowMs + HEAVY_MS_MAX);
    return isLight && this.waiting.size === 0;
  }
}

/** A caller has separate queues for reads and writes, so writes never wait behind its reads. */
type Shares = Readonly<Record<"reads" | "writes", SenderShare>>;

/** Called when a queued request may run, or with `isInTime` false if it must be rejected. */
type OnTurn = (isInTime: boolean) => void;

/** Options of {@linkcode Fairness}. */
export interface FairnessOptions {
  /** The limit of queued reads per caller. All readers at one address count as one caller. */
  readonly waitingReadsMax: number;
  readonly admission: Pick<Admission, "countRejection" | "takeFromReserve" | "waitMsMax">;
  readonly waitingRoom: Pick<WaitingRoom, "reserve" | "release" | "delayRejection">;
}

/**
 * Keeps one caller from starving the others on an overloaded shard. Requests of light callers start
 * immediately. Heavy callers wait in a {@linkcode TaskQueue}, and share the remaining capacity. A
 * caller without competition never waits.
 */
export class Fairness {
  readonly #queue: TaskQueue;
  readonly #options: FairnessOptions;
  /** The number of writes queued beyond the size limits, with memory from the `WaitingRoom`. */
  #excess = 0;
  #shares = new Map<string, Shares>();
  #older = new Map<string, Shares>();
  #last: Shares | undefined;
  #contestedUntilMs = -Infinity;

  constructor(queue: TaskQueue, options: FairnessOptions) {
    this.#queue = queue;
    this.#options = options;
  }

  /** Whether more than one caller has sent requests recently. */
  isContested(nowMs: number): boolean {
    return nowMs < this.#contestedUntilMs;
  }

  /** Returns the caller's queue and accounting for reads or writes, creating it if necessary. */
  shareOf(name: string, kind: keyof Shares, nowMs: number): SenderShare {
    let shares = this.#shares.get(name);
    if (shares === undefined) {
      shares = this.#older.get(name) ??
        { reads: new SenderShare("reads"), writes: new SenderShare("writes") };
      if (this.#shares.size >= SHARES_MAX) [this.#older, this.#shares] = [this.#shares, new Map()];
      this.#shares.set(name, shares);
    }
    if (shares !== this.#last && this.#last !== undefined) {
      this.#contestedUntilMs = nowMs + PRESENT_MS;
    }
    this.#last = shares;
    return shares[kind];
  }

  /**
   * Lets a small write to a quiet stream skip its caller's backlog, because a backend or a proxy
   * writes for many users. The shard's reserve limits how many writes can do that.
   *
   * @param bytes the length of the body, if it is known
   */
  admitsFromReserve(share: SenderShare, key = "", bytes = Infinity): boolean {
    const { admission } = this.#options;
    if (share.kind === "reads" || key === "" || bytes > SMALL_BODY_BYTES_MAX) return false;
    return share.waitedMs > admission.waitMsMax && admission.takeFromReserve(key);
  }

  /**
   * Queues a request. Calls `goOn(true)` when the request may run, or `goOn(false)` if the
   * queue is full or the request has waited too long.
   */
  wait(share: SenderShare, exchange: Exchange, cost: number, goOn: OnTurn): void {
    const { waitingReadsMax } = this.#options;
    const shareMax = share.kind === "reads" ? waitingReadsMax : WAITING_MAX;
    const isFull = this.#queue.size - this.#excess >= ALL_WAITING_MAX + waitingReadsMax;
    if (!isFull && share.waiting.size < shareMax) this.#enqueue(share, cost, goOn);
    else if (share.kind === "reads") goOn(false);
    else if (!exchange.isItem) this.#waitInExcess(share, exchange, cost, goOn);
    else {
      // A multi-write delays the rejections of its items together, which takes less memory.
      this.#options.admission.countRejection();
      goOn(false);
    }
  }

  #enqueue(share: SenderShare, cost: number, goOn: OnTurn): void {
    this.#queue.add(share, new WaitingRequest(this.#queue, cost, goOn));
  }

  /**
   * Handles a write that finds the queue full. If there is memory for it, the write is queued
   * anyway, or its rejection is delayed. Both keep clients from retrying in a tight loop
   * (see `waiting_room.ts`).
   */
  #waitInExcess(share: SenderShare, exchange: Exchange, cost: number, goOn: OnTurn): void {
    const { waitingRoom } = this.#options;
    const isTooLong = share.waitedMs >= EXPECTED_MS_MAX;
    const bytes = isTooLong ? undefined : waitingRoom.reserve(exchange.request);
    if (bytes === undefined) return waitingRoom.delayRejection(exchange, () => goOn(false));
    this.#excess++;
    this.#enqueue(share, cost, (isInTime) => {
      this.#excess--;
      waitingRoom.release(bytes);
      goOn(isInTime);
    });
  }
}

/**
 * A request in the queue. This is a class because V8 allocates the getter of an object literal in the
 * old generation, which would keep every request alive until a full garbage collection.
 */
class WaitingRequest implements Task {
  readonly #queue: TaskQueue;
  readonly #cost: number;
  readonly #goOn: OnTurn;
  readonly #sinceMs: number;

  constructor(queue: TaskQueue, cost: number, goOn: OnTurn) {
    this.#queue = queue;
    this.#cost = cost;
    this.#goOn = goOn;
    this.#sinceMs = queue.elapsedMs;
  }

  get waitedMs(): number {
    return this.#queue.elapsedMs - this.#sinceMs;
  }

  get cost(): number {
    return this.#isLate ? 1 : this.#cost;
  }

  begin(): void {
    this.#goOn(!this.#isLate);
  }

  get #isLate(): boolean {
    return this.waitedMs > WAIT_MS_MAX;
  }
}
