import {
  COLD_READ_BYTES_MAX,
  READ_SOURCE,
  type ReadRoom,
  SMALL_READ_BYTES,
} from "../../group/mod.ts";
import { FairQueue, ownerOf } from "../../io/fair_queue.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import { FetchWindow } from "./fetch_window.ts";
import type { Outgoing } from "./outgoing.ts";

/** The usual limit for the pages of one source, as a fraction of the memory for responses. */
const SOURCE_PART = 1 / 2;
/** How often a source that is slower than the compressor can start pages beyond that limit. */
const RAMP_MS = 100;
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

/** The pages whose bytes come from the same place: memory, the cold store, or one other node. */
class Source {
  readonly waiting = new FairQueue<Waiter>();
  readonly window: FetchWindow;
  compressingBytes = 0;

  constructor(window: FetchWindow) {
    this.window = window;
  }

  get bytes(): number {
    return this.window.bytes + this.compressingBytes;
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
  /**
   * The store's window outlasts its pages, because clients retry after all of them have timed out.
   * It admits no more than `ColdReads`, where pages would wait unfairly, and use up their timeout.
   */
  readonly #storeWindow: FetchWindow;
  #rampTimer: Timer | undefined;

  constructor(options: PageQueueOptions) {
    this.#options = options;
    this.#sourceBytesMax = options.outgoing.bytesMax * SOURCE_PART;
    const storeBytesMax = Math.min(options.fetchBytesMax, COLD_READ_BYTES_MAX);
    this.#storeWindow = new FetchWindow(options.clock, storeBytesMax);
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
    // A page that comes with its plan would bypass the window.
    const queuedSources: string[] = this.#storeWindow.isNarrowed ? [READ_SOURCE.store] : [];
    for (const [name, { waiting }] of this.#sources) {
      if (waiting.size > 0 && !queuedSources.includes(name)) queuedSources.push(name);
    }
    // Round down to a power of two, because only equal reads can share a call to another shard.
    return { bytes: 2 ** Math.floor(Math.log2(bytes)), queuedSources };
  }

  /**
   * Call this when a read with `roomFor()` has got a result from the store, or has failed there.
   *
   * @param beganMs on the monotonic clock
   */
  noteStoreRead(beganMs: number): void {
    this.#storeWindow.noteUncounted(beganMs);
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
    const isNext = source.waiting.size === 0 && this.#canFetch(source) && source.window.fits(bytes);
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
    let source = this.#sources.get(name);
    if (source === undefined) {
      const { clock, fetchBytesMax } = this.#options;
      const isStore = name === READ_SOURCE.store;
      source = new Source(isStore ? this.#storeWindow : new FetchWindow(clock, fetchBytesMax));
      this.#sources.set(name, source);
    }
    return source;
  }

  /** @param endTurn reports the work of a page that has waited */
  #startFetch(
    name: string,
    source: Source,
    bytes: number,
    endTurn?: (ms: number) => void,
  ): Release {
    const endFetch = source.window.begin(bytes);
    return this.#releaseOf(name, source, () => {
      endFetch();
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
      const next = source.waiting.peek();
      const turn = next && source.window.fits(next.bytes) ? source.waiting.take() : undefined;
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
   * concurrent reads, but those of a fast one would only pile up in memory.
   */
  #ramp(): void {
    for (const [name, source] of this.#sources) {
      if (source.compressingBytes > 0) continue;
      const bytesMax = source.window.bytes + this.#sourceBytesMax;
      this.#startWhile(name, source, () => source.window.bytes < bytesMax);
    }
  }
}
