/**
 * The background work for the parked streams of a shard's groups.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import { BackgroundTask, logFailure } from "../../io/background_task.ts";
import { DiskError } from "../../io/mod.ts";
import { Serial } from "../../io/serial.ts";
import { TableDamaged } from "../../stream/mod.ts";
import { FIRST_ERASE_MS } from "../replication/raft_snapshot_scheduler.ts";
import type { Ticker } from "../ticker.ts";
import { TimeSlices } from "../time_slices.ts";
import { compact } from "./compaction.ts";
import { DueStreams } from "./due_streams.ts";
import { Parker } from "./parker.ts";
import type { GroupTables, ParkingParts } from "./parts.ts";
import { Scrubber } from "./scrubber.ts";

export { GroupTables, openOnlyCopy, PARKING_POLICY, type ParkingPolicy } from "./parts.ts";

const STEP_MS = 250;
const STEP_MS_MIN = 10;
const RETRY_MS = 5_000;

const SCRUB_MS = 60_000;

/** Options of {@linkcode Parking}. */
export interface ParkingOptions extends ParkingParts {
  readonly groups: readonly GroupTables[];
  readonly ticker: Ticker;
  readonly eraseMs: number | undefined;
  /** Returns the highest memory use of any node, as a fraction of its limit for state. */
  readonly usedPart: () => number;
  readonly onFatal: (reason: Error) => void;
}

/**
 * Parks idle streams, which moves them from memory into tables on disk, and loads them again when
 * work on them is due. Also merges, verifies and deletes the tables.
 */
export class Parking {
  readonly #options: ParkingOptions;
  readonly #groups: readonly { tables: GroupTables; parker: Parker; due: DueStreams }[];
  readonly #parking: BackgroundTask;
  readonly #tasks: readonly BackgroundTask[];
  readonly #scrubber: Scrubber;
  readonly #scanSlices: TimeSlices;
  readonly #scans = new Serial();
  #erasesMs: number;

  constructor(options: ParkingOptions) {
    const { groups, clock, policy, eraseMs } = this.#options = options;
    const stepMs = Math.max(STEP_MS_MIN, Math.min(STEP_MS, policy.idleMs));
    this.#groups = groups.map((tables) => (
      { tables, parker: new Parker(tables), due: new DueStreams(tables.group, clock) }
    ));
    this.#scanSlices = new TimeSlices(clock);
    this.#scrubber = new Scrubber(options);
    this.#erasesMs = clock.monotonicMs() + (eraseMs ? Math.min(eraseMs, FIRST_ERASE_MS) : Infinity);
    this.#parking = this.#task("park streams", stepMs, (signal) => this.#park(signal)).start();
    this.#tasks = [
      this.#parking,
      this.#task("load due streams", stepMs, (signal) => this.#loadDue(signal)).start(0),
      this.#task("merge tables", stepMs, (signal) => this.#compact(signal)).start(),
      this.#task("verify tables", SCRUB_MS, (signal) => this.#scrub(signal)).start(),
    ];
  }

  /** Parks the idle streams of a group without waiting for its next round. */
  async parkNow(group: Group): Promise<void> {
    const { signal } = this.#parking;
    await this.#groups.find(({ tables }) => tables.group === group)?.parker.run(signal)
      .catch((error) => this.#stopIfFatal(error))
      .catch((error) => signal.aborted || this.#log("park streams", error));
  }

  /** Runs scans of tables one at a time, with pauses, because a listing asks all groups at once. */
  scan<T>(work: () => T | Promise<T>): Promise<T> {
    const begun = this.#scans.run(async () => {
      if (this.#scanSlices.isOver) await this.#scanSlices.yieldToEventLoop();
      return { result: work() };
    });
    return begun.then(({ result }) => result);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()));
    await Promise.all(this.#groups.map(({ parker }) => parker.ended()));
  }

  #task(
    what: string,
    everyMs: number,
    step: (signal: AbortSignal) => Promise<number | void>,
  ): BackgroundTask {
    return new BackgroundTask({
      // Check for fatal errors here, because `onError` only gets the first error of a series.
      step: (signal) => step(signal).catch((error) => this.#stopIfFatal(error)),
      repeat: { clock: this.#options.ticker, everyMs, retryMs: () => RETRY_MS },
      onError: (error) => this.#log(what, error),
    });
  }

  /** Reports a disk failure as fatal, and rethrows any other error. */
  #stopIfFatal(error: unknown): void {
    if (!(error instanceof DiskError && error.code === "failed") || this.#parking.signal.aborted) {
      throw error;
    }
    this.#options.onFatal(error);
  }

  /** Logs an error, unless it reports a damaged table, which `Scrubber` logs. */
  #log(what: string, error: Error): void {
    if (!(error instanceof TableDamaged)) logFailure(this.#options.log, `cannot ${what}`)(error);
  }

  async #park(signal: AbortSignal): Promise<void> {
    const { clock, eraseMs = Infinity } = this.#options, nowMs = clock.monotonicMs();
    const erases = nowMs >= this.#erasesMs;
    for (const { tables, parker } of this.#groups) {
      const sweeping = tables.sweep();
      if (sweeping !== undefined) await sweeping;
      if (erases || parker.isDue(nowMs)) await parker.run(signal, erases);
      if (erases) tables.erase();
    }
    if (erases) this.#erasesMs = nowMs + eraseMs;
  }

  async #loadDue(signal: AbortSignal): Promise<number | undefined> {
    const usedPart = this.#options.usedPart(), isShort = usedPart >= this.#options.policy.shortPart;
    let hasMore = false;
    for (const { tables: { group }, due } of this.#groups) {
      group.isMemoryShort = isShort;
      this.#scrubber.logDamage(group);
      const loading = signal.aborted ? undefined : due.load(usedPart);
      if (loading !== undefined && await loading) hasMore = true;
    }
    if (hasMore) this.#options.ticker.wake();
    return hasMore ? 0 : undefined;
  }

  async #scrub(signal: AbortSignal): Promise<void> {
    for (const { tables } of this.#groups) await this.#scrubber.verify(tables, signal);
  }

  async #compact(signal: AbortSignal): Promise<void> {
    for (const { tables } of this.#groups) {
      const merging = signal.aborted ? undefined : compact(tables, signal);
      if (merging !== undefined) await merging;
    }
  }
}
