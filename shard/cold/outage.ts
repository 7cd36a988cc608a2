/**
 * Finds out whether a shard's requests to the cold store keep failing. The result only informs
 * operators. `shard/fitness/` decides whether other nodes take over.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import { type ColdStore, isIncomplete, isLoss } from "../../storage/cold/mod.ts";
import {
  FAILED_MS,
  isOfStore,
  type Operation,
  SMALL_BYTES,
  WatchedStore,
} from "./watched_store.ts";

/** Requests that have kept failing for this long are reported. */
const OUTAGE_MS = 30_000;
/**
 * A request counts as failed if the store responds neither to it nor to any other for this long.
 * Its own timeouts and retries take a minute.
 */
export const SILENCE_MS = 15_000;
/** The pause before the first of {@linkcode EarlyRetries}. It doubles with each one. */
const RETRY_MS = 5_000;

/** Failures with no success between them. */
interface Streak {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly error: string;
}

/** Tracks each operation by itself, so that reads don't hide that a store refuses writes. */
export class StoreOutage {
  readonly #name: string;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #streaks = new Map<Operation, Streak>();
  /** Large uploads may fail while small ones succeed, as on a disk that is almost full. */
  #largeUploads: Streak | undefined;
  #largeUploadsPending = 0;
  /** The other requests in progress, oldest first. A large upload may be silent for minutes. */
  readonly #pending = new Set<{ readonly operation: Operation; readonly sinceMs: number }>();
  #respondedMs = -Infinity;
  #failedMs = -Infinity;

  /** @param name of the store */
  constructor(name: string, clock: Pick<Clock, "monotonicMs">) {
    this.#name = name;
    this.#clock = clock;
  }

  /** The latest error, if requests have kept failing for 30 seconds. */
  get error(): string | undefined {
    return [...this.#streaks.values(), this.#largeUploads]
      .find((streak) => streak && streak.lastMs - streak.sinceMs >= OUTAGE_MS)?.error;
  }

  /** The operations whose last request has failed. */
  get failing(): Operation[] {
    return [...this.#streaks.keys()];
  }

  /** Whether the last upload, or a recent large one, has failed. */
  get failsUploads(): boolean {
    return this.#streaks.has("put") || this.#largeUploads !== undefined;
  }

  /** Whether the store has failed since this time on the monotonic clock, and works again. */
  hasRecovered(sinceMs: number): boolean {
    return this.#failedMs >= sinceMs && this.#streaks.size === 0;
  }

  /** Returns the store with its requests tracked here. */
  watching(store: ColdStore): ColdStore {
    return new ReportingStore(store, this);
  }

  /** Tracks a request, and returns its result. */
  async watch<T>(operation: Operation, bytes: number, result: Promise<T>): Promise<T> {
    const request = { operation, sinceMs: this.#clock.monotonicMs() };
    const isLargeUpload = operation === "put" && bytes > SMALL_BYTES;
    if (isLargeUpload) this.#largeUploadsPending++;
    else this.#pending.add(request);
    try {
      const value = await result;
      this.#responded(operation);
      if (isLargeUpload) this.#largeUploads = undefined;
      return value;
    } catch (reason) {
      // The store has responded. An upload only gets such errors from the source of its data.
      if (isLoss(reason) || isIncomplete(reason)) {
        if (operation !== "put") this.#responded(operation);
      } else if (isOfStore(reason)) {
        const streak = this.#failed(operation, request.sinceMs, reason.message);
        if (isLargeUpload) {
          this.#largeUploads = { ...streak, sinceMs: (this.#largeUploads ?? streak).sinceMs };
        }
      }
      throw reason;
    } finally {
      if (isLargeUpload) this.#largeUploadsPending--;
      else this.#pending.delete(request);
    }
  }

  /** Notices requests that hang. Call this at least once a second. */
  check(nowMs: number): void {
    const [oldest] = this.#pending;
    if (oldest && nowMs - Math.max(oldest.sinceMs, this.#respondedMs) >= SILENCE_MS) {
      const error = `${this.#name}: no response within ${SILENCE_MS} ms`;
      this.#failed(oldest.operation, oldest.sinceMs, error);
    }
    // No probe is large, so nothing else would end the streak if the upload isn't retried.
    const isOver = nowMs - (this.#largeUploads?.lastMs ?? nowMs) >= FAILED_MS;
    if (isOver && this.#largeUploadsPending === 0) this.#largeUploads = undefined;
  }

  #responded(operation: Operation): void {
    this.#respondedMs = this.#clock.monotonicMs();
    this.#streaks.delete(operation);
  }

  #failed(operation: Operation, beganMs: number, error: string): Streak {
    const lastMs = this.#failedMs = this.#clock.monotonicMs();
    // A request has been retried before it fails. But a single one is no outage, however long.
    const { sinceMs = Math.max(beganMs, lastMs - SILENCE_MS) } = this.#streaks.get(operation) ?? {};
    const streak = { sinceMs, lastMs, error };
    this.#streaks.set(operation, streak);
    return streak;
  }
}

class ReportingStore extends WatchedStore {
  readonly #outage: StoreOutage;

  constructor(inner: ColdStore, outage: StoreOutage) {
    super(inner);
    this.#outage = outage;
  }

  protected override watch<T>(operation: Operation, bytes: number, result: Promise<T>): Promise<T> {
    return this.#outage.watch(operation, bytes, result);
  }
}

/**
 * Repeats failed work once the store is back, so that its error doesn't stay until its next turn.
 * It backs off, because work that fails on one key would be repeated after each probe.
 */
export class EarlyRetries {
  readonly #outage: StoreOutage | undefined;
  #beganMs = Infinity;
  #count = 0;

  constructor(outage: StoreOutage | undefined) {
    this.#outage = outage;
  }

  /** Call this when an attempt begins. */
  began(nowMs: number): void {
    this.#beganMs = nowMs;
  }

  /** Whether to begin an attempt now. @param hasFailed whether the last one has failed */
  take(hasFailed: boolean, nowMs: number): boolean {
    if (!hasFailed) this.#count = 0;
    const isDue = hasFailed && nowMs - this.#beganMs >= RETRY_MS * 2 ** this.#count &&
      this.#outage?.hasRecovered(this.#beganMs) === true;
    if (isDue) this.#count++;
    return isDue;
  }
}
