/**
 * Copies streams from a source into a running cluster, for `ursulactl copy` and `restore`.
 *
 * | file | job |
 * | --- | --- |
 * | `job.ts` | goes through the streams, and retries what fails |
 * | `mode.ts` | names the four jobs, and derives their rules |
 * | `visit.ts` | decides what to do with one stream |
 * | `history.ts` | proves that a side has had a stream that it lacks |
 * | `rollback.ts` | detects that a side has lost the end of its logs |
 * | `missing_jobs.ts` | finds the jobs that a token keeps from the copy |
 * | `transfers.ts` | stores the state for resuming after an interruption |
 * | `continuous_copy.ts` | repeats the job for streams that change |
 * | `strict_buckets.ts` | finds the buckets whose streams it has to check at the end |
 * | `source/` | reads a server or a backup; begin with `source.ts` |
 * | `target/` | writes streams, jobs and subscriptions; begin with `plan.ts` and `stream_copy.ts` |
 *
 * @module
 */

import { inParallel } from "../../client/parallel.ts";
import type { CapturedStream } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { messageOf } from "../errors.ts";
import { retrying } from "../retry.ts";
import { BucketCopy } from "./target/buckets.ts";
import { ChangeFeed } from "./source/changes.ts";
import { compareCopy } from "./compare.ts";
import { CursorDelay } from "./target/cursor_delay.ts";
import { HiddenInputs } from "./target/hidden_inputs.ts";
import type { CopyHistory } from "./history.ts";
import { streamsIn } from "./source/listing.ts";
import { type Mode, type Rules, rulesOf } from "./mode.ts";
import type { Renaming } from "./stream_selection.ts";
import { isOutage } from "./remote.ts";
import { joinRemarks, type Outcome, type Report } from "./report.ts";
import { rewind } from "./target/rewind.ts";
import { lossOfOriginal } from "./rollback.ts";
import { Changed, Conflict, FatalCopyError, type Listed, type Source } from "./source/source.ts";
import { SubscriptionCopy } from "./target/subscriptions.ts";
import type { Target } from "./target/target.ts";
import { Visit } from "./visit.ts";

/** How many streams are copied concurrently. Each buffers a few chunks of messages in memory. */
export const STREAMS_AT_A_TIME = 16;
/**
 * The maximum number of attempts that make no progress, because a stream keeps changing or a server
 * returns errors.
 */
const ATTEMPTS_MAX = 5;

/** Options of a {@linkcode CopyJob}. */
export interface JobOptions {
  /**
   * The mode according to the command line. `CopyJob.adopt()` corrects it once the records of
   * earlier copies are known.
   */
  readonly mode: Mode;
  readonly source: Source;
  readonly target: Target;
  readonly renaming: Renaming;
  readonly report: Report;
  /** Whether this is a dry run. */
  readonly isDry: boolean;
  /** Whether this is a dry run with `--follow`, whose `mode` doesn't follow. */
  readonly wouldFollow?: boolean | undefined;
  /** How long to keep retrying while a server is unreachable. */
  readonly patienceMs: number;
  /** Whether the target's workers receive all copied messages as new (`--wake-workers`). */
  readonly wakes: boolean;
  /**
   * The id of this command, which is stored in each stream that it creates. A resumed restore
   * reuses the id, and so recognizes the streams that it has restored already.
   */
  readonly run: string;
}

