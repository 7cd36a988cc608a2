/**
 * Lets request bodies wait for memory. Their unread bytes stay with the client and the kernel.
 *
 * Any body that fits goes on, the oldest first, so a large one never holds back a smaller one.
 * Nothing is reserved for announced bytes, so a slow client only occupies what it has sent.
 *
 * A body with a `Content-Length` only takes a piece while all of it would fit, so the last one that
 * took a piece can always finish. Bodies can still block each other if their length is unknown, or
 * if the limit shrinks. Then the largest of them gets the turn to exceed the limit (`ExceedTurn`).
 *
 * @module
 */

import { type Clock, StallFreeClock, type Timer } from "../../io/mod.ts";
import type { BodyBudget } from "./body_budget.ts";
import type { ArrivingBody } from "./exceed_turn.ts";

/** How often waiting bodies look for room. Flushes and garbage collections make room, too. */
const CHECK_MS = 10;
/** The most waiting time that counts between two checks, as the process may have been suspended. */
const CHECK_MS_MAX = 1_000;
/** About what the runtime and the reader buffer for a waiting body. This limits their number. */
const WAITER_BYTES = 128 * 1024;
/** This many bodies may wait however low the limit is. */
const WAITERS_MIN = 64;

/** A body that may have to wait, maybe several times. */
export interface WaitingBody extends ArrivingBody {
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
  #timer: Timer | undefined;

  /** @param waitMsMax how long a body may wait in total */
  constructor(clock: Clock, budget: BodyBudget, waitMsMax: number) {
    this.#clock = clock;
    this.#budget = budget;
    this.#waitMsMax = waitMsMax;
  }

  /** Whether a body that isn't waiting has what it needs. */
  admits(body: WaitingBody, need: Need): boolean {
    this.#budget.turn.noteProgress(body);
    if (!this.#budget.fits(need.bytes, body.heldBytes) && !this.#mayExceed(body)) return false;
    if (body.waitedMs > 0 && !this.#budget.hasHeadroom(need.bytes, body.heldBytes)) return false;
    return need.hasRoom();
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
      this.#checkLater();
    });
  }

  /** Call this when a body has arrived or failed. */
  forget(body: WaitingBody): void {
    this.#budget.turn.release(body);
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

  #mayExceed(body: WaitingBody): boolean {
    return this.#budget.turn.isHeldBy(body) && this.#budget.mayExceed(body.heldBytes);
  }

  #checkLater(): void {
    this.#timer ??= this.#clock.setTimer(CHECK_MS, () => this.#check());
  }

  /** Ends the waits of the bodies that can go on, and of those that can't wait any longer. */
  #check(): void {
    const nowMs = this.#clock.monotonicMs();
    let hasPartlyReadBodyMoved = false;
    for (const waiter of this.#waiters) {
      const { body, need, waitClock } = waiter;
      const isWanted = body.onWait(waitClock.tick(nowMs));
      // `admits()` needs the budget to count the body as one that doesn't wait.
      this.#budget.resume(body.heldBytes);
      if (!isWanted || body.waitedMs >= this.#waitMsMax) {
        this.#end(waiter, false);
      } else if (this.admits(body, need)) {
        this.#end(waiter, true);
        hasPartlyReadBodyMoved ||= body.heldBytes > 0;
      } else {
        this.#budget.suspend(body.heldBytes);
      }
    }
    if (!hasPartlyReadBodyMoved) this.#offerTurn(nowMs);
    this.#timer = undefined;
    if (this.#waiters.size > 0) this.#checkLater();
  }

  /** Offers the turn to exceed the limit to the waiting body that holds the most memory. */
  #offerTurn(nowMs: number): void {
    let largest: WaitingBody | undefined;
    for (const { body } of this.#waiters) {
      if (body.heldBytes > (largest?.heldBytes ?? 0)) largest = body;
    }
    if (largest === undefined) return;
    const { turn } = this.#budget;
    if (turn.isAvailable(nowMs) && this.#budget.mayExceed(largest.heldBytes)) turn.giveTo(largest);
  }

  #end(waiter: Waiter, mayRetry: boolean): void {
    this.#waiters.delete(waiter);
    waiter.resolve(mayRetry);
  }
}
