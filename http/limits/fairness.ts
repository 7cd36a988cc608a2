import { Share, type Task, type TaskQueue } from "./task_queue.ts";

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
/** The limit of a caller's queued requests other than reads. */
const WAITING_OTHERS_MAX = 16_384;
/** An idle caller's record is evicted after at least this many other callers have been seen. */
const SHARES_MAX = 16_384;

/** Tracks the reads or the other requests of one caller: a user, or else a token at one address. */
export class SenderShare extends Share {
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

  /** Records work. Returns whether the caller has done little enough to bypass the queue. */
  use(cost: number, nowMs: number): boolean {
    if (this.busyUntilMs <= nowMs && this.waiting.size === 0) this.debt = 0;
    const isLight = this.busyUntilMs - nowMs < FREE_COST / FREE_PER_MS;
    const untilMs = Math.max(this.busyUntilMs, nowMs) + cost / FREE_PER_MS;
    this.busyUntilMs = Math.min(untilMs, nowMs + HEAVY_MS_MAX);
    return isLight && this.waiting.size === 0;
  }
}

/** A caller has a separate queue for reads, so that its other requests never wait behind them. */
type Shares = Readonly<Record<"reads" | "others", SenderShare>>;

/** Called when a queued request may run, or with `isInTime` false if it must be rejected. */
type OnTurn = (isInTime: boolean) => void;

/**
 * Keeps one caller from starving the others on an overloaded shard. Requests of light callers start
 * immediately. Heavy callers wait in a {@linkcode TaskQueue}, and share the remaining capacity. A
 * caller without competition never waits. Writes to streams have their own `WriteQueue`.
 */
export class Fairness {
  readonly #queue: TaskQueue;
  readonly #waitingReadsMax: number;
  #shares = new Map<string, Shares>();
  #older = new Map<string, Shares>();
  #last: Shares | undefined;
  #contestedUntilMs = -Infinity;

  /** @param waitingReadsMax the limit of a caller's queued reads */
  constructor(queue: TaskQueue, waitingReadsMax: number) {
    this.#queue = queue;
    this.#waitingReadsMax = waitingReadsMax;
  }

  /** Whether more than one caller has sent requests recently. */
  isContested(nowMs: number): boolean {
    return nowMs < this.#contestedUntilMs;
  }

  /** Returns the caller's queue and accounting of this kind, creating it if necessary. */
  shareOf(name: string, kind: keyof Shares, nowMs: number): SenderShare {
    let shares = this.#shares.get(name);
    if (shares === undefined) {
      shares = this.#older.get(name) ??
        { reads: new SenderShare("reads"), others: new SenderShare("others") };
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
   * Queues a request. Calls `goOn(true)` when the request may run, or `goOn(false)` if the
   * queue is full or the request has waited too long.
   */
  wait(share: SenderShare, cost: number, goOn: OnTurn): void {
    const shareMax = share.kind === "reads" ? this.#waitingReadsMax : WAITING_OTHERS_MAX;
    const isFull = this.#queue.size >= this.#waitingReadsMax + WAITING_OTHERS_MAX;
    if (isFull || share.waiting.size >= shareMax) goOn(false);
    else this.#queue.add(share, new WaitingRequest(this.#queue, cost, goOn));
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

  get cost(): number {
    return this.#isLate ? 1 : this.#cost;
  }

  begin(): void {
    this.#goOn(!this.#isLate);
  }

  get #isLate(): boolean {
    return this.#queue.elapsedMs - this.#sinceMs > WAIT_MS_MAX;
  }
}
