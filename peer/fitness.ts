/**
 * The health flags that a node reports to its peers. `shard/fitness/` sets them and acts on them.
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
  /** Impairment: the node's cold store fails, although it works for another node. */
  coldStore: 1 << 0,
  /** Impairment: the node's disk is almost full. */
  fullDisk: 1 << 1,
  /** Impairment: a table file, which stores idle (parked) streams on disk, is damaged. */
  damagedTable: 1 << 2,
  /** Impairment: a write to a journal has recently taken a second. */
  slowDisk: 1 << 3,
  /** Impairment: the node is out of file descriptors, or of kernel memory to open a file. */
  fileHandles: 1 << 4,
  /**
   * Impairment: large packets get lost between this node and a majority of nodes, and that majority
   * works without this node.
   */
  network: 1 << 5,
  /** Impairment: the node's data directory has vanished, so it stores nothing. */
  directoryGone: 1 << 6,
  /** The node has failed repeatedly, so groups that it handed over don't return to it yet. */
  onProbation: 1 << 8,
  /** The node's cold store probe is failing. This prompts the other nodes to probe, too. */
  storeFails: 1 << 9,
  /** A probe of the node's cold store has just succeeded. */
  storeWorks: 1 << 10,
  /** Requests to the node's cold store fail or hang, so the node is probing the store. */
  storeIsSuspect: 1 << 11,
  /**
   * A connection of the node may lose large packets. This prompts all shards, on this node and its
   * peers, to test their connections with large packets.
   */
  hasBadLink: 1 << 12,
  /** Like `storeFails`, `storeWorks` and `storeIsSuspect`, but for large requests and probes. */
  transfersFail: 1 << 13,
  transfersWork: 1 << 14,
  transfersStall: 1 << 15,
} as const;

const NAMES: readonly (readonly [Impairment, Fitness])[] = [
  ["directory_gone", FITNESS.directoryGone],
  ["network", FITNESS.network],
  ["file_handles", FITNESS.fileHandles],
  ["slow_disk", FITNESS.slowDisk],
  ["damaged_table", FITNESS.damagedTable],
  ["full_disk", FITNESS.fullDisk],
  ["cold_store", FITNESS.coldStore],
];

/** Bit mask of the flags that mean that a node can't work properly (impairments). */
export const IMPAIRED: Fitness = NAMES.reduce((all, [, flag]) => all | flag, 0);

/** The names of a node's impairments, the worst first. */
export function impairmentsOf(fitness: Fitness): Impairment[] {
  return NAMES.flatMap(([name, flag]) => fitness & flag ? name : []);
}

/**
 * Returns how impaired a node is; 0 if it isn't. Work only moves to a node with a lower rank, so
 * nothing moves if all have the same fault. A failed store probe counts at once, before it is known
 * whether the store fails for other nodes, too.
 */
export function rankOf(fitness: Fitness): Fitness {
  const probeFails = fitness & (FITNESS.storeFails | FITNESS.transfersFail);
  return (fitness & IMPAIRED) | (probeFails ? FITNESS.coldStore : 0);
}
