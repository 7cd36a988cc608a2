import { Share, type TaskQueue } from "./task_queue.ts";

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
/** Most requests that wait: of one sender, and of all. */
const WAITING_MAX = 4_096;
const ALL_WAITING_MAX = 16_384;
/** Shares are forgotten if they weren't used while this many others were. */
const SHARES_MAX = 16_384;

/** The requests of one user, or of one token or none at one address. */
export class SenderShare extends Share {
  /** When its recent work no longer counts, and neither does its debt. */
  busyUntilMs = -Infinity;

  /** Counts work. Returns whether it was little enough that it doesn't have to wait. */
  use(cost: number, nowMs: number): boolean {
    if (this.busyUntilMs <= nowMs && this.waiting.length === 0) this.debt = 0;
    const isLight = this.busyUntilMs - nowMs < FREE_COST / FREE_PER_MS;
    const untilMs = Math.max(this.busyUntilMs, nowMs) + cost / FREE_PER_MS;
    this.busyUntilMs = Math.min(untilMs, nowMs + HEAVY_MS_MAX);
    return isLight && this.waiting.length === 0;
  }
}

/**
 * Keeps one sender from starving others in an overloaded shard. Requests of those that send little
 * begin at once. The others wait in a {@linkcode TaskQueue}, and get what is left. A sender that is
 * alone never waits.
 */
export class Fairness {
  readonly #queue: TaskQueue;
  #shares = new Map<string, SenderShare>();
  #older = new Map<string, SenderShare>();
  #last: SenderShare | undefined;
  #contestedUntilMs = -Infinity;

  constructor(queue: TaskQueue) {
    this.#queue = queue;
  }

  /** Whether several senders have made requests lately. */
  isContested(nowMs: number): boolean {
    return nowMs < this.#contestedUntilMs;
  }

  /** Returns the share of a request's sender. */
  shareOf(name: string, nowMs: number): SenderShare {
    let share = this.#shares.get(name);
    if (share === undefined) {
      share = this.#older.get(name) ?? new SenderShare();
      if (this.#shares.size >= SHARES_MAX) [this.#older, this.#shares] = [this.#shares, new Map()];
      this.#shares.set(name, share);
    }
    if (share !== this.#last && this.#last !== undefined) {
      this.#contestedUntilMs = nowMs + PRESENT_MS;
    }
    this.#last = share;
    return share;
  }

  /** Calls `goOn` when it is the turn of a request, or with false if it can't wait for that. */
  wait(share: Share, cost: number, goOn: (isInTime: boolean) => void): void {
    if (share.waiting.length >= WAITING_MAX || this.#queue.size >= ALL_WAITING_MAX) {
      return goOn(false);
    }
    const untilMs = this.#queue.elapsedMs + WAIT_MS_MAX;
    const isLate = () => this.#queue.elapsedMs > untilMs;
    this.#queue.add(share, {
      get cost() {
        return isLate() ? 1 : cost;
      },
      begin: () => goOn(!isLate()),
    });
  }
}
