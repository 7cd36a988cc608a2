/**
 * The memory limit for a node's replicated state: streams, producers, subscriptions and everything
 * else that stays in memory until it is deleted.
 *
 * Replicas must agree, so only a leader can reject a command, before proposing it. It does so if
 * any member of the group is full. Rejection starts with new work and widens as that member fills
 * up, so that work in progress can finish and free its memory.
 *
 * @module
 */

import type { LogLine } from "../../io/mod.ts";
import type { PeerMemory } from "../../peer/mod.ts";
import { MEMORY_WARNING_PART } from "../../protocol/mod.ts";
import { type Footprint, footprintOf, type GroupState } from "../../stream/mod.ts";
import { GrowthRate } from "./growth_rate.ts";
import { FLUSH_FROM } from "./hot_bytes.ts";

/** Fractions of the limit at which leaders begin to reject commands. Multiples of `STEP`. */
export const FULLNESS = {
  /** From this fraction on, new streams, forks, buckets, subscriptions and folds are rejected. */
  full: 1,
  /**
   * At this fraction or above, commands that add a producer, an input or a subscription's position
   * are rejected as well.
   */
  fuller: 33 / 32,
  /**
   * From here on, all appends are rejected, because each flush of their data adds a reference to an
   * object to the state.
   */
  fullest: 5 / 4,
} as const;

/**
 * How much `full` and `fuller` are raised for a small owner, per rank; see `small_owners.ts`. The
 * gap lets one rank still create streams when the rank below it can add nothing.
 */
export const FULLNESS_PER_RANK: number = 2 / 32;

/** The granularity with which nodes report their fullness to each other. */
const STEP = 1 / 32;
/** Hysteresis: use must fall this far below a threshold before the recovery is logged. */
const MARGIN_PART = 0.05;

/** A node's memory limits and shared counters. Passed to the thread of each shard. */
export interface MemorySetup {
  readonly stateBytesMax: number;
  /** Limit for the state and hot data together. */
  readonly storedBytesMax: number;
  /** Limit for the state, hot data and live readers together. */
  readonly dataBytes: number;
  /**
   * The limit for hot data while little other memory is in use. `readerBytesMax` is the same for
   * live readers.
   */
  readonly hotBytesMax: number;
  readonly readerBytesMax: number;
  /**
   * Limit for the bytes of all groups' records of recent changes. By default, only the number of
   * names in these records is limited.
   */
  readonly changeBytesMax?: number;
  /** KiB of state and of hot data for each shard, see {@linkcode sharedCounts}. */
  readonly counts: Int32Array;
}

const NO_LIMITS = {
  stateBytesMax: Infinity,
  storedBytesMax: Infinity,
  dataBytes: Infinity,
  hotBytesMax: Infinity,
  readerBytesMax: Infinity,
};

/** A shard's memory status, for operators. */
export interface MemoryFacts {
  /** The state of the whole node, and its limit. */
  readonly bytes: number;
  readonly bytesMax: number;
  /**
   * Time until the limit is reached if the state keeps growing as it did in the last hour.
   * Undefined if the state doesn't grow.
   */
  readonly fullInMs: number | undefined;
  /** The state of this shard's groups. */
  readonly uses: Footprint;
  /** How many commands this shard has refused. */
  readonly refused: number;
}

/** Creates counts that all threads can read and write. */
export function sharedCounts(shards: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(2 * shards * Int32Array.BYTES_PER_ELEMENT));
}

/** One shard's view of its node's memory use. */
export class StateMemory {
  /** Bytes of state and of hot data in all shards, at the last count. */
  stateBytes = 0;
  hotBytes = 0;
  /** How many commands this shard has refused. */
  refused = 0;
  readonly #setup: MemorySetup;
  readonly #index: number;
  readonly #log: LogLine;
  /**
   * Bytes reserved by commands. `#finishedBytes` is the part reserved by finished commands, which
   * is released at the next count.
   */
  #reservedBytes = 0;
  #finishedBytes = 0;
  readonly #growth = new GrowthRate();
  #told: "room" | "warning" | "full" = "room";

  /** @param index of the shard; only the first one logs */
  constructor(setup: MemorySetup | undefined, index: number, log: LogLine) {
    this.#setup = setup ?? { ...NO_LIMITS, counts: sharedCounts(index + 1) };
    this.#index = index;
    this.#log = log;
  }

  get bytesMax(): number {
    return this.#setup.stateBytesMax;
  }

