/**
 * Passes the claimed events of one stream to the handler, in order, and stores its results.
 *
 * Events come in batches. After a batch has failed, they come singly, to find the event at fault.
 *
 * @module
 */

import { pathsOf } from "../encoding/path.ts";
import { hasCode, hasStatus, ignoreErrors, STREAM_DELETED } from "../errors.ts";
import type { Batch } from "../reading/batch.ts";
import { createReader } from "../reading/reader.ts";
import { type StreamRef, streamRef } from "../resources/stream_ref.ts";
import { headOf } from "../resources/stream_settings.ts";
import { isRetryable } from "../retry.ts";
import { Answers } from "./answer.ts";
import { Cancellation } from "./cancellation.ts";
import { acknowledge, type ClaimedStream, type Failure } from "./claim.ts";
import type { ClaimRun } from "./claim_run.ts";
import { decisionOf, describe, type Thrown } from "./failures.ts";
import type { Events, Output } from "./handler.ts";
import { removeIfUnused, resultsOf, storeResults, type Target, targetOf } from "./output.ts";
import { callHandler } from "./time_limits.ts";

/**
 * How many events come singly in a later attempt. The failure may have concerned any of them, and each
 * further try of a batch would begin with another backoff.
 */
const SINGLES = 100;

/** An event has failed, and the server decides about its next attempt. */
export interface EventFailure extends Thrown {
  readonly kind: "failed";
  /** What the server is told. */
  readonly report: Failure;
  /** Whether the handler has thrown `RetryLater` or `GiveUp`. */
  readonly isDecided: boolean;
  /** What the handler has written for it. */
  readonly answers: Answers | undefined;
}

/** What became of the events of a stream. */
export type StreamOutcome =
  /** There is nothing more to do for this claim. */
  | { readonly kind: "ended" }
  /** Somebody has deleted the stream. `leftover` says why the job's answer wasn't deleted. */
  | { readonly kind: "cancelled"; readonly leftover?: Thrown }
  | EventFailure;

/** The result of one batch. */
type Step = "continue" | StreamOutcome;
/** What has thrown an error. */
type Origin = "handler" | "output";

const ENDED = { kind: "ended" } as const;

/** The events of one stream within a claim. */
export class StreamRun {
  readonly #claim: ClaimRun;
  readonly #pending: ClaimedStream;
  readonly #input: StreamRef;
  readonly #job: Cancellation;
  /** The end of the processed events. */
  #offset: string;
  /** Events come singly until this many have succeeded, and up to this offset. */
  #singles: { count: number; until: string } | undefined;
  /** Whether the server has yet to count this attempt. */
  #mustAnnounce: boolean;
  #target: Target | undefined;
  /** What the last call of the handler has written. */
  #answers: Answers | undefined;

  constructor(claim: ClaimRun, pending: ClaimedStream) {
    const { path, acked_offset, tail_offset, attempt = 1, retry = false } = pending;
    const isRepeated = retry || attempt > 1;
    this.#claim = claim;
    this.#pending = pending;
    this.#input = streamRef(claim.held.connection, path);
    this.#job = new Cancellation(this.#input, claim.options.cancelOnDelete ?? true);
    this.#job.incarnation = pending.incarnation;
    this.#offset = acked_offset;
    this.#singles = isRepeated ? { count: SINGLES, until: retry ? tail_offset : "" } : undefined;
    this.#mustAnnounce = isRepeated;
  }

