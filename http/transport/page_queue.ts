import { type ReadRoom, SMALL_READ_BYTES } from "../../group/mod.ts";
import { FairQueue, ownerOf } from "../../io/fair_queue.ts";
import type { Outgoing } from "./outgoing.ts";

/**
 * The fraction of the memory for responses that pages from one source can reserve before their
 * bytes have arrived. If that source hangs, the others still have the rest.
 */
const SOURCE_PART = 1 / 2;
/** About how much is compressed in a millisecond, which is the unit of `FairQueue`. */
const BYTES_PER_MS = 256 * 1024;

/** Ends a page's reservation. Further calls do nothing. */
export type Release = () => void;

interface Waiter {
  readonly bytes: number;
  readonly start: (release: Release) => void;
}

/** The pages whose bytes come from the same place: memory, the cold store, or one other node. */
interface Source {
  readonly name: string;
  readonly waiting: FairQueue<Waiter>;
  reservedBytes: number;
}

/**
 * Limits how many catch-up pages a shard fetches and compresses at the same time. They reserve
 * memory for responses, and the others wait without their bytes. Buckets and folders take turns.
 *
 * Each source can always have one page in progress. So a page only ever waits for pages from its
 * own source, and never for memory that a client holds.
 */
export class PageQueue {
  readonly #outgoing: Pick<Outgoing, "bytesMax" | "freeBytes" | "reserve">;
  readonly #waitingMax: number;
  /** The sources with pages in progress, in round-robin order. */
  readonly #sources = new Map<string, Source>();

  /** @param waitingMax how many pages can wait */
  constructor(
    outgoing: Pick<Outgoing, "bytesMax" | "freeBytes" | "reserve">,
    waitingMax: number,
  ) {
    this.#outgoing = outgoing;
    this.#waitingMax = waitingMax;
  }

  /** The number of pages that wait. */
  get size(): number {
    let size = 0;
    for (const { waiting } of this.#sources.values()) size += waiting.size;
    return size;
  }

  /**
   * Returns what a new read may fetch along with its plan.
   *
   * @param bytesMin what it may fetch even if less is free, since one page can always proceed
   * @param bytesMax the most that the reader could keep in memory
   */
  roomFor(bytesMin: number, bytesMax: number): ReadRoom {
    const freeBytes = Math.min(this.#outgoing.freeBytes, this.#sourceBytesMax);
    const bytes = Math.min(Math.max(bytesMin, freeBytes), bytesMax);
    const queuedSources: string[] = [];
    for (const { name, waiting } of this.#sources.values()) {
      if (waiting.size > 0) queuedSources.push(name);
    }
    // Round down to a power of two, because only equal reads can share a call to another shard.
    return { bytes: 2 ** Math.floor(Math.log2(bytes)), queuedSources };
  }

  /**
   * Whether a page that has its bytes can be compressed now.
   *
   * @param mayOvertake whether it can go ahead of waiting pages, to save fetching it again
   */
  admits(name: string, mayOvertake: boolean): boolean {
    const source = this.#sources.get(name);
    if (source === undefined) return true;
    return this.#outgoing.freeBytes > 0 && (mayOvertake || source.waiting.size === 0);
  }

  /** Reserves memory for a page that needn't wait. */
  reserve(name: string, bytes: number): Release {
    return this.#reserve(this.#sourceOf(name), bytes);
  }

  /**
   * Waits for a page's turn, and reserves memory for it. Resolves with undefined if too many pages
   * wait, or if `signal` aborts first.
   *
   * @param key the page's stream
   */
  wait(
    key: string,
    name: string,
    bytes: number,
    signal: AbortSignal,
  ): Promise<Release | undefined> {
    const source = this.#sourceOf(name);
    const isNext = source.waiting.size === 0 && this.#canFetch(source);
    if (isNext || bytes <= SMALL_READ_BYTES) return Promise.resolve(this.#reserve(source, bytes));
    if (this.size >= this.#waitingMax) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const owner = ownerOf(key);
      const leave = (): void => {
        source.waiting.delete(owner, waiter);
        resolve(undefined);
      };
      const waiter: Waiter = {
        bytes,
        start(release) {
          signal.removeEventListener("abort", leave);
          resolve(release);
        },
      };
      signal.addEventListener("abort", leave, { once: true });
      source.waiting.add(owner, waiter);
    });
  }

  get #sourceBytesMax(): number {
    return this.#outgoing.bytesMax * SOURCE_PART;
  }

  #canFetch({ reservedBytes }: Source): boolean {
    if (reservedBytes === 0) return true;
    return reservedBytes < this.#sourceBytesMax && this.#outgoing.freeBytes > 0;
  }

  #sourceOf(name: string): Source {
    const source = this.#sources.get(name) ?? { name, waiting: new FairQueue(), reservedBytes: 0 };
    this.#sources.set(name, source);
    return source;
  }

  /** @param bytes must be positive @param endTurn reports the work of a page that has waited */
  #reserve(source: Source, bytes: number, endTurn?: (ms: number) => void): Release {
    const releaseMemory = this.#outgoing.reserve(bytes);
    source.reservedBytes += bytes;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      releaseMemory();
      source.reservedBytes -= bytes;
      endTurn?.(bytes / BYTES_PER_MS);
      // Move the source to the end, so that the others get the free memory first.
      this.#sources.delete(source.name);
      this.#sources.set(source.name, source);
      for (const next of this.#sources.values()) this.#startWaiting(next);
      if (source.reservedBytes === 0) this.#sources.delete(source.name);
    };
  }

  #startWaiting(source: Source): void {
    while (this.#canFetch(source)) {
      const turn = source.waiting.take();
      if (turn === undefined) return;
      turn.item.start(this.#reserve(source, turn.item.bytes, turn.end));
    }
  }
}
