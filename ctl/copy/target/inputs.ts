/**
 * Keeps the positions of an output from another cluster valid in the target's inputs.
 *
 * A position names an incarnation of the source. To a worker, an input without a lineage looks
 * recreated, so its finished jobs would run again. With a lineage, the worker translates the
 * position, or waits if it finds no record of that incarnation.
 *
 * @module
 */

import { findPathBelow, isStreamName, pathsOf } from "../../../client/encoding/path.ts";
import { inParallel } from "../../../client/parallel.ts";
import { type CapturedStream, type LineageSegment, parseEventId } from "../../../protocol/mod.ts";
import { CliError } from "../../errors.ts";
import type { CopyJob } from "../job.ts";
import { lineageAfter } from "./lineage.ts";
import { areTwins, isSettled, type Position, standingOf } from "./positions.ts";
import { isUntouched, originOf, progressOf } from "./progress.ts";
import { unless } from "../remote.ts";
import { type Finding, joinRemarks } from "../report.ts";
import { lossIn } from "../rollback.ts";
import { Changed, type SourceDescription, Unreadable } from "../source/source.ts";
import { hasWork } from "./state.ts";
import { storeState } from "./target_stream.ts";
import { capturePath } from "../source/ursula_reader.ts";

/** A retried dead letter counts as an input of its own: its stream's name with this suffix. */
const RETRY = /\/\d{20}$/;
/** Begins the name of an input that is in another cluster than its output. */
const REMOTE = "_remote/";
const INPUTS_AT_A_TIME = 8;
/** A lineage can only be stored at the current tail, which any append moves. */
const ATTEMPTS_MAX = 50;
const MANUAL = "see docs/reference/jobs.md#output-positions";

/** Returns the streams that an input can stand for. A real name can end with an offset, too. */
export function streamsOf(input: string): string[] {
  return [...new Set([input.replace(RETRY, ""), input])];
}

/** The target's inputs of one output. */
export class Inputs {
  readonly #job: CopyJob;
  readonly #cluster: string;
  readonly #output: SourceDescription;
  readonly #overwrites: boolean;

  /** @param cluster the id of the source's cluster */
  constructor(job: CopyJob, cluster: string, output: SourceDescription, overwrites: boolean) {
    this.#job = job;
    this.#cluster = cluster;
    this.#output = output;
    this.#overwrites = overwrites;
  }

