/** The rejections that can occur in a burst: normally, and while a queue drains. */
export const BURST_MIN = 1_024;
const BURST_MAX = 4_096;
/** The sustained rejections that a shard can afford per millisecond, even if no write succeeds. */
const PER_MS = 0.2;
/**
 * The sustained rejections per successful write. At this ratio, rejections take half of the core,
 * which is about what it costs to let thousands of writes wait instead.
 */
const PER_SUCCESS = 2;
/** The longest that a flood lasts. */
export const FLOOD_MS_MAX = 3_000;
/** A flood ends early once its queue is this many writes shorter than at its peak. */
const RECEDED_WRITES = 2_048;

/**
 * Detects a flood: rejections take so much of an overloaded shard's time that writes should wait
 * instead. This is a token bucket: each rejection takes a token, and successful writes add some.
 *
 * Thousands of waiting requests slow a shard down, so their queue can outlast the overload. A flood
 * therefore ends when the queue shrinks, and after a while in any case. New writes are then rejected
 * until the queue has drained, or until the rejections amount to another flood.
 */
export class FloodDetector {
  #tokens = BURST_MIN;
  #tickMs = 0;
  /** The current flood. `sinceMs` is the time of its first tick. */
  #flood: { sinceMs?: number; queuedMax: number } | undefined;

  get isFlooded(): boolean {
    return this.#flood !== undefined;
  }

  countRejection(): void {
    if (this.isFlooded) return;
    this.#tokens--;
    if (this.#tokens <= 0) this.#flood = { queuedMax: 0 };
  }

  countSuccess(): void {
    this.#tokens += PER_SUCCESS;
  }

  /** Call this on each tick. @param queued the number of writes that wait */
  tick(nowMs: number, queued: number): void {
    const refilled = this.#tokens + (nowMs - this.#tickMs) * PER_MS;
    this.#tokens = Math.min(refilled, queued > 0 ? BURST_MAX : BURST_MIN);
    this.#tickMs = nowMs;
    const flood = this.#flood;
    if (flood === undefined) return;
    flood.sinceMs ??= nowMs;
    flood.queuedMax = Math.max(flood.queuedMax, queued);
    const hasReceded = flood.queuedMax - queued >= RECEDED_WRITES;
    if (!hasReceded && nowMs - flood.sinceMs < FLOOD_MS_MAX) return;
    this.#flood = undefined;
    this.#tokens = BURST_MIN;
  }
}
