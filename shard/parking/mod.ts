/**
 * The background work for the parked streams of a shard's groups.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import {
  BackgroundTask,
  type BackgroundTaskOptions,
  logFailure,
} from "../../io/background_task.ts";
import { DiskError } from "../../io/mod.ts";
import { pause } from "../../io/pause.ts";
import { holdTables, type ParkedTable, TableDamaged } from "../../stream/mod.ts";
import { compact } from "./compaction.ts";
import { DueStreams } from "./due_streams.ts";
import { Parker } from "./parker.ts";
import type { GroupTables, ParkingParts } from "./parts.ts";

export { GroupTables, PARKING_POLICY, type ParkingPolicy } from "./parts.ts";

const STEP_MS = 250;
const STEP_MS_MIN = 10;
const RETRY_MS = 5_000;

/** After a start, it isn't known when tables were last erased or verified. */
const FIRST_MS = 60_000;

/** How often all tables are verified, and the pause after each part of one. */
const VERIFY_MS = 24 * 3_600_000;
const VERIFY_PAUSE_MS = 250;

/** Options of {@linkcode Parking}. */
export interface ParkingOptions extends ParkingParts {
  readonly groups: readonly GroupTables[];
  readonly eraseMs: number | undefined;
  /** Returns how much of its limit for the state the fullest node uses. */
  readonly usedPart: () => number;
  readonly onFatal: (reason: Error) => void;
}

/** Parks streams and loads the due ones, and merges, verifies and deletes tables. */
export class Parking {
  readonly #options: ParkingOptions;
  readonly #groups: readonly { tables: GroupTables; parker: Parker; due: DueStreams }[];
  readonly #parking: BackgroundTask;
  readonly #tasks: readonly BackgroundTask[];
  readonly #logged = new WeakSet<ParkedTable>();
  #erasesMs: number;

  constructor(options: ParkingOptions) {
    const { groups, clock, policy, eraseMs } = this.#options = options;
    const stepMs = Math.max(STEP_MS_MIN, Math.min(STEP_MS, policy.idleMs));
    this.#groups = groups.map((tables) => (
      { tables, parker: new Parker(tables), due: new DueStreams(tables.group, clock) }
    ));
    this.#erasesMs = clock.monotonicMs() + (eraseMs ? Math.min(eraseMs, FIRST_MS) : Infinity);
    this.#parking = this.#task("park streams", stepMs, (signal) => this.#park(signal)).start();
    this.#tasks = [
      this.#parking,
      this.#task("load due streams", stepMs, (signal) => this.#loadDue(signal)).start(0),
      this.#task("merge tables", stepMs, (signal) => this.#compact(signal)).start(),
      this.#task("verify tables", VERIFY_MS, (signal) => this.#verify(signal)).start(FIRST_MS),
    ];
  }

  /** Parks the idle streams of a group without waiting for its next round. */
  async parkNow(group: Group): Promise<void> {
    const { signal } = this.#parking;
    await this.#groups.find(({ tables }) => tables.group === group)?.parker.run(signal)
      .catch((error) => signal.aborted || this.#failed("park streams", error));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()));
    await Promise.all(this.#groups.map(({ parker }) => parker.ended()));
  }

  #task(what: string, everyMs: number, step: BackgroundTaskOptions["step"]): BackgroundTask {
    const repeat = { clock: this.#options.clock, everyMs, retryMs: () => RETRY_MS };
    return new BackgroundTask({ step, repeat, onError: (error) => this.#failed(what, error) });
  }

  #failed(what: string, error: Error): void {
    if (error instanceof DiskError && error.code === "failed") this.#options.onFatal(error);
    else if (!(error instanceof TableDamaged)) {
      logFailure(this.#options.log, `cannot ${what}`)(error);
    }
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
    const isShort = this.#options.usedPart() >= this.#options.policy.shortPart;
    let hasMore = false;
    for (const { tables: { group }, due } of this.#groups) {
      group.isMemoryShort = isShort;
      this.#logDamage(group);
      const loading = signal.aborted ? undefined : due.load();
      if (loading !== undefined && await loading) hasMore = true;
    }
    return hasMore ? 0 : undefined;
  }

  async #compact(signal: AbortSignal): Promise<void> {
    for (const { tables } of this.#groups) {
      const merging = signal.aborted ? undefined : compact(tables, signal);
      if (merging !== undefined) await merging;
    }
  }

  /** Finds damage while backups and other replicas still have the streams. */
  async #verify(signal: AbortSignal): Promise<void> {
    for (const { tables: { group } } of this.#groups) {
      for (const table of group.state.streams.tables) {
        const isUsed = (): boolean => group.state.streams.tables.includes(table);
        const release = holdTables([table]);
        try {
          for await (const _ of isUsed() ? table.chunks() : []) {
            await pause(this.#options.clock, VERIFY_PAUSE_MS, signal);
            if (signal.aborted) return;
            if (!isUsed()) break;
          }
        } catch (error) {
          if (!(error instanceof TableDamaged)) throw error;
        } finally {
          release();
        }
      }
    }
  }

  #logDamage({ id, state }: Group): void {
    for (const table of state.streams.tables) {
      if (table.damage === undefined || this.#logged.has(table)) continue;
      this.#logged.add(table);
      const line = `some parked streams of group ${id} can't be read: ${table.damage.message}`;
      this.#options.log(line, "error");
    }
  }
}
