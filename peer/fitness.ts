/**
 * What a node says about its ability to do its jobs. `shard/fitness/` finds that out, and acts on it.
 *
 * @module
 */

import type { Impairment } from "../protocol/mod.ts";

/** A set of {@linkcode FITNESS} flags; 0 for a healthy node. */
export type Fitness = number;

/**
 * The flags are part of the protocol between nodes. Among the impairments, a higher one is worse, so
 * that two sets of them can be compared as numbers.
 */
export const FITNESS = {
  /** Impairment: its cold store fails, although that of another node works. */
  coldStore: 1 << 0,
  /** Impairment: its disk is almost full. */
  fullDisk: 1 << 1,
  /** Impairment: a table of parked streams is damaged. */
  damagedTable: 1 << 2,
  /** Impairment: a write to a journal has recently taken a second. */
  slowDisk: 1 << 3,
  /** Impairment: it waits for file descriptors, or for the kernel's memory to open a file. */
  fileHandles: 1 << 4,
  /** Impairment: it loses large packets to a majority that works without it. */
  network: 1 << 5,
  /** It has failed repeatedly, so it gets no groups back yet. */
  onProbation: 1 << 8,
  /** Its last probe of the cold store has failed. This asks the other nodes to probe theirs. */
  storeFails: 1 << 9,
  /** A probe of its cold store has just succeeded. */
  storeWorks: 1 << 10,
  /** Requests to its cold store fail or hang, so it probes the store. */
  storeIsSuspect: 1 << 11,
  /** One of its links may lose large packets. This asks all shards at both ends to probe theirs. */
  hasBadLink: 1 << 12,
} as const;

const NAMES: readonly (readonly [Impairment, Fitness])[] = [
  ["network", FITNESS.network],
  ["file_handles", FITNESS.fileHandles],
  ["slow_disk", FITNESS.slowDisk],
  ["damaged_table", FITNESS.damagedTable],
  ["full_disk", FITNESS.fullDisk],
  ["cold_store", FITNESS.coldStore],
];

/** All flags that are impairments. */
export const IMPAIRED: Fitness = NAMES.reduce((all, [, flag]) => all | flag, 0);

/** The names of a node's impairments, the worst first. */
export function impairmentsOf(fitness: Fitness): Impairment[] {
  return NAMES.flatMap(([name, flag]) => fitness & flag ? name : []);
}

/**
 * How impaired a node is; 0 if it isn't. Jobs only move to a node with a lower rank, so nothing moves if
 * all have the same fault. A failing store counts before it is known whether it fails elsewhere, too.
 */
export function rankOf(fitness: Fitness): Fitness {
  return (fitness & IMPAIRED) | (fitness & FITNESS.storeFails ? FITNESS.coldStore : 0);
}
