/**
 * The one place where the writes of a shard's clients wait. A leader doesn't queue them again.
 *
 * A write enters with its whole body, just before it would be proposed. So the queue keeps the order
 * that a stream's writes would have without it, a slow upload holds no slot, and no unread body
 * fills the window of an HTTP/2 connection.
 *
 * @module
 */

import { type Clock, type LogLine, StallFreeClock, type Timer } from "../../io/mod.ts";
import { type Admission, SMALL_BYTES_MAX, type Write } from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondError, respondOutlasted } from "../reply.ts";
import { BYTES_PER_COST } from "./fairness.ts";
import { type Queued, RoundRobin } from "./round_robin.ts";

/** A write is rejected once it has waited for this time plus `--max-append-wait`. */
export const WAIT_MS_MAX = 4_000;
/** A full queue delays its rejections, or clients that retry at once would fill the core. */
export const REJECTION_DELAY_MS = 500;
/** The memory of a waiting request without its body. */
export const REQUEST_BYTES: number = 4 * 1024;
/** The cost of the writes that start in one event loop iteration, where a small write costs 1. */
export const BATCH_COST = 256;
/**
 * Larger batches cost less per write, but each write waits for a few of them. So they are this
 * small for `SHARED_MS` after different callers have used the queue.
 */
export const SHARED_BATCH_COST = 64;
const SHARED_MS = 10_000;
/** Asking whether a client has left is expensive, so it is only done after a wait this long. */
const LONG_WAIT_MS = 2_000;
/** How often waiting writes are checked for their deadline. */
const CHECK_MS = 50;
/** The most waiting time that counts between two checks, as the process may have been suspended. */
const CHECK_MS_MAX = 1_000;

/** How long a write may wait in total: for memory for its body, and then in the queue. */
export function waitMsMaxOf(admission: Admission): number {
  return admission.waitMsMax + WAIT_MS_MAX;
}

/** Options of {@linkcode WriteQueue}. */
export interface WriteQueueOptions {
  readonly clock: Clock;
  readonly log: LogLine;
  readonly admission: Admission;
  /** The memory for waiting writes. Large bodies only count toward the limit of `BodyReader`. */
  readonly bytesMax: number;
  readonly groupOf: (key: string) => number;
  readonly callerOf: (exchange: Exchange) => string;
  /** For how long a write has already waited for memory. */
  readonly waitedMsOf: (exchange: Exchange) => number;
}

/** A write that has to ask for room. */
interface Waiter extends Write, Queued {
  readonly exchange: Exchange;
  /** When it began to wait, by `#waitClock`. */
  readonly sinceMs: number;
  propose(): Promise<unknown>;
  resolve(result: unknown): void;
}

/** Starts writes in a fair order, as the shard's {@linkcode Admission} has room for them. */
export class WriteQueue {
  readonly #options: WriteQueueOptions;
  readonly #waiting: RoundRobin<Waiter>;
  /** Ticks at each check. */
  readonly #waitClock = new StallFreeClock(CHECK_MS_MAX);
  #timer: Timer | undefined;
  #isScheduled = false;
  #lastCaller: string | undefined;
  #sharedUntilMs = -Infinity;
  /** Whether a write was rejected since the queue was last found empty. */
  #isOverloaded = false;

  constructor(options: WriteQueueOptions) {
    this.#options = options;
    this.#waiting = new RoundRobin(options.bytesMax);
  }

  /** The number of waiting writes. */
  get size(): number {
    return this.#waiting.size;
  }

