/**
 * Background tasks of a shard's cold tier.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine } from "../../io/mod.ts";
import { isIncomplete } from "../../storage/cold/mod.ts";
import type { HotBytes } from "../load/hot_bytes.ts";
import { TimeSlices } from "../time_slices.ts";
import { EarlyRetries, type StoreOutage } from "./outage.ts";

/** A background task. */
export interface ColdJob {
  /** Checks what has to be done, and starts it. Called every flush interval. Never throws. */
  poll(nowMs: number, hot: HotBytes): void;
  /** Does what can't wait for the next poll. Called on each of the shard's ticks. Never throws. */
  tick?(nowMs: number): void;
  /** The logged error of the last round; undefined if that round succeeded. */
  readonly problem?: string | undefined;
  /** Whether that error is an incomplete listing. */
  readonly hasGap?: boolean;
  /** Starts nothing new, aborts what is in progress, and resolves when that has ended. */
  stop(): Promise<void>;
}

/** Options of {@linkcode GroupJob}. */
export interface GroupJobOptions {
  /** Name of the job in the log: `… failed: …`. */
  readonly name: string;
  /** Time from the first poll to the first round. */
  readonly firstMs: number;
  /** Time from the start of a round to the start of the next one. */
  readonly everyMs: number;
  readonly groups: readonly Group[];
  /** Undefined if there is no store. */
  readonly tier?: { readonly outage: StoreOutage };
  readonly clock: Clock;
  readonly log: LogLine;
}

/**
 * Visits all groups regularly, one after the other. If rounds keep failing, only the first failure
 * is logged. A round that has failed in an outage is repeated when the store is back.
 */
export abstract class GroupJob implements ColdJob {
  readonly #options: GroupJobOptions;
  /** Runs the rounds. `poll()` starts them, so the task has no timer. */
  readonly #task: BackgroundTask;
  readonly #retries: EarlyRetries;
  #dueMs: number | undefined;

  constructor(options: GroupJobOptions) {
    this.#options = options;
    this.#retries = new EarlyRetries(options.tier?.outage);
    this.#task = new BackgroundTask({
      step: (signal) => this.visitAll(signal),
      onError: logFailure(options.log, `${options.name} failed`),
    });
  }

  get problem(): string | undefined {
    const { failure } = this.#task;
    return failure && `${this.#options.name} failed: ${failure.message}`;
  }

  get hasGap(): boolean {
    return isIncomplete(this.#task.failure);
  }

  poll(nowMs: number): void {
    this.#dueMs ??= nowMs + this.#options.firstMs;
    if (this.#task.isRunning) return;
    const isRetry = this.#retries.take(this.#task.failure !== undefined, nowMs);
    if (nowMs < this.#dueMs && !isRetry) return;
    this.#retries.began(nowMs);
    this.#dueMs = nowMs + this.#options.everyMs;
    this.#task.hurry();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Processes one group. If this fails, the others are still visited. */
  protected abstract visit(group: Group, signal: AbortSignal): Promise<void>;

  protected async visitAll(signal: AbortSignal): Promise<void> {
    const { groups, clock } = this.#options;
    const slices = new TimeSlices(clock);
    let failure: unknown;
    for (const group of groups) {
      if (slices.isOver) await slices.yieldToEventLoop();
      signal.throwIfAborted();
      try {
        await this.visit(group, signal);
      } catch (reason) {
        failure ??= reason;
      }
    }
    if (failure !== undefined) throw failure;
  }
}