/** One copy or restore. All methods throw if a server stays unreachable. */
export class CopyJob {
  readonly options: JobOptions;
  readonly subscriptions: SubscriptionCopy;
  readonly targetFeed: ChangeFeed;
  readonly cursorDelay: CursorDelay = new CursorDelay();
  /**
   * When the command began, on the clock of each group of the target. `--overwrite` spares streams
   * that were written later. While this is empty, nothing is overwritten.
   */
  beganMs: readonly number[] = [];
  /** Whether a stream of the source has turned out to be a copy from the target. */
  hasReturningStreams = false;
  /**
   * Whether `--follow` is in its last rounds. Each visit then checks that the target keeps the
   * stream's messages.
   */
  isEnding = false;
  /** A counter that grows whenever a stream of the source turns out to have new writes. */
  news = 0;
  /**
   * Streams whose jobs must run again, because the stream with the results of these jobs was
   * replaced. See `target/rewind.ts`.
   */
  readonly lostInputs: Set<string> = new Set();
  readonly hiddenInputs: HiddenInputs = new HiddenInputs(this);
  readonly buckets: BucketCopy;
  #rules: Rules;
  #history: CopyHistory | undefined;

  constructor(options: JobOptions) {
    this.options = options;
    this.#rules = rulesOf(options.mode);
    this.targetFeed = new ChangeFeed(options.target.remote, options.renaming.to);
    this.buckets = new BucketCopy(this);
    const prepareBucket = (id: string): Promise<void> => this.buckets.prepare(`${id}/`);
    this.subscriptions = new SubscriptionCopy({
      ...options,
      place: options.renaming.from,
      keepsIds: options.renaming.keepsNames,
      mirrors: this.#rules.mirrors,
      mayHaveLost: () => this.mayHaveLost(),
      prepareBucket,
    });
  }

  get rules(): Rules {
    return this.#rules;
  }

  /** The history of earlier copies. Undefined if the source is a backup. */
  get history(): CopyHistory | undefined {
    return this.#history;
  }

  /**
   * Whether the source may have lost something in a rollback, rather than deleted or replaced it.
   * Call this after the response that shows the difference.
   *
   * @param copy the target's stream that would be deleted; omitted for a subscription
   */
  async mayHaveLost(copy?: CapturedStream): Promise<boolean> {
    const logs = await this.options.source.logs?.();
    if (logs !== undefined) this.#history?.checkLogs(logs);
    const loss = logs && copy && lossOfOriginal(logs, copy);
    return loss ? loss !== "nothing" : this.#history?.hasSourceLostWrites === true;
  }

  /**
   * Stores the records of earlier copies between the two clusters, which determine this copy's mode
   * (such as migration or standby). Call this before copying the first stream.
   */
  adopt(history: CopyHistory): void {
    this.#history = history;
    this.#rules = rulesOf(history.modeFor(this.#rules.mirrors));
  }

  /** Copies all streams once. */
  async run(overwrites: boolean): Promise<void> {
    await this.prepare();
    await this.forEach((listed) => this.copy(listed, overwrites));
    await this.rewindInputs();
  }

  /**
   * Moves the cursors of the streams in `lostInputs` back, so that their jobs run again. Call this
   * after copying that may have overwritten streams.
   */
  async rewindInputs(): Promise<void> {
    const { lostInputs, options: { report } } = this;
    const stays = (name: string): boolean => report.outcomeOf(name)?.is !== "replaced";
    if (lostInputs.values().some(stays)) {
      await this.forEach(async ({ name }) =>
        lostInputs.has(name) && stays(name) && await rewind(this, name)
      );
    }
    lostInputs.clear();
  }

  /** Creates the subscriptions, and every bucket that is copied as a whole, even an empty one. */
  async prepare(): Promise<void> {
    await this.retrying(async () => {
      for (const id of await this.options.source.buckets()) await this.buckets.prepare(`${id}/`);
      await this.subscriptions.sync();
    });
  }

