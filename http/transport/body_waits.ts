/**
 * Lets request bodies wait for memory. Their unread bytes stay with the client and the kernel.
 *
 * Any body that fits goes on, the oldest first, so a large one never holds back a smaller one.
 * Nothing is reserved for announced bytes, so a slow client only occupies what it has sent.
 *
 * A body with a `Content-Length` only takes a piece while all of it would fit, so the last one that
 * took a piece can always finish. Bodies can still block each other if their length is unknown, or
 * if the limit shrinks. Then one body of the node gets a turn to exceed the limit.
 *
 * @module
 */

import { type Clock, StallFreeClock, type Timer } from "../../io/mod.ts";
import type { BodyBudget } from "./body_budget.ts";

/** How often waiting bodies look for room. Flushes and garbage collections make room, too. */
const CHECK_MS = 10;
/** The most waiting time that counts between two checks, as the process may have been suspended. */
const CHECK_MS_MAX = 1_000;
/** The turn to exceed the limit passes on if fewer than `TURN_BYTES` arrive in this time. */
const TURN_MS = 500;
const TURN_BYTES = 512 * 1024;
/** About what the runtime and the reader buffer for a waiting body. This limits their number. */
const WAITER_BYTES = 128 * 1024;
/** This many bodies may wait however low the limit is. */
const WAITERS_MIN = 64;

/** A body that may have to wait, maybe several times. */
export interface WaitingBody {
  /** How many of its bytes the budget counts. */
  readonly heldBytes: number;
  /** For how long it has waited in total. */
  readonly waitedMs: number;
  /** Called while it waits. Returns whether its request still needs it. */
  onWait(ms: number): boolean;
}

/** What a body needs to go on. */
export interface Need {
  /** Its length, as far as that is known. */
  readonly bytes: number;
  /** Whether the thread can allocate what it needs. No body goes on without that. */
  hasRoom(): boolean;
}

interface Waiter {
  readonly body: WaitingBody;
  readonly need: Need;
  /** Measures this wait. Ticks at each check. */
  readonly waitClock: StallFreeClock;
  resolve(mayRetry: boolean): void;
}

/** The bodies of a shard that wait for memory; see the module comment. */
export class BodyWaits {
  readonly #clock: Clock;
  readonly #budget: BodyBudget;
  readonly #waitMsMax: number;
  readonly #waiters = new Set<Waiter>();
  #exceeding:
    | { readonly body: WaitingBody; readonly turn: number; readonly heldBytes: number }
    | undefined;
  /** The node's turn at the last check, and since when this shard has seen it. */
  #seen: { readonly turn: number | undefined; readonly sinceMs: number } | undefined;
  #timer: Timer | undefined;

  /** @param waitMsMax how long a body may wait in total */
  constructor(clock: Clock, budget: BodyBudget, waitMsMax: number) {
    this.#clock = clock;
    this.#budget = budget;
    this.#waitMsMax = waitMsMax;
  }

  /** Whether a body that isn't waiting has what it needs. */
  admits(body: WaitingBody, need: Need): boolean {
    const budget = this.#budget, { heldBytes } = body;
    const exceeding = this.#exceeding;
    const hasTurn = exceeding?.body === body && exceeding.turn === budget.turn;
    if (hasTurn && heldBytes - exceeding.heldBytes >= TURN_BYTES) this.#beginTurn(body);
    const fits = budget.fits(need.bytes, heldBytes) || (hasTurn && budget.mayExceed(heldBytes));
    const hasHeadroom = body.waitedMs === 0 || budget.hasHeadroom(need.bytes, heldBytes);
    return fits && hasHeadroom && need.hasRoom();
  }

  /**
   * Resolves with true when the body should ask {@linkcode BodyWaits.admits} again, and with false
   * if it can't wait any longer.
   */
  wait(body: WaitingBody, need: Need): Promise<boolean> {
    const waitersMax = Math.max(WAITERS_MIN, this.#budget.bytesMax / WAITER_BYTES);
    if (body.waitedMs >= this.#waitMsMax || this.#waiters.size >= waitersMax) {
      return Promise.resolve(false);
    }
    return new Promise((resolve) => {
      const waitClock = new StallFreeClock(CHECK_MS_MAX, this.#clock.monotonicMs());
      this.#waiters.add({ body, need, waitClock, resolve });
      this.#budget.suspend(body.heldBytes);
      this.#timer ??= this.#clock.setTimer(CHECK_MS, () => this.#check());
    });
  }

  /** Call this when a body has arrived or failed. */
  forget(body: WaitingBody): void {
    if (this.#exceeding?.body !== body) return;
    this.#budget.endTurn(this.#exceeding.turn);
    this.#exceeding = undefined;
  }

  /** Ends all waits. */
  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const waiter of this.#waiters) {
      this.#budget.resume(waiter.body.heldBytes);
      this.#end(waiter, false);
    }
  }

  #check(): void {
    const nowMs = this.#clock.monotonicMs();
    let largest: Waiter | undefined, hasMoved = false;
    for (const waiter of this.#waiters) {
      const { body, need } = waiter;
      const isWanted = body.onWait(waiter.waitClock.tick(nowMs));
      this.#budget.resume(body.heldBytes);
      if (!isWanted || body.waitedMs >= this.#waitMsMax) this.#end(waiter, false);
      else if (this.admits(body, need)) {
        this.#end(waiter, true);
        hasMoved ||= body.heldBytes > 0;
      } else {
        this.#budget.suspend(body.heldBytes);
        if (body.heldBytes > (largest?.body.heldBytes ?? 0)) largest = waiter;
      }
    }
    if (largest !== undefined && !hasMoved) this.#offerTurn(largest.body, nowMs);
    this.#timer = this.#waiters.size === 0
      ? undefined
      : this.#clock.setTimer(CHECK_MS, () => this.#check());
  }

  #offerTurn(body: WaitingBody, nowMs: number): void {
    const budget = this.#budget, { turn } = budget;
    if (this.#seen === undefined || this.#seen.turn !== turn) this.#seen = { turn, sinceMs: nowMs };
    if (turn !== undefined && nowMs - this.#seen.sinceMs < TURN_MS) return;
    if (budget.mayExceed(body.heldBytes)) this.#beginTurn(body);
  }

  #beginTurn(body: WaitingBody): void {
    this.#exceeding = { body, turn: this.#budget.beginTurn(), heldBytes: body.heldBytes };
  }

  #end(waiter: Waiter, mayRetry: boolean): void {
    this.#waiters.delete(waiter);
    waiter.resolve(mayRetry);
  }
}