  /**
   * Calls `propose` when it is the write's turn, and resolves with its result. If the write is
   * rejected, resolves with the response instead, and never calls `propose`.
   *
   * @param bytes the length of the request's body
   * @param propose may reject, but must not throw
   */
  run<Result>(
    exchange: Exchange,
    key: string,
    bytes: number,
    propose: () => Promise<Result>,
  ): Promise<Result | Reply> {
    const { admission } = this.#options;
    if (this.size > 0 || !admission.hasAmpleRoom(bytes)) {
      return this.#enqueue(exchange, key, bytes, propose);
    }
    const result = propose();
    admission.inFlight++;
    result.then(this.#leave, this.#leave);
    return result;
  }

  /** Rejects all waiting writes. */
  close(): void {
    this.#timer?.cancel();
    for (const write of this.#waiting.take(() => true)) write.resolve(respondError("overloaded"));
  }

  #enqueue<Result>(
    exchange: Exchange,
    key: string,
    bytes: number,
    propose: () => Promise<Result>,
  ): Promise<Result | Reply> {
    const { admission, clock, groupOf, waitedMsOf } = this.#options;
    const { promise, resolve } = Promise.withResolvers<Result | Reply>();
    const nowMs = clock.monotonicMs();
    if (this.#timer === undefined) this.#checkLater(nowMs);
    const write: Waiter = {
      key,
      group: groupOf(key),
      bytes,
      cost: 1 + bytes / BYTES_PER_COST,
      memoryBytes: REQUEST_BYTES + Math.min(bytes, SMALL_BYTES_MAX),
      exchange,
      sinceMs: this.#waitClock.elapsedMsAt(nowMs) - waitedMsOf(exchange),
      propose,
      resolve,
    };
    // A small write only gets here in a burst, which starts in batches.
    const isFirstLarge = this.size === 0 && bytes > SMALL_BYTES_MAX;
    if (isFirstLarge && admission.hasRoom(write, nowMs)) this.#start(write, nowMs);
    else this.#wait(write, nowMs);
    return promise;
  }

  #wait(write: Waiter, nowMs: number): void {
    const caller = this.#options.callerOf(write.exchange);
    if (caller !== (this.#lastCaller ?? caller)) this.#sharedUntilMs = nowMs + SHARED_MS;
    this.#lastCaller = caller;
    if (this.#waiting.add(caller, write)) return this.#schedule();
    write.exchange.delayReply(REJECTION_DELAY_MS);
    this.#options.admission.refusedAsFull++;
    this.#reject(write, "the queue for writes is full");
  }

  #schedule(): void {
    if (this.#isScheduled || this.size === 0) return;
    this.#isScheduled = true;
    this.#options.clock.afterIo(this.#startBatch);
  }

  readonly #startBatch = (): void => {
    const { admission, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#isScheduled = false;
    // A create is proposed a moment after its start, so its stream's appends await the next batch.
    const created = new Set<string>();
    const isShared = nowMs < this.#sharedUntilMs;
    const isReady = (write: Waiter) =>
      admission.hasRoom(write, nowMs, isShared) && !created.has(write.key);
    let costLeft = isShared ? SHARED_BATCH_COST : BATCH_COST;
    for (const write of this.#waiting.take(isReady)) {
      const { exchange, sinceMs } = write;
      if (exchange.method === "PUT") created.add(write.key);
      const hasWaitedLong = this.#waitClock.elapsedMsAt(nowMs) - sinceMs >= LONG_WAIT_MS;
      if (hasWaitedLong && exchange.request.signal.aborted) {
        write.resolve(respondError("overloaded"));
      } else if (exchange.hasOutlastedToken) write.resolve(respondOutlasted());
      else this.#start(write, nowMs);
      costLeft -= write.cost;
      if (costLeft <= 0) break;
    }
    if (costLeft <= 0 || created.size > 0) this.#schedule();
  };

  #start(write: Waiter, nowMs: number): void {
    const { admission, clock } = this.#options;
    const result = write.propose();
    const leave = (): void => {
      admission.leave(write, clock.monotonicMs() - nowMs);
      this.#schedule();
    };
    admission.enter(write, nowMs);
    result.then(leave, leave);
    write.resolve(result);
  }

  /** Ends a write that didn't have to ask for room. */
  readonly #leave = (): void => {
    this.#options.admission.inFlight--;
    this.#schedule();
  };

  #reject(write: Waiter, reason: string): void {
    const { admission, log } = this.#options;
    if (!this.#isOverloaded) log(`overloaded: ${reason}; the node refuses some writes`, "warn");
    this.#isOverloaded = true;
    admission.refused++;
    write.resolve(respondError("overloaded"));
  }

  #checkLater(nowMs: number): void {
    this.#waitClock.tick(nowMs);
    this.#timer = this.#options.clock.setTimer(CHECK_MS, () => this.#check());
  }

  /** Rejects the writes that have waited too long. */
  #check(): void {
    const { admission, clock, log } = this.#options;
    if (this.size === 0) {
      const total = `this core has refused ${admission.refused} writes since the node started`;
      if (this.#isOverloaded) log(`no longer overloaded: ${total}`);
      this.#isOverloaded = false;
      this.#timer = undefined;
      return;
    }
    this.#checkLater(clock.monotonicMs());
    const waitMsMax = waitMsMaxOf(admission);
    const dueMs = this.#waitClock.elapsedMs - waitMsMax;
    for (const write of this.#waiting.take(({ sinceMs }) => sinceMs <= dueMs)) {
      this.#reject(write, `writes have waited for ${waitMsMax} ms`);
    }
    // Time alone can make room for a large write.
    this.#schedule();
  }
}
