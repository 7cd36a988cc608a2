import { type ReadRoom, SMALL_READ_BYTES } from "../../group/mod.ts";
import { FairQueue, ownerOf } from "../../io/fair_queue.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import type { Outgoing } from "./outgoing.ts";

/** The usual limit for the pages of one source, as a fraction of the memory for responses. */
const SOURCE_PART = 1 / 2;
/** How often a source that is slower than the compressor can start pages beyond that limit. */
const RAMP_MS = 100;
/**
 * A fetch that takes this long is overdue: its source is busy rather than distant, so more fetches
 * would only slow each other down until all of them time out.
 */
export const OVERDUE_MS = 15_000;
/** After an overdue fetch, any fetch that takes this long shows that the source is still busy. */
const BUSY_MS = 3_000;
/** The source has recovered after this time without such a fetch. */
export const RECOVERED_MS = 10_000;
/** About how much is compressed in a millisecond, which is the unit of `FairQueue`. */
const BYTES_PER_MS = 256 * 1024;

/** Ends a page's reservation. Further calls do nothing. */
export type Release = () => void;

/** Options of {@linkcode PageQueue}. */
export interface PageQueueOptions {
  readonly clock: Clock;
  readonly outgoing: Pick<Outgoing, "bytesMax" | "freeBytes" | "reserve">;
  /** The most bytes that can be on their way from a slow source. */
  readonly fetchBytesMax: number;
  /** How many pages can wait for each source. */
  readonly waitingMax: number;
}

interface Waiter {
  readonly bytes: number;
  readonly start: (release: Release) => void;
}

/** A page that is on its way from its source. */
interface Fetch {
  /** On the monotonic clock. */
  readonly beganMs: number;
}

/** The pages whose bytes come from the same place: memory, the cold store, or one other node. */
class Source {
  readonly waiting = new FairQueue<Waiter>();
  fetchingBytes = 0;
  compressingBytes = 0;
  /** Oldest first. */
  readonly fetches = new Set<Fetch>();
  #overdueUntilMs = -Infinity;

  get bytes(): number {
    return this.fetchingBytes + this.compressingBytes;
  }

  /**
   * Returns whether a fetch is overdue, or the source hasn't recovered from one. Call it regularly.
   *
   * Overdue fetches tend to end together. If that alone ended this state, the next crowd of fetches
   * would start at once.
   */
  checkOverdue(nowMs: number): boolean {
    const [oldest] = this.fetches;
    const limitMs = nowMs < this.#overdueUntilMs ? BUSY_MS : OVERDUE_MS;
    if (oldest !== undefined && nowMs - oldest.beganMs >= limitMs) {
      this.#overdueUntilMs = nowMs + RECOVERED_MS;
    }
    return nowMs < this.#overdueUntilMs;
  }
}

/**
 * Limits how many catch-up pages a shard fetches and compresses at the same time. The others wait
 * without their bytes, and buckets and folders take turns.
 *
 * Each source has its own queue, and can always have one page in progress. So a page only ever waits
 * for pages from its own source, and never for memory that a client holds.
 */
export class PageQueue {
  readonly #options: PageQueueOptions;
  readonly #sourceBytesMax: number;
  /** The sources with pages in progress, in round-robin order. */
  readonly #sources = new Map<string, Source>();
  #rampTimer: Timer | undefined;

  constructor(options: PageQueueOptions) {
    this.#options = options;
    this.#sourceBytesMax = options.outgoing.bytesMax * SOURCE_PART;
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
    const freeBytes = Math.min(this.#options.outgoing.freeBytes, this.#sourceBytesMax);
    const bytes = Math.min(Math.max(bytesMin, freeBytes), bytesMax);
    const queuedSources: string[] = [];
    for (const [name, { waiting }] of this.#sources) {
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
    return this.#options.outgoing.freeBytes > 0 && (mayOvertake || source.waiting.size === 0);
  }

  /** Reserves memory for responses while a page is compressed. */
  reserve(name: string, bytes: number): Release {
    const source = this.#sourceOf(name);
    const releaseMemory = this.#options.outgoing.reserve(bytes);
    source.compressingBytes += bytes;
    return this.#releaseOf(name, source, () => {
      source.compressingBytes -= bytes;
      releaseMemory();
    });
  }

  /**
   * Waits until a page may be fetched. Resolves with undefined if too many pages wait, or if `signal`
   * aborts first.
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
    if (isNext || bytes <= SMALL_READ_BYTES) {
      return Promise.resolve(this.#startFetch(name, source, bytes));
    }
    if (source.waiting.size >= this.#options.waitingMax) return Promise.resolve(undefined);
    this.#scheduleRamp();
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

  close(): void {
    this.#rampTimer?.cancel();
  }

  #canFetch({ bytes }: Source): boolean {
    if (bytes === 0) return true;
    return bytes < this.#sourceBytesMax && this.#options.outgoing.freeBytes > 0;
  }

  #sourceOf(name: string): Source {
    const source = this.#sources.get(name) ?? new Source();
    this.#sources.set(name, source);
    return source;
  }

  /** @param endTurn reports the work of a page that has waited */
  #startFetch(
    name: string,
    source: Source,
    bytes: number,
    endTurn?: (ms: number) => void,
  ): Release {
    const fetch: Fetch = { beganMs: this.#options.clock.monotonicMs() };
    source.fetches.add(fetch);
    source.fetchingBytes += bytes;
    return this.#releaseOf(name, source, () => {
      source.fetches.delete(fetch);
      source.fetchingBytes -= bytes;
      endTurn?.(bytes / BYTES_PER_MS);
    });
  }

  #releaseOf(name: string, source: Source, free: () => void): Release {
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      free();
      // Move the source to the end, so that the others get the free memory first.
      this.#sources.delete(name);
      this.#sources.set(name, source);
      for (const [nextName, next] of this.#sources) {
        this.#startWhile(nextName, next, () => this.#canFetch(next));
      }
      if (source.bytes === 0) this.#sources.delete(name);
    };
  }

  #startWhile(name: string, source: Source, hasRoom: () => boolean): void {
    while (hasRoom()) {
      const turn = source.waiting.take();
      if (turn === undefined) return;
      turn.item.start(this.#startFetch(name, source, turn.item.bytes, turn.end));
    }
  }

  #scheduleRamp(): void {
    this.#rampTimer ??= this.#options.clock.setTimer(RAMP_MS, () => {
      this.#rampTimer = undefined;
      this.#ramp();
      if (this.size > 0) this.#scheduleRamp();
    });
  }

  /**
   * Starts further pages of each source that has nothing to compress. A slow store needs many
   * concurrent reads, but those of a fast one would only pile up in memory, and those on a full link
   * would time out.
   */
  #ramp(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [name, source] of this.#sources) {
      if (source.checkOverdue(nowMs) || source.compressingBytes > 0) continue;
      const wantedBytes = source.fetchingBytes + this.#sourceBytesMax;
      const bytesMax = Math.min(wantedBytes, this.#options.fetchBytesMax);
      this.#startWhile(name, source, () => source.fetchingBytes < bytesMax);
    }
  }
}
