/**
 * The output for the events of one claimed stream.
 *
 * @module
 */

import { ignoreErrors, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Cancellation } from "./cancellation.ts";
import type { ClaimedStream } from "./claim.ts";
import type { ClaimRun } from "./claim_run.ts";
import { reportTo } from "./failures.ts";
import type { Output } from "./handler.ts";
import { inheritedOffset } from "./lineage.ts";
import {
  checkPermission,
  NO_POSITION,
  removeIfUnused,
  storeResults,
  type Target,
  targetOf,
} from "./output.ts";
import { formatOwner, isDeleted, type Owner, parseOwner } from "./output_owner.ts";
import { Results } from "./results.ts";

/** Finds an output, and stores results in it. */
export class JobOutput {
  /** Whether the last `store()` has failed because its results don't fit the output's type. */
  isUnfit = false;
  readonly #output: Output;
  readonly #claim: ClaimRun;
  readonly #pending: ClaimedStream;
  readonly #input: StreamRef;
  readonly #job: Cancellation;
  /** Undefined before `open()`, and after somebody else has moved the position. */
  #target: Target | undefined;
  /** Where in the input the output's results begin, once this worker has stored some. */
  #since = "";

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
   * @throws {UrsulaError} `output_in_use` if those belong to another subscription, or leave a gap
   */
  async open(offset: string): Promise<string | undefined> {
    const { held, stopping } = this.#claim, { acked_offset, lineage, last_error } = this.#pending;
    const target = await this.#find(stopping);
    const [stored = "", incarnation = ""] = target.position.split("~");
    const isSame = incarnation === this.#job.incarnation;
    const translate = (at: string) =>
      isSame || !at ? at : inheritedOffset(lineage, incarnation, at);
    const answered = translate(stored), found = target.owner ? parseOwner(target.owner) : undefined;
    const owner = found && { ...found, since: translate(found.since) };
    const rival = owner?.bucket === "" && owner.id === held.subscription ? undefined : owner;
    // The acknowledged offset can be higher, because an event that was given up has no result.
    if (answered > offset) {
      if (owner && offset < owner.since) throw this.#gapError(target.name, owner.since);
      if (rival) await this.#checkDeleted(rival, target.name);
      this.#reportSkip(target.name, !!rival, isSame);
    }
    // The last worker may have ended because it couldn't store the result.
    if (last_error) await checkPermission(target, stopping);
    const hasGap = !answered || rival && answered < offset;
    this.#since = hasGap ? acked_offset : owner?.since ?? "";
    const end = answered > offset ? await this.#pastRetries(answered) : undefined;
    this.#target = target;
    return end;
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

  /** Stores the results of the events up to an offset. Returns false if it has to be opened again. */
  async store(results: Results, end: string): Promise<boolean> {
    const { held, worker, lost } = this.#claim, cutoff = worker?.cutoff;
    const owner = formatOwner({ bucket: "", id: held.subscription, since: this.#since });
    const step = { position: `${end}~${this.#job.incarnation}`, owner };
    const storeIn = async (target: Target) => {
      this.isUnfit = true;
      const body = results.bodyFor(target.contentType, target.json);
      this.isUnfit = false;
      const storing = storeResults(target, step, body, cutoff);
      return await ignoreErrors(["input_mismatch", "stream_not_found"], storing);
    };
    this.isUnfit = false;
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

  /** Results can't be stored before others, and skipping these events would lose them. */
  #gapError(output: string, since: string): UrsulaError {
    const { subscription } = this.#claim.held;
    return new UrsulaError(
      "output_in_use",
      `${output} only has all results for ${this.#input.name} from offset ${since} on, and can't ` +
        `take earlier ones: give ${subscription} its own output, which runs all its waiting events`,
    );
  }

  /** A subscription only continues the results of another one if that is deleted. */
  async #checkDeleted(rival: Owner, output: string): Promise<void> {
    const { held: { connection, subscription }, stopping } = this.#claim;
    if (await isDeleted(connection, rival, stopping)) return;
    const name = [rival.bucket, rival.id].filter(Boolean).join("/");
    throw new UrsulaError(
      "output_in_use",
      `${output} has the results of the subscription ${name} for ${this.#input.name}: ` +
        `give ${subscription} its own output, or delete ${name} if ${subscription} replaces it`,
    );
  }

  /** An older worker doesn't say whose results it stores, so even one's own position may be wrong. */
  #reportSkip(output: string, isInherited: boolean, isSame: boolean): void {
    const { path, retry, attempt, last_error } = this.#pending;
    // The copy of an output can be newer than that of the subscription.
    if (!isInherited && !(isSame && attempt === 1 && !retry && !last_error)) return;
    const why = isInherited
      ? "a deleted subscription has stored them"
      : "this is normal after a recovery or a replacement; otherwise, give each subscription its own output";
    const message =
      `skipped events of ${path}, because ${output} has their results already: ${why}`;
    reportTo(this.#claim.options, new Error(message));
  }

  /** The last events of a replaced subscription can be dead letters, whose retries have results. */
  async #pastRetries(offset: string): Promise<string> {
    if (this.#pending.retry || offset >= this.#pending.tail_offset) return offset;
    const { position } = await this.#find(this.#claim.stopping, offset);
    const [end = "", incarnation] = position.split("~");
    return incarnation === this.#job.incarnation && end > offset ? this.#pastRetries(end) : offset;
  }

  /** @param retried the offset of a retried dead letter, which has a position of its own */
  #find(
    signal: AbortSignal,
    retried: string | undefined = this.#pending.retry ? this.#pending.acked_offset : undefined,
  ): Promise<Target> {
    const { lineage = [] } = this.#pending;
    const key = {
      suffix: retried === undefined ? "" : `/${retried}`,
      incarnations: [...lineage.map(({ incarnation }) => incarnation), this.#job.incarnation],
    };
    return targetOf(this.#input, this.#output, key, this.#job, signal);
  }
}
