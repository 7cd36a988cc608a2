/**
 * The output for the events of one claimed stream.
 *
 * @module
 */

import { isJson } from "../encoding/content.ts";
import { ignoreErrors, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Cancellation } from "./cancellation.ts";
import type { ClaimedStream } from "./claim.ts";
import type { ClaimRun } from "./claim_run.ts";
import { reportTo } from "./failures.ts";
import type { Output } from "./handler.ts";
import { inheritedOffset } from "./lineage.ts";
import { NO_POSITION, removeIfUnused, storeResults, type Target, targetOf } from "./output.ts";
import { isOwner, ownerOf, rivalOf } from "./output_owner.ts";
import { Results } from "./results.ts";

/** Finds an output, and stores results in it. */
export class JobOutput {
  readonly #output: Output;
  readonly #claim: ClaimRun;
  readonly #pending: ClaimedStream;
  readonly #input: StreamRef;
  readonly #job: Cancellation;
  /** Undefined before `open()`, and after somebody else has moved the position. */
  #target: Target | undefined;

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
   * @throws {UrsulaError} `output_in_use` if those belong to another subscription
   */
  async open(offset: string): Promise<string | undefined> {
    const target = await this.#find(this.#claim.stopping);
    const [stored = "", incarnation = ""] = target.position.split("~");
    const isOwn = incarnation === this.#job.incarnation;
    const answered = isOwn ? stored : inheritedOffset(this.#pending.lineage, incarnation, stored);
    // The acknowledged offset can be higher, because an event that was given up has no result.
    if (answered > offset) await this.#checkOwner(target, isOwn);
    this.#target = target;
    return answered > offset ? answered : undefined;
  }

  /** Call this before the handler. @throws {UrsulaError} if no result could be stored */
  checkWritable(): void {
    if (!this.#target?.isClosed) return;
    const message = `the output ${this.#target.name} is closed`;
    throw new UrsulaError("stream_closed", message, { status: 409 });
  }

  /** @throws {TypeError} if no stream could store these messages */
  resultsOf(messages: readonly unknown[]): Results {
    return new Results(messages, this.#target?.json, isJson(this.#target?.contentType));
  }

  /** Stores the results of the events up to an offset. Returns false if it has to be opened again. */
  async store(results: Results, end: string): Promise<boolean> {
    const { held, worker, lost } = this.#claim, cutoff = worker?.cutoff;
    const step = { position: `${end}~${this.#job.incarnation}`, owner: ownerOf(held) };
    const storeIn = (target: Target) =>
      ignoreErrors(
        ["input_mismatch", "stream_not_found"],
        storeResults(target, step, results.bodyFor(target.contentType, target.json), cutoff),
      );
    await this.#job.check(cutoff);
    this.#target &&= await storeIn(this.#target);
    if (!this.#target) {
      // If the output was deleted during the call, this saves its results even in a shutdown.
      const reopened = await this.#find(cutoff ?? lost);
      if (reopened.position === NO_POSITION) this.#target = await storeIn(reopened);
    }
    return this.isOpen;
  }

  /** Call this for a cancelled job. */
  async removeIfUnused(): Promise<void> {
    if (this.#target) await removeIfUnused(this.#target);
  }

  /** Events are only skipped for their own results, or those of a deleted subscription. */
  async #checkOwner({ owner, name }: Target, isOwn: boolean): Promise<void> {
    const { held, options, stopping } = this.#claim;
    const { path, retry, attempt, last_error } = this.#pending;
    if (owner && isOwner(held, owner)) return;
    const rival = owner && await rivalOf(held, owner, stopping);
    if (rival) {
      throw new UrsulaError(
        "output_in_use",
        `${name} has the results of the subscription ${rival} for ${path}: give ${held.subscription} ` +
          `its own output, or delete ${rival} to continue where that has stopped`,
      );
    }
    // Without an owner, the results of an earlier attempt look like those of another subscription.
    if (owner || isOwn && attempt === 1 && !retry && !last_error) {
      const why = owner
        ? "a deleted subscription has stored them"
        : "this is normal after a recovery; otherwise, give each subscription its own output";
      const message =
        `skipped events of ${path}, because ${name} has their results already: ${why}`;
      reportTo(options, new Error(message));
    }
  }

  #find(signal: AbortSignal): Promise<Target> {
    const { acked_offset, retry, lineage = [] } = this.#pending;
    const key = {
      suffix: retry ? `/${acked_offset}` : "",
      incarnations: [...lineage.map(({ incarnation }) => incarnation), this.#job.incarnation],
    };
    return targetOf(this.#input, this.#output, key, this.#job, signal);
  }
}
