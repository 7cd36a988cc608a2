/**
 * Times out S3 requests that make no progress. On a slow link, starting a transfer again would only
 * waste what it has moved.
 *
 * The progress of an upload is invisible while socket buffers or a proxy have its rest. So its
 * timeout adapts, like that of TCP: it is twice the longest silence of recent uploads, including
 * those that timed out.
 *
 * @module
 */

import type { Clock, Timer } from "../../io/mod.ts";

/** The timeout of an upload grows to at most this multiple of the usual one. */
const GROWTH_MAX = 4;
/** For how long a silence counts, unless there is a similar one. */
const REMEMBERED_MS = 10 * 60_000;

/** The longest time for which a recent upload to a store has shown no progress. */
export class UploadSilence {
  #ms = 0;
  #untilMs = -Infinity;

  /** @param nowMs on the monotonic clock */
  longestMs(nowMs: number): number {
    return nowMs < this.#untilMs ? this.#ms : 0;
  }

  /** Records a silence of `ms` that ends now. */
  note(ms: number, nowMs: number): void {
    const longestMs = this.longestMs(nowMs);
    if (2 * ms < longestMs) return;
    this.#ms = Math.max(ms, longestMs);
    this.#untilMs = nowMs + REMEMBERED_MS;
  }
}

/** The timeout of one attempt of a request. */
export class AttemptTimeout {
  /** The timeout that has passed; undefined until then. */
  passedMs: number | undefined;
  readonly #clock: Clock;
  readonly #msMax: number;
  readonly #silence: UploadSilence;
  readonly #onLate: () => void;
  #timer: Timer;
  /** When the attempt last made progress, or else when it began. */
  #quietSinceMs: number;
  /** Whether it has made progress since the timer was set. */
  #hasProgressed = false;
  #isUpload = false;

  /** @param msMax the usual timeout */
  constructor(clock: Clock, msMax: number, silence: UploadSilence, onLate: () => void) {
    this.#clock = clock;
    this.#msMax = msMax;
    this.#silence = silence;
    this.#onLate = onLate;
    this.#quietSinceMs = clock.monotonicMs();
    this.#timer = clock.setTimer(msMax, () => this.#check(msMax));
  }

  /** Call this when a piece of a large request body has been sent. */
  noteUpload(): void {
    this.#isUpload = true;
    this.#noteProgress();
  }

  /** Call this when a piece of the response has arrived. */
  noteDownload(): void {
    this.#noteProgress();
  }

  /** Call this when the attempt has ended in any way. */
  end(): void {
    this.#timer.cancel();
    if (!this.#isUpload) return;
    const nowMs = this.#clock.monotonicMs();
    this.#silence.note(nowMs - this.#quietSinceMs, nowMs);
  }

  #noteProgress(): void {
    this.#quietSinceMs = this.#clock.monotonicMs();
    this.#hasProgressed = true;
  }

  /** The timeout that applies now. For an upload, it may grow while the attempt runs. */
  #timeoutMs(nowMs: number): number {
    if (!this.#isUpload) return this.#msMax;
    const adaptedMs = Math.round(2 * this.#silence.longestMs(nowMs));
    return Math.min(Math.max(this.#msMax, adaptedMs), GROWTH_MAX * this.#msMax);
  }

  /** @param waitedMs the timeout for which the timer was set */
  #check(waitedMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const timeoutMs = this.#timeoutMs(nowMs);
    if (!this.#hasProgressed && timeoutMs <= waitedMs) {
      this.passedMs = waitedMs;
      return this.#onLate();
    }
    this.#hasProgressed = false;
    const leftMs = Math.max(0, this.#quietSinceMs + timeoutMs - nowMs);
    this.#timer = this.#clock.setTimer(leftMs, () => this.#check(timeoutMs));
  }
}
