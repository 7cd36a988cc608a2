/**
 * Checks that no job of a walk is repeated or skipped, except within two documented limits:
 *
 * - `hidden input`: a token couldn't see the input, the command warned, and a worker ran before the
 *   input came from the same source. That can repeat jobs; see `docs/copy.md#tokens`.
 * - `twins`: a position has no recovery id, and another recovery has the same offsets. That can skip
 *   jobs; see `docs/reference/consistency.md#repeated-recoveries`.
 *
 * Each result names the step that stored it, so an output's last result says where its position is
 * from, however often the output was copied.
 *
 * @module
 */

import { Violation } from "../../violation.ts";

export type Limit = "hidden input" | "twins";

/** What a step with a worker has seen. */
export interface Run {
  readonly step: number;
  /** Each recovery is another cluster. */
  readonly cluster: string;
  readonly worker: string | undefined;
  /** All jobs in the input. */
  readonly jobs: readonly string[];
  /** The jobs without an acknowledgement, before the worker began. */
  readonly open: readonly string[];
  /** The output afterwards. */
  readonly results: readonly string[];
  /** Whether the worker has reported `output_in_use`. */
  readonly waits: boolean;
}

/** An output that has arrived with the warning about a hidden input. */
interface Warning {
  readonly cluster: string;
  readonly source: string;
  readonly lastResult: string | undefined;
}

export function resultOf(job: string, step: number): string {
  return `${job}@${step}`;
}

export function jobOf(result: string): string {
  return result.slice(0, result.indexOf("@"));
}

function stepOf(result: string): number {
  return Number(result.slice(result.indexOf("@") + 1));
}

/** Is told what the steps of one walk do. */
export class JobChecker {
  /** By step. */
  readonly #runs = new Map<number, Run>();
  /** By cluster: the number of its recovery. */
  readonly #numbers = new Map<string, number>();
  /** An input can arrive with its acknowledgements and without its results. */
  readonly #acknowledged = new Set<string>();
  readonly #released = new Set<string>();
  #warnings: Warning[] = [];

  recovered(cluster: string, number: number): void {
    this.#numbers.set(cluster, number);
  }

  /** An operator has declared that these jobs need no result. */
  released(jobs: readonly string[]): void {
    for (const job of jobs) this.#released.add(job);
  }

  warned(warning: Warning): void {
    this.#warnings.push(warning);
  }

  inputArrived(cluster: string, source: string): void {
    this.#warnings = this.#warnings.filter((one) =>
      one.cluster !== cluster || one.source !== source
    );
  }

  /**
   * Returns the limit that explains a repeated or skipped job, or undefined if there is no such job.
   *
   * @throws Violation
   */
  check(run: Run): Limit | undefined {
    this.#runs.set(run.step, run);
    const done = run.results.map(jobOf);
    const repeats = run.results.filter((result, at) => done.indexOf(jobOf(result)) < at);
    const skipped = run.jobs.filter((job) => !done.includes(job) && this.#needsResult(run, job));
    const position = run.results.findLast((result) => stepOf(result) !== run.step);

    const isHidden = this.#cameWithWarning(run, position);
    const repeat = repeats.find((result) => !isHidden || stepOf(result) !== run.step);
    if (repeat) throw new Violation("jobs", `${jobOf(repeat)} is repeated in [${run.results}]`);
    const skip = skipped.find((job) => !this.#isSkippedByTwin(job, position));
    if (skip) throw new Violation("jobs", `${skip} is skipped in [${run.results}]`);

    if (run.worker === "acked" && !run.waits) {
      for (const job of run.open) this.#acknowledged.add(job);
    }
    if (repeats.length > 0) return "hidden input";
    return skipped.length > 0 ? "twins" : undefined;
  }

  #needsResult({ open, waits }: Run, job: string): boolean {
    if (this.#released.has(job)) return false;
    return open.includes(job) ? !waits : !this.#acknowledged.has(job);
  }

  #cameWithWarning({ cluster }: Run, position: string | undefined): boolean {
    if (position === undefined || this.#runThatStored(position)?.cluster === cluster) return false;
    return this.#warnings.some(({ lastResult }) => lastResult === position);
  }

  #isSkippedByTwin(job: string, position: string | undefined): boolean {
    const run = position === undefined ? undefined : this.#runThatStored(position);
    if (run?.worker !== "0.7.0" || run.jobs.includes(job)) return false;
    const number = this.#numbers.get(run.cluster);
    return [...this.#numbers].some(([cluster, other]) =>
      cluster !== run.cluster && other === number
    );
  }

  #runThatStored(result: string): Run | undefined {
    return this.#runs.get(stepOf(result));
  }
}
