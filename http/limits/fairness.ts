import { type Clock, LruCache, StallFreeClock } from "../../io/mod.ts";
import { type FanOut, REQUEST_COST } from "../../shard/mod.ts";
import { type Queued, RoundRobin } from "./round_robin.ts";

/**
 * Work is measured in cost units. A small request costs 1, and so do `BYTES_PER_COST` request
 * bytes, or `SENT_BYTES_PER_COST` response bytes.
 */
export const BYTES_PER_COST: number = 8 * 1024;
export const SENT_BYTES_PER_COST: number = 32 * 1024;
/** A caller is heavy after a burst of `FREE_COST`, or above `FREE_PER_MS` per millisecond. */
const FREE_COST = 32;
const FREE_PER_MS = 0.2;
/** Once a heavy caller slows down, it is light again within this time. */
const HEAVY_MS_MAX = 1_000;
/** How long a caller counts as active after a request. Some only send one every few seconds. */
const PRESENT_MS = 10_000;
/** Requests that wait longer than this are rejected. Long enough for an ordinary burst. */
const WAIT_MS_MAX = 5_000;
/** The most waiting time that counts between two turns, as the process may have been suspended. */
const TURN_MS_MAX = 250;
/** However little memory there is, this many requests of one caller can wait. */
const WAITING_MIN = 16_384;
/** An idle caller's record is evicted after this many others have been used. */
const SHARES_MAX = 32_768;

/** The reads or the other requests of one caller: a user, or else a token at one address. */
export class Share {
  readonly name: string;
  /** The number of its requests that wait. */
  waiting = 0;
  /** When its recent work would be done at the rate `FREE_PER_MS`. */
  #busyUntilMs = -Infinity;

  constructor(name: string) {
    this.name = name;
  }

  /** Records work. Returns whether the caller is light. */
  use(cost: number, nowMs: number): boolean {
    const isLight = this.#busyUntilMs - nowMs < FREE_COST / FREE_PER_MS;
    const untilMs = Math.max(this.#busyUntilMs, nowMs) + cost / FREE_PER_MS;
    this.#busyUntilMs = Math.min(untilMs, nowMs + HEAVY_MS_MAX);
    return isLight && this.waiting === 0;
  }
}

/** Called when a request may run, or with `isInTime` false if it must be rejected. */
type OnTurn = (isInTime: boolean) => void;

interface Waiter extends Queued {
  readonly share: Share;
  /** When it began to wait, by `#waitClock`. */
  readonly sinceMs: number;
  readonly goOn: OnTurn;
}

/**
 * Keeps one caller from starving the others on an overloaded shard. It tells heavy callers from
 * light ones, and decides whose request runs when {@linkcode FanOut} has a turn for the heavy ones.
 * Writes to streams have their own `WriteQueue`.
 */
export class Fairness {
  readonly #clock: Clock;
  readonly #fanOut: Pick<FanOut, "startHeavy" | "charge">;
  readonly #waiting: RoundRobin<Waiter>;
  readonly #shares = new LruCache<Share>(SHARES_MAX);
  /** Saves building and hashing a name while one caller sends all requests. */
  #last: { readonly caller: string; readonly kind: string; readonly share: Share } | undefined;
  #contestedUntilMs = -Infinity;
  /** Ticks whenever a request enters or leaves the queue. */
  readonly #waitClock = new StallFreeClock(TURN_MS_MAX);

  /** @param waitingReadsMax how many reads of one caller can wait for one stream */
  constructor(
    clock: Clock,
    fanOut: Pick<FanOut, "startHeavy" | "charge">,
    waitingReadsMax: number,
  ) {
    this.#clock = clock;
    this.#fanOut = fanOut;
    // One stream can only fill four fifths of a `RoundRobin`.
    this.#waiting = new RoundRobin(1.25 * Math.max(WAITING_MIN, waitingReadsMax));
  }

  /** Whether more than one caller has sent requests recently. */
  isContested(nowMs: number): boolean {
    return nowMs < this.#contestedUntilMs;
  }

  /** A caller has a separate share for reads, so that its other requests never wait behind them. */
  shareOf(caller: string, kind: "reads" | "others", nowMs: number): Share {
    const last = this.#last;
    if (last !== undefined && last.caller !== caller) this.#contestedUntilMs = nowMs + PRESENT_MS;
    else if (last?.kind === kind) return last.share;
    const name = `${kind} ${caller}`;
    let share = this.#shares.get(name);
    if (share === undefined) {
      share = new Share(name);
      this.#shares.set(name, share);
    }
    this.#last = { caller, kind, share };
    return share;
  }

  /** Records work that was unknown when its request began, such as a long response. */
  charge(share: Share, cost: number, nowMs: number): void {
    share.use(cost, nowMs);
    this.#waiting.owe(share.name, cost);
  }

  /**
   * Queues a heavy caller's request. Calls `goOn(true)` in its turn, or `goOn(false)` if the queue
   * is full or the request has waited too long.
   *
   * @param key the request's stream
   */
  wait(share: Share, key: string, cost: number, goOn: OnTurn): void {
    this.#waitClock.tick(this.#clock.monotonicMs());
    const waiter = { key, cost, memoryBytes: 1, share, sinceMs: this.#waitClock.elapsedMs, goOn };
    if (!this.#waiting.add(share.name, waiter)) return goOn(false);
    share.waiting++;
    this.#fanOut.startHeavy(this.#next);
  }

  readonly #next = (): void => {
    for (const { share, cost, sinceMs, goOn } of this.#waiting.take(() => true)) {
      share.waiting--;
      // The scheduler has counted it as a small request.
      this.#fanOut.charge((cost - 1) * REQUEST_COST);
      this.#waitClock.tick(this.#clock.monotonicMs());
      return goOn(this.#waitClock.elapsedMs - sinceMs <= WAIT_MS_MAX);
    }
  };
}
