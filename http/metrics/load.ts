/**
 * Measures how busy a node's shards are, and decides whether the node is near its capacity.
 *
 * The busy share alone can't decide that. Under light load, batches are small, so a cluster's shard
 * can be busy most of the time and still take ten times as many writes. A shard is only near its
 * capacity if work also queues up for it.
 *
 * @module
 */

import {
  durationFactsOf,
  type NodeLoad,
  type PlaneFacts,
  type ShardLoad,
} from "../../shard/mod.ts";
import { OPERATION } from "../exchange.ts";
import { sum } from "./json.ts";

/** A shard with this busy share counts as busy. */
const BUSY_SHARE = 0.8;
/** With this many unanswered writes for each shard on average, larger batches gain little. */
const QUEUED_WRITES = 32;
/** Reads and large writes queue up in the event loop instead, which delays its timers. */
const QUEUED_LATE_MS = 10;
/** Its own helper threads, which collect garbage, make a shard wait for less of its busy time. */
const WAITING_PART = 0.4;
/** The node warns if most of this many measurements agree, so a short burst doesn't count. */
const MEASUREMENTS = 3;

const WRITES: readonly number[] = [
  OPERATION.append,
  OPERATION.append_batch,
  OPERATION.create,
  OPERATION.multi_write,
];

/** What a shard did between two measurements. */
interface Period extends ShardLoad {
  /** The average number of writes that its clients were waiting for. */
  readonly writes: number;
  /** The average delay of its timers, in ms. */
  readonly lateMs: number;
  /** The number of entries that each of its groups applied. */
  readonly entries: readonly number[];
}

/** Compares successive facts of a node's shards. */
export class LoadMeter {
  #last: { readonly atMs: number; readonly totals: ReadonlyMap<number, Totals> } | undefined;
  #shards: readonly ShardLoad[] = [];
  /** The result of each recent measurement, the newest last. */
  #warnings: readonly (string | undefined)[] = [];

  get load(): NodeLoad {
    const warnings = this.#warnings.filter((warning) => warning !== undefined);
    return {
      shards: this.#shards,
      warning: warnings.length > MEASUREMENTS / 2 ? warnings.at(-1) : undefined,
    };
  }

  /** Ends a period, and begins the next. @param atMs on the monotonic clock */
  measure(planes: readonly PlaneFacts[], atMs: number): void {
    const last = this.#last, totals = new Map(planes.flatMap(totalsOf));
    this.#last = { atMs, totals };
    if (last === undefined) return;
    const periods = Array.from(totals).flatMap(([shard, now]) => {
      const before = last.totals.get(shard);
      return before === undefined ? [] : { shard, ...periodOf(before, now, atMs - last.atMs) };
    });
    this.#shards = periods.map(({ shard, busy, waiting }) => ({ shard, busy, waiting }));
    this.#warnings = [...this.#warnings, warningOf(periods)].slice(-MEASUREMENTS);
  }
}

/** Values that only increase while a shard runs. */
interface Totals {
  readonly ranMs: number;
  readonly waitedMs: number;
  readonly writeMs: number;
  readonly lateMs: number;
  readonly ticks: number;
  readonly applied: ReadonlyMap<number, number>;
}

/** The shard's index and totals; nothing if the system doesn't tell its CPU time. */
function totalsOf({ work, traffic }: PlaneFacts): (readonly [number, Totals])[] {
  if (work?.coreTime === undefined) return [];
  const { sumMs: lateMs, count: ticks } = durationFactsOf([work.loopDelay]);
  const writeMs = sum(WRITES, (write) => durationFactsOf([traffic.durations], write).sumMs);
  const applied = new Map(work.applied);
  return [[work.shard, { ...work.coreTime, writeMs, lateMs, ticks, applied }]];
}

function periodOf(before: Totals, now: Totals, ms: number): Omit<Period, "shard"> {
  const shareOf = (partMs: number) => Math.min(1, Math.round(100 * partMs / ms) / 100);
  const waitedMs = now.waitedMs - before.waitedMs;
  return {
    busy: shareOf(now.ranMs - before.ranMs + waitedMs),
    waiting: shareOf(waitedMs),
    writes: (now.writeMs - before.writeMs) / ms,
    lateMs: (now.lateMs - before.lateMs) / Math.max(1, now.ticks - before.ticks),
    entries: Array.from(now.applied, ([id, index]) => index - (before.applied.get(id) ?? index)),
  };
}

function warningOf(shards: readonly Period[]): string | undefined {
  const busy = shards.filter(({ busy }) => busy >= BUSY_SHARE).sort((a, b) => b.busy - a.busy);
  const [busiest] = busy;
  const isQueued = sum(shards, ({ writes }) => writes) >= QUEUED_WRITES * shards.length ||
    busy.some(({ lateMs }) => lateMs >= QUEUED_LATE_MS);
  if (busiest === undefined || !isQueued) return undefined;
  return `is near its capacity, because ${adviceOf(shards, busy, busiest)}`;
}

/** The cause, and what helps. @param busy those of `shards` that count as busy */
function adviceOf(shards: readonly Period[], busy: readonly Period[], busiest: Period): string {
  if (busiest.waiting >= WAITING_PART * busiest.busy) {
    return "it waits for CPU cores that other processes use; run fewer of them on its host, or " +
      "give it cores of its own";
  }
  if (busy.length < shards.length && hasBusyGroup(shards, busy)) {
    return "most writes go to one stream or group, which fills its thread; spread them over " +
      "several streams (ursulactl busy lists the busiest)";
  }
  const which = shards.length === 1
    ? "its only shard is"
    : `${busy.length} of its ${shards.length} shards ${busy.length === 1 ? "is" : "are"}`;
  return `${which} busy; give it more cores, or raise any limit that --core-count or --profile sets`;
}

/** Whether a group of a busy shard has over half of the node's entries on top of its even share. */
function hasBusyGroup(shards: readonly Period[], busy: readonly Period[]): boolean {
  const all = shards.flatMap(({ entries }) => entries);
  const limit = sum(all, (count) => count) * (1 + 1 / all.length) / 2;
  return busy.some(({ entries }) => entries.some((count) => count > limit));
}
