/**
 * Queues the writes of clients while a shard can't start them, which has two purposes:
 *
 * - **Bursts start in batches.** Thousands of writes in progress make event loop turns long, and
 *   survive so many garbage collections that each costs several times as much.
 * - **Rejections stay rare.** A rejection costs about half as much as an append, so clients that retry
 *   at once can fill the core with rejections alone. A queued request occupies its connection, or its
 *   stream in HTTP/2, which limits how often its client can retry.
 *
 * @module
 */

import { parseDecimal } from "../../protocol/mod.ts";
import {
  type Admission,
  Fifo,
  IN_FLIGHT_MAX,
  type MaybePromise,
  type WriteQueue,
} from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { HTTP2_WINDOW_BYTES, type HttpRequest } from "../request.ts";

/**
 * After a write has waited this long, it is either rejected or allowed to stay in the queue.
 * A rejection must reach the client within a second.
 */
export const DECISION_MS = 500;
/** A write may stay in the queue if it is expected to start this soon after its arrival. */
export const EXPECTED_MS_MAX = 2_000;
/** A queued write times out after this time plus `--max-append-wait`. */
export const QUEUED_MS_MAX = 2 * EXPECTED_MS_MAX;
/**
 * The most writes that start between two ticks (the periodic calls of `onTick`), apart from
 * those that replace a finished write.
 */
export const BATCH_MAX = 1_024;
/**
 * The queue may always start this many writes. Otherwise, forwarded writes and multi-writes,
 * which bypass the queue, could starve it.
 */
const BATCH_MIN = 64;
/**
 * The lower bound of the adaptive limit on concurrent writes. With a lower limit, too few
 * writes would share each fsync.
 */
export const WINDOW_MIN = 512;
/**
 * Each `onTick` multiplies the target for writes in progress by `SHRINK_FACTOR` if the CPU is
 * the bottleneck, and otherwise by `GROWTH_FACTOR`.
 */
const SHRINK_FACTOR = 1 / 2;
const GROWTH_FACTOR = 5 / 4;
/** Memory of a waiting request without its body. */
const REQUEST_BYTES = 8 * 1024;
/** Larger bodies, and those of unknown length, leave half of the memory to the others. */
export const SMALL_BODY_BYTES_MAX: number = 16 * 1024;

type Write = Pick<Exchange, "request" | "startMs" | "isItem">;

interface Waiter {
  readonly startMs: number;
  /**
   * Whether the shard was full when the write arrived. Only such a write can be rejected
   * early, for being expected to wait too long.
   */
  readonly isExcess: boolean;
  readonly bytes: number;
  readonly resolve: (isAdmitted: boolean) => void;
}

/** The writes that wait for a shard's {@linkcode Admission}, oldest first. */
export class WaitingRoom implements WriteQueue {
  readonly #admission: Admission;
  /** Writes that have waited for `DECISION_MS`, and were allowed to stay in the queue. */
  readonly #confirmed = new Fifo<Waiter>();
  /** Newer writes, for which it isn't decided yet whether they may stay in the queue. */
  readonly #undecided = new Fifo<Waiter>();
  /** Rejected writes whose error response is delayed, to slow down their clients' retries. */
  readonly #delayed = new Fifo<Waiter>();
  readonly #bytesMax: number;
  #freeBytes: number;
  /** The number of requests that have reserved memory. */
  #reservations = 0;
  /** The adaptive limit on concurrent writes while there is a queue. `onTick` adjusts it. */
  #window = BATCH_MAX;
  /** How many more writes can start. `onTick` sets it, and each finished write adds one. */
  #slots = BATCH_MAX;
  /** Writes that have started since the last tick. */
  #started = 0;

  /** @param bytesMax the memory for waiting bodies, and for requests beyond `IN_FLIGHT_MAX` */
  constructor(admission: Admission, bytesMax: number) {
    this.#admission = admission;
    this.#bytesMax = this.#freeBytes = bytesMax;
    admission.queue = this;
  }

  get size(): number {
    return this.#confirmed.size + this.#undecided.size;
  }

  get oldestMs(): number | undefined {
    return this.#oldest.first?.startMs;
  }

  /** Whether an excess write would wait, for its turn or for a delayed rejection. */
  get isOpen(): boolean {
    return this.#admission.isFlooded && this.#freeBytes >= this.#overheadBytes;
  }

