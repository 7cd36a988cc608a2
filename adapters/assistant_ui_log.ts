/**
 * Reads and writes the stream of an assistant-ui thread. The runtime never repeats a failed load or
 * write, so this waits for temporary failures to pass.
 *
 * @module
 */

import { backoffMs, type Stream, UrsulaError, type WaitOptions } from "@ursula/client";
import { asUrsulaError, isMissing, isTemporary } from "./errors.ts";
import { pause } from "./pause.ts";

/** The entries `T` of a thread. Storing one twice in a row must be the same as storing it once. */
export class ThreadLog<T> {
  readonly #stream: Stream<unknown>;
  readonly #onWait: WaitOptions["onWait"];
  #waiting: UrsulaError | undefined;
  /** Settles after all writes so far. */
  #written: Promise<unknown> = Promise.resolve();

  constructor(stream: Stream<T>, { onWait }: WaitOptions) {
    this.#stream = stream as Stream<unknown>;
    this.#onWait = onWait;
  }

  /** Stores an entry after all earlier ones. Creates the stream if necessary. */
  async append(entry: T): Promise<void> {
    // Without what JSON can't hold, such as the files of attachments, whose content is separate.
    const json: unknown = JSON.parse(JSON.stringify(entry));
    const written = this.#written.then(() => this.#retry(() => this.#appendOnce(json)));
    this.#written = written.catch(() => {});
    await written;
  }

  /** Returns the entries that retention has left. A missing stream has none. */
  read(): Promise<T[]> {
    return this.#retry(() => this.#readOnce());
  }

  async #appendOnce(json: unknown): Promise<void> {
    try {
      await this.#stream.append(json);
    } catch (error) {
      if (!isMissing(error)) throw error;
      await this.#stream.create();
      await this.#stream.append(json);
    }
  }

  async #readOnce(): Promise<T[]> {
    let entries: unknown[] = [];
    try {
      for await (
        const batch of this.#stream.open({ live: false, onWait: this.#report }).batches()
      ) {
        if (batch.snapshot) {
          throw new UrsulaError("snapshot_ignored", "a thread can't have a snapshot");
        }
        if (batch.truncatedOffset !== undefined) {
          return await this.#readOnce();
        }
        entries = (batch.skipped ? [] : entries).concat(batch.messages);
      }
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
    return entries as T[];
  }

  async #retry<R>(request: () => Promise<R>): Promise<R> {
    for (let retries = 0;; retries++) {
      try {
        const result = await request();
        this.#report(undefined);
        return result;
      } catch (error) {
        const waits = isTemporary(error, this.#stream.access);
        this.#report(waits ? asUrsulaError(error) : undefined);
        if (!waits) throw error;
      }
      await pause(backoffMs(retries));
    }
  }

  readonly #report = (reason: UrsulaError | undefined): void => {
    if (reason?.code !== this.#waiting?.code) queueMicrotask(() => this.#onWait?.(reason));
    this.#waiting = reason;
  };
}
