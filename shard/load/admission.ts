import type { BoundFacts } from "../facts.ts";

/** The default of `--max-append-wait`. */
export const APPEND_WAIT_MS_MAX = 300;
/**
 * This many writes may always be in progress. With fewer, too few would share an fsync. With
 * thousands, each survives so many garbage collections that it costs several times as much.
 */
export const IN_FLIGHT_MIN = 512;
/** The most writes in progress. Each takes about 10 KiB besides its body. */
export const IN_FLIGHT_MAX = 16_384;
/** The initial and smallest window of a group. */
export const WINDOW_MIN = 16;

/** A write with a longer body is large. */
export const SMALL_BYTES_MAX: number = 64 * 1024;
/** The bytes of large writes that may be ahead of a small one on the disk and the network. */
export const LARGE_BYTES_MAX: number = 4 << 20;
const SHARED_LARGE_BYTES_MAX = LARGE_BYTES_MAX / 8;
/** After this time, a large write no longer holds back others, as it may wait for an election. */
export const LARGE_MS_MAX = 250;

/** If a tick is at least this late, the event loop is so busy that requests have to wait for it. */
const BUSY_LATE_MS = 4;

/** What {@linkcode Admission} needs to know about a write. */
export interface Write {
  readonly group: number;
  /** The length of its body. */
  readonly bytes: number;
}

/** How many writes of a group are in progress, and how many may be. */
interface Window {
  used: number;
  size: number;
}

/**
 * Limits how many writes of a shard's clients are in progress, so that a backlog builds up in the
 * shard's fair queue, and not at a leader or a journal.
 *
 * Beyond `IN_FLIGHT_MIN`, each group has a congestion window, as in TCP. It grows while the group's
 * writes finish within `--max-append-wait`, and shrinks otherwise. So a group that is slow or has
 * no leader only holds back its own writes.
 */
export class Admission {
  /** The number of writes in progress. */
  inFlight = 0;
  /** How many writes the queue has rejected. */
  refused = 0;
  /** How many of these it has rejected because it was full. */
  refusedAsFull = 0;
  /** Whether requests had to wait at the last tick, for the event loop or for many other writes. */
  isBusy = false;
  /** The value of `--max-append-wait`. */
  readonly waitMsMax: number;
  readonly #windows: Window[] = [];
  /** When each of the recent large writes in progress started. */
  readonly #large = new Map<Write, number>();

  constructor(waitMsMax: number = APPEND_WAIT_MS_MAX) {
    this.waitMsMax = waitMsMax;
  }

  /** Whether a write can start in any group, and only needs to be counted in `inFlight`. */
  hasAmpleRoom(bytes: number): boolean {
    return this.inFlight < IN_FLIGHT_MIN && bytes <= SMALL_BYTES_MAX;
  }

  /** Whether a write can start. @param isShared whether several callers are writing */
  hasRoom({ group, bytes }: Write, nowMs: number, isShared = false): boolean {
    if (bytes > SMALL_BYTES_MAX && !this.#hasRoomForLarge(nowMs, isShared)) return false;
    if (this.inFlight < IN_FLIGHT_MIN) return true;
    const { used, size } = this.#windowOf(group);
    // However large its window is, a group leaves as many slots free as it uses.
    return used < size && used < IN_FLIGHT_MAX - this.inFlight;
  }

  /** Records the start of a write. */
  enter(write: Write, nowMs: number): void {
    this.inFlight++;
    this.#windowOf(write.group).used++;
    if (write.bytes > SMALL_BYTES_MAX) this.#large.set(write, nowMs);
  }

  /** Records the end of a write that was in progress for `tookMs`. */
  leave(write: Write, tookMs: number): void {
    const window = this.#windowOf(write.group);
    // Over a window's worth of writes, these steps halve it, or double it if it is well used.
    if (tookMs > this.waitMsMax) window.size = Math.max(WINDOW_MIN, window.size - 1 / 2);
    else if (window.size < 2 * window.used) window.size++;
    window.used--;
    this.inFlight--;
    if (write.bytes > SMALL_BYTES_MAX) this.#large.delete(write);
  }

  /** Figures for operators. */
  facts(): BoundFacts {
    return { now: this.inFlight, max: IN_FLIGHT_MAX, refused: this.refused };
  }

  /** Call this on each tick. @param lateMs how late the tick is */
  tick(lateMs: number): void {
    this.isBusy = lateMs >= BUSY_LATE_MS || this.inFlight >= IN_FLIGHT_MIN;
  }

  #windowOf(group: number): Window {
    return this.#windows[group] ??= { used: 0, size: WINDOW_MIN };
  }

  #hasRoomForLarge(nowMs: number, isShared: boolean): boolean {
    let bytes = 0;
    for (const [write, startMs] of this.#large) {
      if (nowMs - startMs < LARGE_MS_MAX) bytes += write.bytes;
      else this.#large.delete(write);
    }
    // On a busy core, large writes gain little from overlapping, and other callers wait for each.
    if (isShared && this.isBusy) return bytes < SHARED_LARGE_BYTES_MAX;
    // Two writes of any size may overlap, so that one is copied while the other is synced.
    return bytes < LARGE_BYTES_MAX || this.#large.size < 2;
  }
}
