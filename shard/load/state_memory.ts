/**
 * The limit for the replicated state of a node: streams, producers, subscriptions and all else that
 * stays in memory until somebody deletes it.
 *
 * Replicas must agree, so only a leader can refuse a command, before it proposes it. It does so if any
 * member of the group is full. The fuller that one is, the more is refused, so that work which has
 * begun can end and free its memory.
 *
 * @module
 */

import type { LogLine } from "../../io/mod.ts";
import type { PeerMemory } from "../../peer/mod.ts";
import { MEMORY_WARNING_PART } from "../../protocol/mod.ts";
import { type Footprint, footprintOf, type GroupState } from "../../stream/mod.ts";
import { GrowthRate } from "./growth_rate.ts";

/** From which part of its limit on a node makes leaders refuse what. Multiples of {@linkcode STEP}. */
export const FULLNESS = {
  /** No new streams, forks, buckets, subscriptions or folds. */
  full: 1,
  /** No new producers, inputs or positions of subscriptions either. */
  fuller: 33 / 32,
  /** No appends at all, because each flush leaves a reference. */
  fullest: 5 / 4,
} as const;

/**
 * How much later than `full` and `fuller` an owner with little is refused, for each of its ranks, see
 * `small_owners.ts`. So it can still create streams where the rank below it can add nothing.
 */
export const FULLNESS_PER_RANK: number = 2 / 32;

/** Nodes tell each other how full they are in steps of this part. */
const STEP = 1 / 32;
/** The log only says that there is room again when this much less is in use. */
const MARGIN_PART = 0.05;

/** The limits of a node, and what its shards have counted. It is sent to their threads. */
export interface MemorySetup {
  readonly stateBytesMax: number;
  /** Limit for the state and hot data together. */
  readonly storedBytesMax: number;
  /** Limit for those two and live readers together. */
  readonly dataBytes: number;
  /** Limits for hot data and for live readers while there is little else. */
  readonly hotBytesMax: number;
  readonly readerBytesMax: number;
  /** Limit for the change logs of all groups. By default, only their number of names is limited. */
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

/** What a shard tells operators. */
export interface MemoryFacts {
  /** The state of the whole node, and its limit. */
  readonly bytes: number;
  readonly bytesMax: number;
  /** When the limit is reached at the rate of the last hour; undefined if the state doesn't grow. */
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

/** What one shard knows of the memory of its node. */
export class StateMemory {
  /** Bytes of state and of hot data in all shards, at the last count. */
  stateBytes = 0;
  hotBytes = 0;
  /** How many commands this shard has refused. */
  refused = 0;
  readonly #setup: MemorySetup;
  readonly #index: number;
  readonly #log: LogLine;
  /** Bytes that commands will add which are in progress, and which have ended since the last count. */
  #promisedBytes = 0;
  #keptBytes = 0;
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

  /** How much of the limit is in use, rounded down to a step. */
  get usedPart(): number {
    return STEP * Math.floor((this.stateBytes + this.#promisedBytes) / this.bytesMax / STEP);
  }

  /** What the state leaves of the limit for hot data, from 0 to 1. */
  get hotPart(): number {
    const { stateBytesMax, storedBytesMax, hotBytesMax } = this.#setup;
    if (stateBytesMax === Infinity) return 1;
    // A node that has opened more than its limit still needs room for hot data.
    const left = storedBytesMax - Math.min(this.stateBytes, stateBytesMax * FULLNESS.fullest);
    return Math.min(1, left / hotBytesMax);
  }

  /** What the state and hot data leave of the limit for live readers, from 0 to 1. */
  get readerPart(): number {
    const { stateBytesMax, storedBytesMax, dataBytes, readerBytesMax } = this.#setup;
    if (stateBytesMax === Infinity) return 1;
    const left = dataBytes - Math.min(this.stateBytes + this.hotBytes, storedBytesMax);
    return Math.min(1, left / readerBytesMax);
  }

  /** @param states of this shard's groups */
  facts(states: Iterable<GroupState>): MemoryFacts {
    const { stateBytes: bytes, bytesMax, refused } = this;
    const fullInMs = bytes >= bytesMax ? 0 : this.#growth.msFor(bytesMax - bytes);
    return { bytes, bytesMax, fullInMs, uses: footprintOfAll(states), refused };
  }

  /** Sets what this shard has now, and reads what the others have. */
  observe(nowMs: number, stateBytes: number, hotBytes: number): void {
    const { counts } = this.#setup;
    Atomics.store(counts, 2 * this.#index, Math.ceil(stateBytes / 1024));
    Atomics.store(counts, 2 * this.#index + 1, Math.ceil(hotBytes / 1024));
    this.stateBytes = this.hotBytes = 0;
    for (let at = 0; at < counts.length; at += 2) {
      this.stateBytes += 1024 * Atomics.load(counts, at);
      this.hotBytes += 1024 * Atomics.load(counts, at + 1);
    }
    this.#promisedBytes -= this.#keptBytes;
    this.#keptBytes = 0;
    this.#growth.observe(nowMs, this.stateBytes);
    if (this.#index === 0) this.#tell();
  }

  /** Counts bytes before a command adds them. Call the result when the command has ended. */
  promise(bytes: number): () => void {
    this.#promisedBytes += bytes;
    return () => this.#keptBytes += bytes;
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

/** Adds up what these states take. */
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
 * Whether a node can take this much more state. One that doesn't say how full it is can.
 *
 * @param isUrgent whether it may become full by that, because a group lacks a replica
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
