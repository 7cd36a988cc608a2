/**
 * The output for the events of one claimed stream.
 *
 * An output records which events of the input it has results for: those from `since` to `end`.
 * `open()` compares that with `offset`, where the next event begins:
 *
 * ```
 * input    ─────────────┬──────────────────────┬─────────────►
 * results             since ═════════════════ end
 * offset is   before    │       between        │   at or after
 * then        refuse    │     skip to end      │   run the event
 * ```
 *
 * New results keep `since`, so that the range grows. If there are none yet, or another subscription's
 * end before `offset`, the range begins anew at the claim's `acked_offset`.
 *
 * Offsets compare as strings, so `""` comes before all others. As `since`, it is the input's start, or
 * unknown. As `end`, it means that there are no results.
 *
 * @module
 */

import type { Body } from "../encoding/content.ts";
import { ignoreErrors, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Cancellation } from "./cancellation.ts";
import type { ClaimedStream } from "./claim.ts";
import type { ClaimRun } from "./claim_run.ts";
import { reportTo } from "./failures.ts";
import type { Output } from "./handler.ts";
import { originalOffset } from "./lineage.ts";
import {
  checkPermission,
  hasPosition,
  removeIfUnused,
  storeResults,
  type Target,
  targetOf,
} from "./output.ts";
import { checkSkip, type Coverage, formatOwner, parseOwner } from "./output_owner.ts";
import {
  finishedOffset,
  type Input,
  needsRecords,
  positionToStore,
  readRecords,
  type Records,
  sinceOffset,
} from "./position.ts";
import { Results } from "./results.ts";

/** Results don't fit the type of their output. The `cause` is the error for the program. */
export class UnfitResults extends Error {}

/** Finds an output, and stores results in it. */
export class JobOutput {
  readonly #output: Output;
  readonly #claim: ClaimRun;
  readonly #pending: ClaimedStream;
  readonly #input: StreamRef;
  readonly #job: Cancellation;
  /** Undefined before `open()`, and after somebody else has moved the position. */
  #target: Target | undefined;
  /** Where in the input the output's results begin, once this worker has stored some. */
  #since = "";
  /** Those of the input, if the claim's aren't enough. */
  #records: Records | undefined;

  constructor(
    output: Output,
    claim: ClaimRun,
    pending: ClaimedStream,
    input: StreamRef,
    job: Cancellation,
  ) {
    this.#output = output;
    this.#claim = claim;
    this.#pending = pending;
    this.#input = input;
    this.#job = job;
  }

  get isOpen(): boolean {
    return this.#target !== undefined;
  }

  /**
   * Finds the output. Returns up to where it has results, if that is after `offset`.
   *
   * @throws {UrsulaError} `output_in_use` if those belong to another subscription or an unknown
   * version of the input, or leave a gap
   */
  async open(offset: string): Promise<string | undefined> {
    const { held, stopping } = this.#claim, { acked_offset, last_error } = this.#pending;
    const target = await this.#find(stopping);
    this.#records = undefined;
    const coverage = await this.#coverageOf(target, offset), { since, end, otherOwner } = coverage;
    const skips = end > offset;
    if (skips) {
      await checkSkip(held, coverage, offset, stopping);
      this.#reportSkip(target, coverage);
    }
    // The last worker may have ended because it couldn't store the result.
    if (last_error) await checkPermission(target, stopping);
    // One's own results can end before `offset` without a gap, because dead letters have none.
    const hasGap = !end || otherOwner && end < offset;
    this.#since = hasGap ? acked_offset : since;
    const answered = skips ? await this.#pastRetries(end) : undefined;
    this.#target = target;
    return answered;
  }