  /** @throws errors that aren't the fault of an event */
  async run(): Promise<StreamOutcome> {
    try {
      const outcome = await this.#processAll();
      if (!this.#job.signal.aborted) return outcome;
    } catch (reason) {
      if (!this.#job.signal.aborted) throw reason;
    }
    return await this.#cleanUp();
  }

  async #processAll(): Promise<StreamOutcome> {
    const { options: { output }, stopping: signal } = this.#claim;
    if (output) this.#job.incarnation ??= (await headOf(this.#input, { signal }))?.incarnation;
    while (this.#offset < this.#pending.tail_offset) {
      const outputError = output && !this.#target ? await this.#openOutput(output) : undefined;
      if (this.#offset >= this.#pending.tail_offset) break;
      const batch = await this.#nextBatch();
      if (!batch) break;
      if (this.#mustAnnounce) await this.#announce();
      const step = outputError
        ? this.#onError(batch, outputError.reason, "output")
        : await this.#process(batch);
      if (step !== "continue") return step;
    }
    return ENDED;
  }

  /** Finds the output, and skips the events that it has answers for. Returns why there is none. */
  async #openOutput(output: Output): Promise<Thrown | undefined> {
    const { path, acked_offset, retry } = this.#pending;
    // A retried dead letter has a position of its own in the output.
    const key = pathsOf(retry ? `${path}/${acked_offset}` : path).flat;
    try {
      this.#target = await targetOf(this.#input, output, key, this.#job, this.#claim.stopping);
    } catch (reason) {
      if (this.#job.signal.aborted || !this.#isEventsFault(reason, "output")) throw reason;
      this.#singles ??= { count: 0, until: "" };
      return { reason };
    }
    const [answered = "", incarnation] = this.#target.position.split("~");
    // The acknowledged offset can be higher, because an event that was given up has no answer.
    if (incarnation === this.#job.incarnation && answered > this.#offset) this.#moveTo(answered);
  }

  /** Returns undefined if the remaining events don't exist any more. */
  async #nextBatch(): Promise<Batch | undefined> {
    const batch = await ignoreErrors([...STREAM_DELETED, "offset_beyond_tail"], this.#read());
    if (!batch) {
      await this.#job.noteEnd();
      return undefined;
    }
    this.#job.incarnation ??= batch.incarnation;
    // A recovery has cut them off.
    if (batch.messages.length === 0 && batch.offset <= this.#offset) return undefined;
    if (this.#pending.retry && (batch.snapshot || batch.skipped)) {
      // The dead letter is gone, and the handler may have had the events after it already.
      this.#moveTo(this.#pending.tail_offset);
      return undefined;
    }
    return batch;
  }

  async #read(): Promise<Batch | undefined> {
    const { worker, stopping: signal } = this.#claim;
    const { incarnation } = this.#job;
    const maxBytes = this.#singles ? 1 : undefined;
    const options = { from: this.#offset, incarnation, live: false, signal, maxBytes };
    try {
      for await (const batch of createReader(this.#input, options).batches()) return batch;
    } catch (error) {
      // Older servers only send the incarnation if the subscription has `concurrency`.
      if (incarnation || !hasCode(error, "offset_not_boundary")) throw error;
      if (!worker?.mayBeReplaced(this.#input.name, error.incarnation)) throw error;
    }
  }

  /** An event that crashes its process at once would otherwise be tried for ever. */
  async #announce(): Promise<void> {
    const { held, offsets, stopping: signal } = this.#claim;
    await acknowledge(held, offsets, { done: false, begun: true }, { signal });
    this.#mustAnnounce = false;
  }

  async #process(batch: Batch): Promise<Step> {
    if (batch.messages.length === 0 && !batch.snapshot) return this.#complete(batch);
    this.#claim.stopping.throwIfAborted();
    let results: unknown[];
    try {
      results = await this.#callHandler(batch);
    } catch (reason) {
      return this.#onError(batch, reason, "handler");
    }
    // After the end of the lease, the handler may have stopped in the middle.
    if (this.#claim.hasFailed || this.#job.signal.aborted) return ENDED;
    if (!this.#target) return this.#complete(batch);
    try {
      const cutoff = this.#claim.worker?.cutoff;
      await this.#job.check(cutoff ?? this.#claim.lost);
      const position = `${batch.offset}~${this.#job.incarnation}`;
      const stored = storeResults(this.#target, position, results, cutoff);
      // If another worker was faster, or the output was deleted, it is opened again.
      this.#target = await ignoreErrors(["input_mismatch", "stream_not_found"], stored);
      return this.#target ? this.#complete(batch) : "continue";
    } catch (reason) {
      return this.#onError(batch, reason, "output");
    }
  }

  #callHandler(batch: Batch): Promise<unknown[]> {
    const { held, handler, options: { timeoutMs }, lost, worker } = this.#claim;
    const { path: stream, acked_offset, attempt: firstEventsAttempt = 1 } = this.#pending;
    const attempt = this.#offset === acked_offset ? firstEventsAttempt : 1;
    const answers = new Answers(held, this.#job);
    this.#answers = answers;
    const call = (signal: AbortSignal) => {
      const write: Events["write"] = (to, source, options) =>
        answers.write(to, source, { signal, ...options });
      return resultsOf(handler({ ...batch, stream, attempt, signal, write }));
    };
    const limits = { timeoutMs, lost, cancelled: this.#job.signal, over: worker?.deadline };
    return this.#job.watch(() => callHandler(call, limits));
  }

  #complete({ offset }: Batch): Step {
    const singles = this.#singles;
    this.#moveTo(offset);
    if (singles) singles.count--;
    if (singles && singles.count <= 0 && offset >= singles.until) this.#singles = undefined;
    return "continue";
  }

  #moveTo(offset: string): void {
    this.#offset = offset;
    this.#claim.offsets.set(this.#input.name, offset);
  }

  /** Fails the event, or tries those of a batch singly. Throws an error that is no event's fault. */
  #onError(batch: Batch, reason: unknown, origin: Origin): Step {
    if (this.#job.signal.aborted) return ENDED;
    const isSingle = this.#singles !== undefined || hasOneEvent(batch);
    const decision = origin === "handler" ? this.#decisionIn(reason) : undefined;
    // Results that are too large together can fit singly.
    const isTooLarge = origin === "output" && !isSingle && hasStatus(reason, 413);
    if (!isTooLarge && !decision && !this.#isEventsFault(reason, origin)) throw reason;
    // A handler that asks for a delay must not be called again at once.
    if (!isSingle && decision?.retry_after_ms === undefined) {
      this.#singles = { count: 0, until: batch.offset };
      return "continue";
    }
    const end_offset = isSingle ? batch.offset : undefined;
    const report = { error: describe(reason), end_offset, ...decision };
    return { kind: "failed", reason, report, isDecided: !!decision, answers: this.#answers };
  }

  #decisionIn(reason: unknown): Omit<Failure, "error"> | undefined {
    const { lost, worker, isPerStream } = this.#claim;
    // A handler that was told to stop may take that for a failure of its event.
    if (lost.aborted || worker?.deadline.aborted) return undefined;
    const decision = decisionOf(reason);
    if (!decision || isPerStream) return decision;
    throw new Error("RetryLater and GiveUp need a subscription with concurrency", {
      cause: reason,
    });
  }

  /** Whether an error only concerns the event, and not the server or this program. */
  #isEventsFault(reason: unknown, origin: Origin): boolean {
    const { isPerStream, stopping } = this.#claim;
    if (!isPerStream || stopping.aborted || isRetryable(reason)) return false;
    // With an invalid token or a broken proxy, the results of all other events would fail, too.
    const failsAll = hasStatus(reason, 401, 403) ||
      hasCode(reason, "unexpected_response", "upgrade_unfinished");
    return origin === "handler" || !failsAll;
  }

  /** Deletes what was written for a cancelled job. */
  async #cleanUp(): Promise<StreamOutcome> {
    try {
      await Promise.all([this.#answers?.discard(), this.#target && removeIfUnused(this.#target)]);
      return { kind: "cancelled" };
    } catch (cause) {
      const what = `the answer to the cancelled job in ${this.#input.name} can't be deleted`;
      return { kind: "cancelled", leftover: { reason: new Error(`${what}: ${cause}`, { cause }) } };
    }
  }
}

/** A snapshot counts as an event, and one array of bytes can hold several. */
function hasOneEvent({ messages, snapshot }: Batch): boolean {
  return messages.length + (snapshot ? 1 : 0) <= 1 && !(messages[0] instanceof Uint8Array);
}