  /** The fraction of the state limit that is in use, rounded down to a multiple of `STEP`. */
  get usedPart(): number {
    return STEP * Math.floor((this.stateBytes + this.#reservedBytes) / this.bytesMax / STEP);
  }

  /** The fraction of the hot data limit that remains available, given the size of the state. */
  get hotPart(): number {
    const { stateBytesMax, storedBytesMax, hotBytesMax } = this.#setup;
    if (stateBytesMax === Infinity) return 1;
    // Cap the counted size of the state. A node may have started with far more state than its
    // limit, and still needs room for hot data.
    const left = storedBytesMax - Math.min(this.stateBytes, stateBytesMax * FULLNESS.fullest);
    return Math.min(1, left / hotBytesMax);
  }

  /** Whether the node has so much hot data that it flushes all that it can. */
  get hasBacklog(): boolean {
    return this.hotBytes > this.#setup.hotBytesMax * this.hotPart * FLUSH_FROM;
  }

  /** The fraction of the live reader limit that remains available, given state and hot data. */
  get readerPart(): number {
    const { stateBytesMax, storedBytesMax, dataBytes, readerBytesMax } = this.#setup;
    if (stateBytesMax === Infinity) return 1;
    const left = dataBytes - Math.min(this.stateBytes + this.hotBytes, storedBytesMax);
    return Math.min(1, left / readerBytesMax);
  }

  /** Returns the status for operators. @param states the states of this shard's groups */
  facts(states: Iterable<GroupState>): MemoryFacts {
    const { stateBytes: bytes, bytesMax, refused } = this;
    const fullInMs = bytes >= bytesMax ? 0 : this.#growth.msFor(bytesMax - bytes);
    return { bytes, bytesMax, fullInMs, uses: footprintOfAll(states), refused };
  }

  /** Publishes this shard's byte counts, and sums those of all shards. */
  observe(nowMs: number, stateBytes: number, hotBytes: number): void {
    const { counts } = this.#setup;
    Atomics.store(counts, 2 * this.#index, Math.ceil(stateBytes / 1024));
    Atomics.store(counts, 2 * this.#index + 1, Math.ceil(hotBytes / 1024));
    this.stateBytes = this.hotBytes = 0;
    for (let at = 0; at < counts.length; at += 2) {
      this.stateBytes += 1024 * Atomics.load(counts, at);
      this.hotBytes += 1024 * Atomics.load(counts, at + 1);
    }
    this.#reservedBytes -= this.#finishedBytes;
    this.#finishedBytes = 0;
    this.#growth.observe(nowMs, this.stateBytes);
    if (this.#index === 0) this.#tell();
  }

  /** Reserves bytes that a command will add. Call the returned function when it has ended. */
  reserve(bytes: number): () => void {
    this.#reservedBytes += bytes;
    return () => this.#finishedBytes += bytes;
  }

  #tell(): void {
    const before = this.#told;
    const reaches = (part: number, isThere: boolean) =>
      this.stateBytes >= this.bytesMax * (isThere ? part - MARGIN_PART : part);
    const isWarning = reaches(MEMORY_WARNING_PART, before !== "room");
    const now = this.#told = reaches(1, before === "full")
      ? "full"
      : isWarning
      ? "warning"
      : "room";
    if (now === before) return;
    const use = `streams and subscriptions take ${this.stateBytes} of ${this.bytesMax} bytes`;
    const help = "delete streams, let workers catch up, or give the node more memory";
    if (now === "full") this.#log(`memory full: ${use}, so new ones are refused; ${help}`, "warn");
    else if (before === "room") this.#log(`memory is getting full: ${use}; ${help}`, "warn");
    else this.#log(`memory has room again: ${use}`, "info");
  }
}

/** Sums the memory footprints of the states. */
export function footprintOfAll(states: Iterable<GroupState>): Footprint {
  const sum = {
    streams: 0,
    producers: 0,
    subscriptions: 0,
    positions: 0,
    buckets: 0,
    folds: 0,
    references: 0,
    later: 0,
  };
  const uses = Object.keys(sum) as (keyof Footprint)[];
  for (const state of states) {
    const footprint = footprintOf(state);
    for (const use of uses) sum[use] += footprint[use];
  }
  return sum;
}

/**
 * Whether a node has room for `bytes` more state. True if it doesn't report its memory use.
 *
 * @param isUrgent allows the node to become full, because a group lacks a replica
 */
export function hasRoomFor(
  memory: PeerMemory | undefined,
  bytes: number,
  isUrgent: boolean,
): boolean {
  if (memory === undefined) return true;
  const partMax = isUrgent ? FULLNESS.fullest : FULLNESS.full;
  return memory.usedPart + STEP + bytes / memory.bytesMax <= partMax;
}