  /**
   * Call this before writing the output. Returns what the operator should know.
   *
   * @param isCurrent whether the target has all of its results already
   * @throws {CliError} if workers would skip or repeat jobs
   */
  async prepare(isCurrent: boolean): Promise<Finding> {
    const { options: { source, target }, rules: { mirrors, visitsTarget } } = this.#job;
    const isMirrored = (name: string): boolean => mirrors && !visitsTarget && source.includes(name);
    const stored = this.#output.work?.inputs ?? [];
    const all = stored.flatMap(({ input, position, recovery }) => {
      const { offset, incarnation = "" } = parseEventId(position);
      return localStreamsOf(input)
        .filter((name) => !isMirrored(name))
        .map((name) => ({ name, incarnation, offset: Number(offset), recovery }));
    });
    const waiting: string[] = [], unread: string[] = [], denied = new Set<string>();
    const byName = Map.groupBy(all, ({ name }) => name);
    await inParallel(byName, INPUTS_AT_A_TIME, async ([name, positions]) => {
      const found = await capturePath(target.remote, name, { since: "0" }).catch(unless(403));
      const input = found?.stream;
      if (input === null || input && this.#isPlainCopy(name, input)) return;
      if (!input?.work) denied.add(name);
      else if (this.#isAtRisk(input, positions)) {
        try {
          if (await this.#prepareOne(name, input, positions)) waiting.push(name);
        } catch (error) {
          if (!(error instanceof Unreadable) || this.#mayReturn(input, positions)) throw error;
          unread.push(name);
        }
      }
    });
    const hidden = stored.filter(({ input }) =>
      denied.has(input) && localStreamsOf(input).every((name) => denied.has(name))
    ).map((one) => ({ ...one, input: one.input.replace(RETRY, "") }));
    const { hiddenInputs } = this.#job;
    if (!isCurrent) await hiddenInputs.check(this.#output, hidden);
    const input = hidden[0]?.input ?? unread[0];
    const lack = hidden[0]
      ? "the target's token may not manage"
      : "the source's token may not read";
    const warning = input && hiddenInputs.warn(this.#output, lack, input);
    const remark = joinRemarks(warning, remarkOnWaiting(waiting));
    return { remark, missing: input === undefined ? undefined : "inputs" };
  }

  /** Whether there is a sign that the results are for jobs of the target's input. */
  #mayReturn({ history }: CapturedStream, positions: readonly Position[]): boolean {
    return this.#job.history?.isMutual === true ||
      positions.some((one) => history.some(({ incarnation }) => incarnation === one.incarnation));
  }

  /** Whether an input has only got messages from the output's cluster. */
  #isPlainCopy(name: string, input: CapturedStream): boolean {
    const progress = progressOf(input);
    return progress?.origin === originOf(this.#cluster, name) && isUntouched(input, progress);
  }

  #isAtRisk(input: CapturedStream, positions: readonly Position[]): boolean {
    // Looking up a stream in a backup is expensive.
    if (!this.#job.rules.isLive && positions.every((one) => isSettled(input, one))) return false;
    const isUnwritten = (one: Position): boolean =>
      one.incarnation === input.incarnation && one.offset > Number(input.tail_offset);
    return hasJobs(input) || positions.some(isUnwritten);
  }

  /** Returns whether the input's open jobs have to wait. */
  async #prepareOne(
    name: string,
    input: CapturedStream,
    positions: readonly Position[],
  ): Promise<boolean> {
    const { source } = this.#job.options;
    const isReplaced = this.#overwrites && source.includes(name);
    const other = await source.describe(name);
    const history = other?.history ?? [];
    if (other && await this.#collide(input, other)) {
      // Both versions use the same offsets, so a lineage couldn't tell their jobs apart.
      if (isReplaced) return false;
      throw refusal(name, "whose jobs can have the same offsets");
    }
    const standings = hasJobs(input) && !this.#isNewerThanResults(input)
      ? positions.map((position) => standingOf(input, history, position))
      : [];
    if (standings.includes("outdated") && !isReplaced) {
      throw refusal(name, "which is gone, so open jobs could run twice");
    }
    const waits = standings.includes("unknown");
    // Store the lineage even if `--overwrite` will replace this input. The output may be copied
    // before that happens, and workers need the lineage to interpret the output's positions.
    if (waits || lineageAfter(input.history, history).length > input.history.length) {
      await this.#storeLineage(name, input, history);
    }
    return waits && !isReplaced;
  }

  /** Whether two versions of an input can have different jobs at the same offsets. */
  async #collide(input: CapturedStream, other: SourceDescription): Promise<boolean> {
    const { options: { source }, targetFeed } = this.#job;
    return areTwins(input, other) ||
      await lossIn(input, other, () => targetFeed.logs()) === "diverged" ||
      await lossIn(other, input, async () => await source.logs?.()) === "diverged";
  }

  /** This compares the clocks of two clusters. They must differ by less than a failover takes. */
  #isNewerThanResults({ incarnation, history, created_ms }: CapturedStream): boolean {
    return history[0]?.incarnation === incarnation &&
      created_ms > (this.#output.written_ms ?? Infinity);
  }

  async #storeLineage(
    name: string,
    { incarnation }: CapturedStream,
    other: readonly LineageSegment[],
  ): Promise<void> {
    const { target, isDry } = this.#job.options;
    if (isDry) return;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { stream: now } = await target.describe(name);
      if (now?.incarnation !== incarnation) return;
      try {
        return await storeState(target, name, now, { lineage: lineageAfter(now.history, other) });
      } catch (error) {
        if (!(error instanceof Changed)) throw error;
      }
    }
    throw new CliError(`its input /${name} keeps changing in the target; pause its writers`);
  }
}

function refusal(input: string, why: string): CliError {
  return new CliError(`its results are for another version of /${input}, ${why}; ${MANUAL}`);
}

function remarkOnWaiting([first, ...others]: readonly string[]): string | undefined {
  const inputs = others.length > 0 ? `/${first} and ${others.length} more` : `/${first}`;
  return first &&
    `it is unknown which open jobs of ${inputs} have results, so they wait; ${MANUAL}`;
}

function hasJobs(input: CapturedStream): boolean {
  return input.work?.cursors.some((cursor) => hasWork(cursor, input)) ?? false;
}

/** Returns those streams of an input whose state the output's cluster can show. */
function localStreamsOf(input: string): string[] {
  return streamsOf(input).filter((name) =>
    !name.startsWith(REMOTE) && isStreamName(name) &&
    findPathBelow(pathsOf(name), "copy-state") !== undefined
  );
}