  /** Decides whether a write to the stream `key` may start. May queue it until there is room. */
  admits({ request, startMs, isItem }: Write, key: string): MaybePromise<boolean> {
    const admission = this.#admission;
    // Multi-write items never wait, because a later item could overtake the waiting one.
    if (isItem) return admission.admitsTo(key);
    if (this.#canStart && this.size === 0) return this.#start();
    if (admission.admitsFromReserve(key)) return true;
    const isExcess = admission.full;
    if (isExcess && !admission.isFlooded) return admission.reject();
    const bytes = this.reserve(request);
    if (bytes !== undefined) {
      return new Promise((resolve) => this.#undecided.push({ startMs, isExcess, bytes, resolve }));
    }
    if (!this.isOpen) return admission.admits();
    return new Promise((resolve) =>
      this.delayRejection({ request, startMs }, () => resolve(admission.reject()))
    );
  }

  /**
   * Delays a rejection, to slow down the client's retries: calls `reject` once the request is
   * `DECISION_MS` old. Discards the body if there is no memory for it, and calls `reject` at once if
   * there is none for the request either.
   */
  delayRejection({ request, startMs }: Omit<Write, "isItem">, reject: () => void): void {
    let bytes = this.reserve(request);
    if (bytes === undefined) {
      bytes = this.#reserve(0);
      if (bytes !== undefined) request.body?.cancel().catch(() => {});
    }
    if (bytes === undefined) reject();
    else this.#delayed.push({ startMs, isExcess: true, bytes, resolve: reject });
  }

  /** Reserves memory for a waiting request. Returns the bytes, or undefined if too few are free. */
  reserve(request: HttpRequest): number | undefined {
    const announced = parseDecimal(request.headers.get("content-length") ?? "");
    const length = announced ?? (request.body === null ? 0 : Infinity);
    // Count at most one HTTP/2 window of the body: runtimes stop receiving a body that isn't
    // being read, and no protocol buffers more of it than HTTP/2.
    return this.#reserve(Math.min(length, HTTP2_WINDOW_BYTES));
  }

  /** Frees memory that {@linkcode WaitingRoom.reserve} has reserved. */
  release(bytes: number): void {
    this.#freeBytes += bytes;
    this.#reservations--;
  }

  /** Rejects all waiting writes, and stops new writes from waiting. */
  close(): void {
    while (this.size > 0) this.#reject(this.#oldest);
    while (this.#delayed.size > 0) this.#resolve(this.#delayed, false);
    this.#freeBytes = -Infinity;
  }

  onFinish(): void {
    this.#slots++;
    this.#startOldest();
  }

  onTick(nowMs: number, isCpuBound: boolean): void {
    while (isDue(this.#delayed, nowMs - DECISION_MS)) this.#resolve(this.#delayed, false);
    const started = this.#started;
    this.#started = 0;
    if (this.size === 0) {
      this.#slots = BATCH_MAX;
      this.#window = this.#admission.inFlight + BATCH_MAX;
      return;
    }
    const { inFlight } = this.#admission;
    const window = this.#window * (isCpuBound ? SHRINK_FACTOR : GROWTH_FACTOR);
    this.#window = Math.max(WINDOW_MIN, Math.min(window, inFlight + BATCH_MAX));
    this.#slots = this.#window - inFlight;
    if (started < BATCH_MIN) this.#slots = Math.max(this.#slots, BATCH_MIN);
    this.#startOldest();
    this.#rejectLate(nowMs);
  }

  /** A waiting write takes less memory than one in progress, so it may use that allowance. */
  get #overheadBytes(): number {
    return this.#reservations + this.#admission.inFlight < IN_FLIGHT_MAX ? 0 : REQUEST_BYTES;
  }

  #reserve(bodyBytes: number): number | undefined {
    const bytes = this.#overheadBytes + bodyBytes;
    const keptBytes = bodyBytes > SMALL_BODY_BYTES_MAX ? this.#bytesMax / 2 : 0;
    if (bytes > this.#freeBytes - keptBytes) return undefined;
    this.#freeBytes -= bytes;
    this.#reservations++;
    return bytes;
  }

  get #oldest(): Fifo<Waiter> {
    return this.#confirmed.size > 0 ? this.#confirmed : this.#undecided;
  }

  get #canStart(): boolean {
    return this.#slots > 0 && this.#admission.hasRoom;
  }

  #start(): boolean {
    this.#slots--;
    this.#started++;
    return this.#admission.admits();
  }

  #startOldest(): void {
    while (this.size > 0 && this.#canStart) this.#resolve(this.#oldest, this.#start());
  }

  /** Rejects the writes that can't start in time. */
  #rejectLate(nowMs: number): void {
    const timeoutMs = this.#admission.waitMsMax + QUEUED_MS_MAX;
    while (isDue(this.#confirmed, nowMs - timeoutMs)) this.#reject(this.#confirmed);
    const confirmedMax = this.#admission.capacityPerMs * (EXPECTED_MS_MAX - DECISION_MS);
    for (;;) {
      const next = this.#undecided.first;
      if (next === undefined || nowMs - next.startMs < DECISION_MS) return;
      if (!next.isExcess || this.#confirmed.size < confirmedMax) {
        this.#undecided.shift();
        this.#confirmed.push(next);
      } else this.#reject(this.#undecided);
    }
  }

  #reject(waiters: Fifo<Waiter>): void {
    this.#resolve(waiters, this.#admission.reject());
  }

  /** Removes the first of `waiters`, and tells it whether it can start. */
  #resolve(waiters: Fifo<Waiter>, isAdmitted: boolean): void {
    const waiter = waiters.shift();
    if (waiter === undefined) return;
    this.release(waiter.bytes);
    waiter.resolve(isAdmitted);
  }
}

/** Whether the first of `waiters` arrived at `beforeMs` or earlier. */
function isDue({ first }: Fifo<Waiter>, beforeMs: number): boolean {
  return first !== undefined && first.startMs <= beforeMs;
}