  /** Set if the output is closed, so that no handler needs to run. */
  get closedError(): UrsulaError | undefined {
    if (!this.#target?.isClosed) return undefined;
    const message = `the output ${this.#target.name} is closed`;
    return new UrsulaError("stream_closed", message, { status: 409 });
  }

  resultsOf(messages: readonly unknown[]): Results {
    return new Results(messages, this.#target?.json);
  }

  /**
   * Stores the results of the events up to an offset. Returns false if it has to be opened again.
   *
   * @throws {UnfitResults}
   */
  async store(results: Results, end: string): Promise<boolean> {
    const { worker, lost } = this.#claim, cutoff = worker?.cutoff;
    await this.#job.check(cutoff);
    this.#target &&= await this.#storeIn(this.#target, results, end);
    if (!this.#target) {
      // If the output was deleted during the call, this saves its results even in a shutdown.
      const reopened = await this.#find(cutoff ?? lost);
      if (!hasPosition(reopened)) {
        this.#target = await this.#storeIn(reopened, results, end);
      }
    }
    return this.isOpen;
  }

  /** Call this for a cancelled job. */
  async removeIfUnused(): Promise<void> {
    if (this.#target) await removeIfUnused(this.#target);
  }

  /** Returns undefined if the output is deleted, or somebody else has moved its position. */
  async #storeIn(target: Target, results: Results, end: string): Promise<Target | undefined> {
    const { held, worker } = this.#claim;
    const owner = formatOwner({ bucket: "", id: held.subscription, since: this.#since });
    const step = { position: positionToStore(this.#claimed, end), owner };
    const storing = storeResults(target, step, bodyFor(target, results), worker?.cutoff);
    return await ignoreErrors(["input_mismatch", "stream_not_found"], storing);
  }

  get #claimed(): Input {
    return { ...this.#pending, incarnation: this.#job.incarnation, records: this.#records };
  }

  /** @param next the offset of the first waiting event */
  async #coverageOf(target: Target, next: string): Promise<Coverage> {
    if (!this.#records && needsRecords(this.#claimed, target.position, next)) {
      const records = await readRecords(this.#input, this.#claim.stopping);
      if (records?.incarnation === this.#job.incarnation) this.#records = records;
    }
    const stream = this.#claimed;
    const end = finishedOffset(stream, target.position, next);
    if (end === undefined) {
      throw new UrsulaError(
        "output_in_use",
        `${target.name} has results from another version of ${this.#input.name}, so it is ` +
          `unknown which events are finished (input ${target.key}); ` +
          "see docs/reference/jobs.md#output-positions",
      );
    }
    const owner = target.owner ? parseOwner(target.owner) : undefined;
    const isOwn = owner?.bucket === "" && owner.id === this.#claim.held.subscription;
    return {
      input: this.#input.name,
      output: target.name,
      since: sinceOffset(stream, target.position, owner?.since ?? ""),
      end,
      otherOwner: isOwn ? undefined : owner,
    };
  }

  /** A position without an owner counts as one's own, but may be another subscription's. */
  #reportSkip({ position }: Target, { input, output, otherOwner }: Coverage): void {
    const { retry, attempt, last_error } = this.#pending;
    const isFirstAttempt = attempt === 1 && !retry && !last_error;
    // The copy of an output can be newer than that of the subscription.
    const isCopied = position.incarnation !== this.#job.incarnation;
    if (!otherOwner && (isCopied || !isFirstAttempt)) return;
    const why = otherOwner
      ? "a deleted subscription has stored them"
      : "this is normal after a recovery or a replacement; otherwise, give each subscription its own output";
    const message =
      `skipped events of ${input}, because ${output} has their results already: ${why}`;
    reportTo(this.#claim.options, new Error(message));
  }

  /** The last events of a replaced subscription can be dead letters, whose retries have results. */
  async #pastRetries(offset: string): Promise<string> {
    if (this.#pending.retry || offset >= this.#pending.tail_offset) return offset;
    const target = await this.#findRetry(offset, this.#claim.stopping);
    const { end } = await this.#coverageOf(target, offset);
    return end > offset ? this.#pastRetries(end) : offset;
  }

  #find(signal: AbortSignal): Promise<Target> {
    const { retry, acked_offset } = this.#pending;
    return retry ? this.#findRetry(acked_offset, signal) : this.#findUnder("", signal);
  }

  /** A retried dead letter has its own position, under its original offset, which no copy changes. */
  async #findRetry(offset: string, signal: AbortSignal): Promise<Target> {
    const original = originalOffset(this.#pending.lineage, offset);
    const target = await this.#findUnder(`/${original}`, signal);
    if (original === offset || hasPosition(target)) return target;
    // Workers up to 0.7.0 have stored it under the present offset.
    const older = await this.#findUnder(`/${offset}`, signal);
    return hasPosition(older) ? older : target;
  }

  #findUnder(suffix: string, signal: AbortSignal): Promise<Target> {
    const { lineage = [] } = this.#pending;
    const incarnations = [...lineage.map(({ incarnation }) => incarnation), this.#job.incarnation];
    return targetOf(this.#input, this.#output, { suffix, incarnations }, this.#job, signal);
  }
}

function bodyFor({ contentType, json }: Target, results: Results): Body | undefined {
  try {
    return results.bodyFor(contentType, json);
  } catch (cause) {
    throw new UnfitResults(`the results don't fit ${contentType}`, { cause });
  }
}
