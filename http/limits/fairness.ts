import { Share, type Task, type TaskQueue } from "./task_queue.ts";

/** Bytes of a request, and of a response, that are as much work as a small request. */
export const BYTES_PER_COST: number = 8 * 1024;
export const SENT_BYTES_PER_COST: number = 32 * 1024;
/** Work that a sender can have done at once, and in each second, without waiting for its turn. */
const FREE_COST = 32;
const FREE_PER_MS = 0.2;
/** A sender that has calmed down doesn't wait any more after this time. */
const HEAVY_MS_MAX = 1_000;
/** How long a sender counts as present after a request. Some only send one every few seconds. */
const PRESENT_MS = 10_000;
/** A request that has waited longer for its turn is refused. An ordinary burst must fit in. */
const WAIT_MS_MAX = 5_000;
/** Most writes of one sender that can wait. */
const WAITING_MAX = 4_096;
/** Most requests of all senders that can wait. The limit for one sender's reads is added to it. */
const ALL_WAITING_MAX = 16_384;
/** Shares are forgotten if they weren't used while this many others were. */
const SHARES_MAX = 16_384;

/** The reads or the writes of one user, or of one token or none at one address. */
export class SenderShare extends Share {
  /** When its recent work no longer counts, and neither does its debt. */
  busyUntilMs = -Infinity;
  readonly waitingMax: number;

  constructor(waitingMax: number) {
    super();
    this.waitingMax = waitingMax;
  }

  /** Counts work. Returns whether it was little enough that it doesn't have to wait. */
  use(cost: number, nowMs: number): boolean {
    if (this.busyUntilMs <= nowMs && this.waiting.length === 0) this.debt = 0;
    const isLight = this.busyUntilMs - nowMs < FREE_COST / FREE_PER_MS;
    const untilMs = Math.max(this.busyUntilMs, nowMs) + cost / FREE_PER_MS;
    this.busyUntilMs = Math.min(untilMs, nowMs + HEAVY_MS_MAX);
    return isLight && this.waiting.length === 0;
  }
}

/** A sender's writes have their own share, so that they never queue behind its readers. */
type Shares = Readonly<Record<"reads" | "writes", SenderShare>>;

/**
 * Keeps one sender from starving others in an overloaded shard. Requests of those that send little
 * begin at once. The others wait in a {@linkcode TaskQueue}, and get what is left. A sender that is
 * alone never waits.
 */
export class Fairness {
  readonly #queue: TaskQueue;
  readonly #readsMax: number;
  #shares = new Map<string, Shares>();
  #older = new Map<string, Shares>();
  #last: Shares | undefined;
  #contestedUntilMs = -Infinity;

  /** @param readsMax most reads of one sender that wait. A whole audience can share one address */
  constructor(queue: TaskQueue, readsMax: number) {
    this.#queue = queue;
    this.#readsMax = readsMax;
  }

  /** Whether several senders have made requests lately. */
  isContested(nowMs: number): boolean {
    return nowMs < this.#contestedUntilMs;
  }

  /** Returns the share of a request's sender. */
  shareOf(name: string, kind: keyof Shares, nowMs: number): SenderShare {
    let shares = this.#shares.get(name);
    if (shares === undefined) {
      shares = this.#older.get(name) ??
        { reads: new SenderShare(this.#readsMax), writes: new SenderShare(WAITING_MAX) };
      if (this.#shares.size >= SHARES_MAX) [this.#older, this.#shares] = [this.#shares, new Map()];
      this.#shares.set(name, shares);
    }
    if (shares !== this.#last && this.#last !== undefined) {
      this.#contestedUntilMs = nowMs + PRESENT_MS;
    }
    this.#last = shares;
    return shares[kind];
  }

  /** Calls `goOn` when it is the turn of a request, or with false if it can't wait for that. */
  wait(share: SenderShare, cost: number, goOn: (isInTime: boolean) => void): void {
    const isFull = this.#queue.size >= ALL_WAITING_MAX + this.#readsMax;
    if (isFull || share.waiting.length >= share.waitingMax) return goOn(false);
    this.#queue.add(share, new WaitingRequest(this.#queue, cost, goOn));
  }
}

/**
 * A request in the queue. This is a class because V8 allocates the getter of an object literal in the
 * old generation, which would keep every request alive until a full garbage collection.
 */
class WaitingRequest implements Task {
  readonly #queue: TaskQueue;
  readonly #cost: number;
  readonly #goOn: (isInTime: boolean) => void;
  readonly #untilMs: number;

  constructor(queue: TaskQueue, cost: number, goOn: (isInTime: boolean) => void) {
    this.#queue = queue;
    this.#cost = cost;
    this.#goOn = goOn;
    this.#untilMs = queue.elapsedMs + WAIT_MS_MAX;
  }

  get cost(): number {
    return this.#isLate ? 1 : this.#cost;
  }

  begin(): void {
    this.#goOn(!this.#isLate);
  }

  get #isLate(): boolean {
    return this.#queue.elapsedMs > this.#untilMs;
  }
}
