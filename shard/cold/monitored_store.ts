import type { Clock } from "../../io/mod.ts";
import {
  type ByteParts,
  ColdError,
  type ColdStore,
  ColdStoreWrapper,
  type ObjectStat,
} from "../../storage/cold/mod.ts";

/**
 * A store is suspected of failing while a request to it has been pending for this long. It also
 * stays suspected for this long after a failed request.
 */
const SUSPECT_MS = 2_000;
/** With this many requests in progress, a new one may wait for a connection. */
const BUSY_REQUESTS = 32;
/** Requests up to this size say nothing about throughput, although they fill whole packets. */
export const SMALL_BYTES: number = 16 << 10;
/** A larger request has stalled if neither it nor a similar one succeeds within this time. */
const STALL_MS = 10_000;
/** For how long a failed one counts. This outlasts the longest pause between two flush attempts. */
const FAILED_MS = 45_000;

/** Whether a request uploads or downloads. */
export type Direction = "put" | "get";

interface StoreRequest {
  readonly method: Direction | "other";
  readonly bytes: number;
  readonly sinceMs: number;
  failedMs?: number;
}

/** Notices when requests to a store fail or hang, so that health probes only have to run then. */
export class MonitoredStore extends ColdStoreWrapper {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Requests in progress, oldest first. */
  readonly #pending = new Set<StoreRequest>();
  /** Large requests that are pending or have failed, with no similar success since; oldest first. */
  readonly #unproven = new Set<StoreRequest>();
  #failedMs = -Infinity;
  readonly #succeededMs = { put: -Infinity, get: -Infinity, other: -Infinity };

  constructor(inner: ColdStore, clock: Pick<Clock, "monotonicMs">) {
    super(inner);
    this.#clock = clock;
  }

  get isSuspect(): boolean {
    const nowMs = this.#clock.monotonicMs(), [oldest] = this.#pending;
    return nowMs - this.#failedMs < SUSPECT_MS || nowMs - (oldest?.sinceMs ?? nowMs) >= SUSPECT_MS;
  }

  /** Whether the store works, but has so many requests that it is slow. */
  get isBusy(): boolean {
    return this.#pending.size >= BUSY_REQUESTS &&
      this.#clock.monotonicMs() - Math.max(...Object.values(this.#succeededMs)) < SUSPECT_MS;
  }

  /** Whether large requests don't get through, even if small ones do. */
  get isStalled(): boolean {
    for (const request of this.#unproven) {
      const nowMs = this.#clock.monotonicMs(), { sinceMs, failedMs = nowMs } = request;
      if (nowMs - failedMs < FAILED_MS) return nowMs - sinceMs >= STALL_MS;
      this.#unproven.delete(request);
    }
    return false;
  }

  /** Whether a request has succeeded after this time on the monotonic clock. */
  hasSucceeded(direction: Direction, sinceMs: number): boolean {
    return this.#succeededMs[direction] > sinceMs;
  }

  override put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    return this.#watch("put", size, super.put(key, size, parts, signal));
  }

  override get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    return this.#watch("get", length, super.get(key, start, length, signal));
  }

  override stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    return this.#watch("other", 0, super.stat(key, signal));
  }

  override delete(key: string, signal?: AbortSignal): Promise<void> {
    return this.#watch("other", 0, super.delete(key, signal));
  }

  override list(prefix: string, signal?: AbortSignal): AsyncIterable<string> {
    return this.#watchEach(super.list(prefix, signal));
  }

  override listSizes(
    prefix: string,
    signal?: AbortSignal,
  ): AsyncIterable<[string, number]> | undefined {
    const sizes = super.listSizes(prefix, signal);
    return sizes && this.#watchEach(sizes);
  }

  /** Only counts the waits for the store, and not the time that the caller takes between items. */
  async *#watchEach<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
    const iterator = items[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await this.#watch("other", 0, iterator.next());
        if (next.done) return;
        yield next.value;
      }
    } finally {
      await iterator.return?.();
    }
  }

  async #watch<T>(method: StoreRequest["method"], bytes: number, result: Promise<T>): Promise<T> {
    const request: StoreRequest = { method, bytes, sinceMs: this.#clock.monotonicMs() };
    this.#pending.add(request);
    if (bytes > SMALL_BYTES) this.#unproven.add(request);
    try {
      const value = await result;
      this.#succeededMs[method] = this.#clock.monotonicMs();
      for (const other of this.#unproven) {
        if (other.method === method && other.bytes <= 2 * bytes) this.#unproven.delete(other);
      }
      return value;
    } catch (reason) {
      // Only count errors of the store as a whole. One missing or damaged object says nothing about
      // the other objects.
      const isOfStore = reason instanceof ColdError && reason.kind !== "not_found" &&
        reason.kind !== "corrupt";
      if (isOfStore) this.#failedMs = request.failedMs = this.#clock.monotonicMs();
      else this.#unproven.delete(request);
      throw reason;
    } finally {
      this.#pending.delete(request);
    }
  }
}
