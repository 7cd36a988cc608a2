/**
 * Tells the dead writer of a resumable stream from a model that pauses.
 *
 * A heartbeat is an empty text, which the readers of every release skip. A writer that sends them
 * begins with one. Silence in any other answer proves nothing.
 *
 * @module
 */

import { hasCode, isRetryable, type Stream } from "@ursula/client";

/** The last `seq` of a stream whose source or writer has failed. */
export const FAILED = "failed";
export const HEARTBEAT = "";

const BEAT_MS = 5_000;
/** After a beat's pause and the default `retryMs`, a writer has stored something or given up. */
const SILENCE_MS = 40_000;
/** A reader notices an outage late, and may be back before the writer. So it waits at least this long. */
const AFTER_OUTAGE_MS = 2 * BEAT_MS;
const TICK_MS = 1_000;

/**
 * Puts a heartbeat before the texts, and appends one after each few seconds without a text.
 *
 * @param beats an object of its own, so that a lost heartbeat doesn't fail the texts' append
 */
export function withHeartbeats(
  texts: ReadableStream<string>,
  beats: Stream<string>,
): ReadableStream<string> {
  const reader = texts.getReader();
  const beat = (): void =>
    void beats.append(HEARTBEAT, { signal: AbortSignal.timeout(BEAT_MS) }).catch(() => {});
  return new ReadableStream(
    {
      start: (controller) => controller.enqueue(HEARTBEAT),
      async pull(controller) {
        const timer = setInterval(beat, BEAT_MS);
        const { done, value } = await reader.read().finally(() => clearInterval(timer));
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

/** Marks an answer as failed, and closes it. */
export async function markFailed(stream: Stream<string>, ifMatch?: string): Promise<void> {
  await stream.append("", { seq: FAILED, ifMatch }).catch((error) => {
    // Somebody has marked it, and may have died before closing it.
    if (!hasCode(error, "stream_seq_conflict")) throw error;
  });
  await stream.close();
}

/** Ends an answer whose writer has been silent for too long. */
export class WriterWatch {
  readonly #stream: Stream<string>;
  readonly #onDeath: () => void;
  #timer: ReturnType<typeof setInterval> | undefined;
  /** Counted in ticks, so that a pause of this process doesn't count. */
  #leftMs = SILENCE_MS;
  #isOutage = false;

  /** @param stream an object of its own, because that of the writer is busy until its source ends */
  constructor(stream: Stream<string>, onDeath: () => void) {
    this.#stream = stream;
    this.#onDeath = onDeath;
  }

  /** Takes what the reader's `onWait` gets. During an outage, the writer may be cut off, too. */
  noteOutage(reason: unknown): void {
    this.#isOutage = reason !== undefined;
    this.#leftMs = Math.max(this.#leftMs, AFTER_OUTAGE_MS);
  }

  /** Begins to wait for a message after this offset. */
  start(offset: string): void {
    this.#leftMs = SILENCE_MS;
    let isChecking = false;
    const timer = this.#timer = setInterval(async () => {
      if (this.#isOutage || isChecking) return;
      this.#leftMs -= TICK_MS;
      if (this.#leftMs > 0) return;
      isChecking = true;
      const isDead = await this.#breakOff(offset).catch(() => false);
      if (this.#timer !== timer) return;
      if (isDead) return this.#onDeath();
      isChecking = false;
      this.#leftMs = SILENCE_MS;
    }, TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Ends the answer if the token allows that. Returns false if its writer may still be alive. */
  async #breakOff(offset: string): Promise<boolean> {
    // Without the permission to write, only this shows a message that the reader hasn't got yet.
    const info = await this.#stream.info();
    if (info?.offset !== offset || info.closed) return false;
    // The request may have waited for the end of an outage.
    if (this.#leftMs > 0) return false;
    try {
      await markFailed(this.#stream, offset);
      return true;
    } catch (error) {
      return !isRetryable(error) && !hasCode(error, "offset_mismatch", "stream_closed");
    }
  }
}
