/**
 * Divides a node's memory. Whatever clients can fill takes its limit from here.
 *
 * The parts add up to more than the whole, because a node with many readers rarely has many streams
 * and large folds as well, and each kind of node should be able to use its machine.
 *
 * @module
 */

import type { Config } from "./config/mod.ts";
import { PROFILES } from "./config/profiles.ts";

const MiB = 2 ** 20;

/** What the program and the runtime take without any data, in the first thread and in each other. */
const PROGRAM_BYTES = 96 * MiB;
const THREAD_BYTES = 32 * MiB;
/** Memory of a waiting reader. Most of it is the buffer that Deno allocates for its response. */
const READER_BYTES = 68 * 1024;
/** If all clients take their responses at once, these are copied again. */
const OUTGOING_BYTES_MAX = 256 * MiB;

/** The parts of a node's memory, in bytes. Each is for the whole node, and its shards divide it. */
export interface MemoryBudget {
  /** All that the node may use. */
  readonly totalBytes: number;
  /** Replicated state: streams, producers, subscriptions and all else that lasts until deleted. */
  readonly stateBytes: number;
  /** Messages that are not in cold storage yet. */
  readonly hotBytes: number;
  /** Bodies of requests. */
  readonly bodyBytes: number;
  /** Large responses that clients haven't taken yet. */
  readonly outgoingBytes: number;
  /** Blocks of cold objects that were read lately. */
  readonly coldCacheBytes: number;
  /** Heaps of the threads that run folds. */
  readonly foldBytes: number;
  /** A number of live readers, not bytes. */
  readonly liveReaders: number;
}

/** The options that the budget depends on. */
export type MemoryOptions = Pick<
  Config,
  | "maxMemoryBytes"
  | "profile"
  | "cores"
  | "maxBodyBytesInFlight"
  | "coldCacheBytes"
  | "maxLiveReaders"
>;

/** @param availableBytes memory of the machine, or the limit of the container or service */
export function memoryBudgetOf(options: MemoryOptions, availableBytes: number): MemoryBudget {
  const totalBytes = Math.min(options.maxMemoryBytes ?? Infinity, availableBytes);
  const programBytes = PROGRAM_BYTES + (options.cores - 1) * THREAD_BYTES;
  const dataBytes = Math.max(totalBytes - programBytes, totalBytes / 2);
  const usual = PROFILES[options.profile === "none" ? "standard" : options.profile].values;
  /** A profile's value is lowered to fit the memory. A value that somebody has chosen is not. */
  const chosenOr = (key: "maxBodyBytesInFlight" | "coldCacheBytes", bytes: number) =>
    options[key] === usual[key] ? Math.min(options[key], Math.floor(bytes)) : options[key];
  return {
    totalBytes,
    stateBytes: Math.floor(dataBytes * 2 / 5),
    hotBytes: Math.floor(totalBytes / 4),
    bodyBytes: chosenOr("maxBodyBytesInFlight", totalBytes / 4),
    outgoingBytes: Math.floor(Math.min(OUTGOING_BYTES_MAX, totalBytes / 16)),
    coldCacheBytes: chosenOr("coldCacheBytes", totalBytes / 16),
    foldBytes: Math.floor(dataBytes / 3),
    liveReaders: Math.min(options.maxLiveReaders, Math.ceil(totalBytes / 2 / READER_BYTES)),
  };
}
