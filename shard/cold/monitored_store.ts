import type { Clock } from "../../io/mod.ts";
import type { ByteParts, ColdStore } from "../../storage/cold/mod.ts";
import {
  FAILED_MS,
  isOfStore,
  type Operation,
  SMALL_BYTES,
  WatchedStore,
} from "./watched_store.ts";

/**
 * A store is suspected of failing while a request to it has been pending for this long. It also
 * stays suspected for this long after a failed request.
 */
const SUSPECT_MS = 2_000;
/** With this many requests in progress, a new one may wait for a connection. */
const BUSY_REQUESTS = 32;
/** A large request has stalled if it takes no part for this long, and no similar one succeeds. */
const STALL_MS = 10_000;
/** Larger objects are uploaded in parts of this size. A store takes each when it has the last. */
export const PART_BYTES: number = 8 << 20;

/** The requests of one direction that are larger than `SMALL_BYTES`. */
export interface Transfers {
  pending: number;
  /** The total that has reached its destination. */
  movedBytes: number;
}

/** Whether a request uploads or downloads. */
export type Direction = "put" | "get";

interface StoreRequest {
  readonly method: Direction | "other";
  readonly bytes: number;
  readonly sinceMs: number;
  /** When the store last took a part of the upload. */
  takenMs?: number;
  /** How many of its bytes are counted as moved. */
  movedBytes: number;
  failedMs?: number;
}

/** Notices when requests to a store fail or hang, so that health probes only have to run then. */
export class MonitoredStore extends WatchedStore {
  readonly transfers: Readonly<Record<Direction, Transfers>> = {
    put: { pending: 0, movedBytes: 0 },
    get: { pending: 0, movedBytes: 0 },
  };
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
      const nowMs = this.#clock.monotonicMs(),
        { sinceMs, takenMs = sinceMs, failedMs = nowMs } = request;
      if (nowMs - failedMs >= FAILED_MS) this.#unproven.delete(request);
      else if (nowMs - takenMs >= STALL_MS) return true;
    }
    return false;
  }

  /** Whether a request has succeeded after this time on the monotonic clock. */
  hasSucceeded(direction: Direction, sinceMs: number): boolean {
    return this.#succeededMs[direction] > sinceMs;
  }

  override put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    const request = this.#request("put", size);
    const taken = this.isShared && size > SMALL_BYTES ? this.#watchParts(request, parts) : parts;
    return this.#watch(request, this.inner.put(key, size, taken, signal));
  }

  protected override watch<T>(operation: Operation, bytes: number, result: Promise<T>): Promise<T> {
    const method = operation === "get" ? operation : "other";
    return this.#watch(this.#request(method, bytes), result);
  }

  /** Notes the progress of an upload that has several parts, or whose source is slow. */
  async *#watchParts(request: StoreRequest, parts: ByteParts): AsyncGenerator<Uint8Array> {
    let takenBytes = 0;
    for await (const part of parts) {
      for (let at = 0; at < part.length; at += PART_BYTES / 8) {
        const piece = part.subarray(at, at + PART_BYTES / 8);
        takenBytes += piece.length;
        request.takenMs = this.#clock.monotonicMs();
        this.#noteMoved(request, takenBytes - PART_BYTES);
        yield piece;
      }
    }
  }

  #noteMoved(request: StoreRequest, bytes: number): void {
    if (request.method === "other" || bytes <= request.movedBytes) return;
    this.transfers[request.method].movedBytes += bytes - request.movedBytes;
    request.movedBytes = bytes;
  }

  #request(method: StoreRequest["method"], bytes: number): StoreRequest {
    return { method, bytes, sinceMs: this.#clock.monotonicMs(), movedBytes: 0 };
  }

  async #watch<T>(request: StoreRequest, result: Promise<T>): Promise<T> {
    const { method, bytes } = request;
    const large = method !== "other" && bytes > SMALL_BYTES ? this.transfers[method] : undefined;
    this.#pending.add(request);
    if (large) {
      large.pending++;
      this.#unproven.add(request);
    }
    try {
      const value = await result;
      this.#succeededMs[method] = this.#clock.monotonicMs();
      if (large) this.#noteMoved(request, bytes);
      for (const other of this.#unproven) {
        if (other.method === method && other.bytes <= 2 * bytes) this.#unproven.delete(other);
      }
      return value;
    } catch (reason) {
      if (isOfStore(reason)) this.#failedMs = request.failedMs = this.#clock.monotonicMs();
      else this.#unproven.delete(request);
      throw reason;
    } finally {
      this.#pending.delete(request);
      if (large) large.pending--;
    }
  }
}
