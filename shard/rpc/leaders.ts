/**
 * Which node leads each group, as a hint that saves a command the way to this node's own replica.
 *
 * The owners of the groups publish what their replicas know, in memory that all shards of the node
 * share. Each shard also learns from the results of its own requests. What it has learned overrides
 * the table for a short time, or until the table changes. A group without a replica on this node
 * has no entry, so its leader is only learned.
 *
 * @module
 */

import type { MemberId } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";

/** How long a shard relies on what it has learned. A replica elsewhere is asked again as often. */
export const LEARNED_MS_MAX = 500;

/** The node id that stands for an unknown leader. Real ids begin at 1. */
export const NO_NODE = 0;

/** The node of a leader, or {@linkcode NO_NODE}. */
export function leaderNode(leader: MemberId | undefined): number {
  const node = leader === undefined ? NO_NODE : nodeOf(leader);
  return node > 0 ? node : NO_NODE;
}

/** The table has these cells for each group: its leader's node, and how often that has changed. */
const NODE = 0, CHANGES = 1, CELLS = 2;

/** Creates the table that the shards of a node share. */
export function sharedLeaders(groupCount: number): Uint32Array {
  return new Uint32Array(new SharedArrayBuffer(groupCount * CELLS * Uint32Array.BYTES_PER_ELEMENT));
}

interface Learned {
  readonly node: number;
  /** The group's `CHANGES` at the time. */
  readonly changes: number;
  readonly atMs: number;
}

/** One shard's view of the leaders. */
export class Leaders {
  readonly #table: Uint32Array;
  /** By group. */
  readonly #learned: (Learned | undefined)[];

  /** @param table from {@linkcode sharedLeaders} */
  constructor(table: Uint32Array) {
    this.#table = table;
    this.#learned = Array.from({ length: table.length / CELLS }, () => undefined);
  }

  /** Tells all shards who leads a group. Only the group's owner may call this. */
  publish(group: number, leader: MemberId | undefined): void {
    const node = leaderNode(leader);
    if (this.#read(group, NODE) === node) return;
    Atomics.store(this.#table, group * CELLS + NODE, node);
    Atomics.add(this.#table, group * CELLS + CHANGES, 1);
  }

  /** The node that probably leads a group, or {@linkcode NO_NODE}. */
  nodeOf(group: number, nowMs: number): number {
    const learned = this.#learned[group];
    const isNewer = learned !== undefined && nowMs - learned.atMs < LEARNED_MS_MAX &&
      learned.changes === this.#read(group, CHANGES);
    return isNewer ? learned.node : this.#read(group, NODE);
  }

  /** Records that a node has replied as the leader. */
  confirm(group: number, node: number, nowMs: number): void {
    const changes = this.#read(group, CHANGES), isPublished = node === this.#read(group, NODE);
    this.#learned[group] = isPublished ? undefined : { node, changes, atMs: nowMs };
  }

  /** Records that a node has refused to lead, or that a call to it has failed. */
  doubt(group: number, node: number, nowMs: number): void {
    if (this.nodeOf(group, nowMs) === node) this.confirm(group, NO_NODE, nowMs);
  }

  #read(group: number, cell: number): number {
    return Atomics.load(this.#table, group * CELLS + cell);
  }
}