  /** Verifies the copied streams. Writes nothing, since the target may already be in use. */
  async compare(): Promise<void> {
    const { source, target, renaming, report } = this.options;
    await this.forEach(async ({ name }) => {
      const to = renaming.targetOf(name), before = report.outcomeOf(to);
      if (before?.why !== undefined) return;
      await this.#reported(name, async () => {
        const { stream, isExact } = await source.open(name);
        const isSkipped = before ? before.is === "absent" : stream?.description.has_wakes;
        if (stream === undefined || isSkipped) return before ?? { is: "absent" };
        const remark = await compareCopy(stream, isExact, target, to);
        return { is: "absent", ...before, remark: joinRemarks(before?.remark, remark) };
      });
    });
  }

  /** Calls `act` once for each stream in `batches`, which default to the source's streams. */
  async forEach(
    act: (stream: Listed) => Promise<unknown>,
    batches: () => AsyncIterable<readonly Listed[]> = () => this.options.source.batches(),
  ): Promise<void> {
    const done = new Set<string>();
    await this.retrying(async (onProgress) => {
      for await (const batch of batches()) {
        // If listing the streams fails, it restarts from the beginning. So skip the streams that
        // are already done.
        const left = batch.filter(({ name }) => !done.has(name));
        await inParallel(left, STREAMS_AT_A_TIME, async (listed) => {
          await act(listed);
          done.add(listed.name);
          onProgress();
        });
      }
    });
  }

  /** Lists the target's streams under the names that they would have in the source. */
  async *targetBatches(): AsyncGenerator<readonly Listed[]> {
    const { target, renaming } = this.options;
    for await (const page of streamsIn(target.remote, renaming.to)) {
      yield page.map(({ name }) => ({ name: renaming.sourceOf(name), version: "" }))
        .filter(({ name }) => name.includes("/"));
    }
  }

  /** Brings one stream up to date, and adds the outcome to the report. */
  async copy(listed: Listed, overwrites: boolean): Promise<Outcome> {
    const { target, renaming, isDry } = this.options;
    // Deletes the draft, the hidden stream in which an unfinished copy is built. If it were left
    // behind, it would take up space in the target until it expires.
    const discard = (): Promise<void> =>
      target.discardDraft(renaming.targetOf(listed.name)).catch(() => {});
    const outcome = await this.#reported(
      listed.name,
      (onProgress) => new Visit(this, listed, overwrites, onProgress).run(),
    ).catch(async (error) => {
      const isFull = error instanceof ServerUnreachable && error.cause instanceof CallError &&
        error.cause.code === "overloaded";
      if (isFull && !isDry && !this.#rules.mirrors) await discard();
      throw error;
    });
    if (outcome.why !== undefined && !isDry) await discard();
    return outcome;
  }

  async #reported(
    name: string,
    work: (onProgress: () => void) => Promise<Outcome>,
  ): Promise<Outcome> {
    const outcome = await this.retrying(work).catch((error): Outcome => {
      const isForAll = error instanceof FatalCopyError || error instanceof CallError &&
          (error.status === 401 || error.code === "upgrade_unfinished");
      if (isForAll) throw error;
      const why = messageOf(error);
      return error instanceof Conflict
        ? { is: "conflict", kind: error.kind, why }
        : { is: "failed", why };
    });
    this.options.report.set(this.options.renaming.targetOf(name), outcome);
    return outcome;
  }

  /** Runs `work`, and retries it from the start if it fails. See {@linkcode withRetries}. */
  retrying<T>(work: (onProgress: () => void) => Promise<T>): Promise<T> {
    return withRetries(this.options, work);
  }
}

/** Retries `work` from the start. @throws {ServerUnreachable} or the last error of `work` */
export function withRetries<T>(
  { report, patienceMs }: Pick<JobOptions, "report" | "patienceMs">,
  work: (onProgress: () => void) => Promise<T>,
): Promise<T> {
  return retrying(work, (error, failures, ms) => {
    if (!isOutage(error)) {
      return failures < ATTEMPTS_MAX && (error instanceof Changed ||
        error instanceof CallError && (error.status >= 500 || error.isTransient));
    }
    const why = report.trouble = messageOf(error);
    if (ms >= patienceMs) throw new ServerUnreachable(why, { cause: error });
    return true;
  });
}

/** A server has not responded for too long. */
export class ServerUnreachable extends FatalCopyError {}
