/**
 * Notices that a job was cancelled: somebody other than its handler has deleted its stream.
 *
 * @module
 */

import { after } from "../abort.ts";
import { ignoreErrors, mayBeApplied, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { abort, throwIfAborted } from "../runtime.ts";
import { hasWaitedForToken } from "../token_errors.ts";
import { runAsJob, type RunningJob } from "../transport/job_context.ts";

/** How often to look for the stream while a handler runs. Shorter jobs cost no request. */
const CHECK_MS = 1_000;

/** Watches the stream whose events a worker processes. */
export class Cancellation implements RunningJob {
  /** The incarnation that has the events. */
  readonly incarnation: string;
  readonly #stream: StreamRef;
  readonly #control = new AbortController();
  /** Whether the end of the stream doesn't cancel the job. Pending while the handler deletes it. */
  #isExempt: Promise<boolean>;
  #hasTtl = false;

  /** How often the handler has deleted a stream with this name, which can be on another server. */
  #deletions = 0;
  /** How many of these deletions the job's stream is known to have survived. */
  #survived = 0;

  constructor(stream: StreamRef, incarnation: string, isEnabled: boolean) {
    this.incarnation = incarnation;
    this.#stream = stream;
    this.#isExempt = Promise.resolve(!isEnabled);
  }

  /** Aborted once the job is known to be cancelled. */
  get signal(): AbortSignal {
    return this.#control.signal;
  }

  /** Calls a handler, and looks for the stream until that call has ended. */
  async watch<R>(handler: () => Promise<R>): Promise<R> {
    let end: AbortController | undefined;
    const look = async () => {
      end ??= new AbortController();
      const { signal } = end;
      // An outage cancels nothing.
      await this.check(signal).catch(() => {});
      if (!signal.aborted && !this.signal.aborted) cancel = after(CHECK_MS, look);
    };
    let cancel = after(CHECK_MS, look);
    try {
      return await runAsJob(this, handler);
    } finally {
      cancel();
      end?.abort();
    }
  }

  /** @throws {UrsulaError} `job_cancelled`, or why the server can't tell */
  async check(signal: AbortSignal | undefined): Promise<void> {
    const isNeeded = !this.signal.aborted && !await this.#isExempt;
    const deletions = this.#deletions;
    if (isNeeded && await this.#isGone(signal)) await this.noteEnd();
    else this.#survived = Math.max(this.#survived, deletions);
    throwIfAborted(this.signal);
  }

  /** The stream is gone. */
  async noteEnd(): Promise<void> {
    if (await this.#isExempt) return;
    if (this.#deletions > this.#survived) return void (this.#isExempt = Promise.resolve(true));
    const message = `the job was cancelled: its stream ${this.#stream.name} was deleted`;
    abort(this.#control, new UrsulaError("job_cancelled", message));
  }

  /** The handler deletes or replaces whatever has this path. */
  noteDeletion(path: string, response: Promise<unknown>): void {
    const { flat, bucket } = this.#stream.paths;
    if (path !== flat && path !== `/${bucket}`) return;
    // If there was nothing to delete, somebody else was faster.
    const isOwn = response.then(() => {
      // The next check shows whether it was the job's stream. A bucket's streams may end later.
      this.#deletions++;
      return path !== flat;
    }, (error) => !hasWaitedForToken(error) && mayBeApplied(error));
    this.#isExempt = this.#isExempt.then((isExempt) => isExempt || isOwn);
  }

  async #isGone(signal: AbortSignal | undefined): Promise<boolean> {
    // Only a read starts a TTL again, and a stream must not expire because its job takes long.
    const request = this.#hasTtl ? { query: { offset: "now" } } : { method: "HEAD", collect: true };
    const { connection, paths } = this.#stream;
    const reply = await ignoreErrors(
      [404, 410],
      connection.send(paths.flat, { ...request, signal }),
    );
    if (!reply) return true;
    this.#hasTtl ||= reply.has("stream-ttl");
    return !!reply.incarnation && reply.incarnation !== this.incarnation;
  }
}
