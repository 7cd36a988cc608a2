/**
 * Checks at the end of a test that all replicas of each group have the same data.
 *
 * @module
 */

import assert from "node:assert/strict";
import { ProgressDeadline } from "../../ctl/time.ts";
import { systemRandom } from "../../io/random.ts";
import { DataDirectory } from "../../node/recovery/data_directory.ts";
import type { GroupMetrics } from "../../protocol/mod.ts";
import { TableStore } from "../../storage/tables/mod.ts";
import { GroupState, newSlab } from "../../stream/mod.ts";
import { pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { metricsOf } from "./operator.ts";

/** Time limit without progress. */
const STUCK_MS_MAX = 30_000;
const LOOK_MS = 50;
/** Length of the formation id in the state of a group. */
const FORMATION_LETTERS = 8;

/** A running node. */
interface Running {
  readonly id: number;
  readonly adminUrl: string;
}

/** What a node has stored of a group. */
interface StoredGroup {
  readonly node: number;
  readonly index: number;
  readonly hash: string;
}

/**
 * Waits until the replicas of all running nodes have caught up, then kills the nodes and compares
 * what they have stored. Fails for the first group with different replicas.
 */
export async function endWithSameReplicas(cluster: Cluster): Promise<void> {
  cluster.heal();
  const { running } = cluster;
  for (;;) {
    // The time that a process needs to start isn't time without progress.
    for (const node of running) await node.listening();
    const holders = await caughtUp(running);
    await Promise.all(running.map((node) => node.kill()));
    const stored = await storedGroups(cluster, holders);
    const isSame = Array.from(stored, ([group, [first, ...others]]) => {
      const alike = others.filter(({ index }) => index === first?.index);
      for (const { node, hash } of alike) {
        assert.equal(
          hash,
          first?.hash,
          `nodes ${first?.node} and ${node} differ in group ${group}`,
        );
      }
      return alike.length === others.length;
    });
    if (isSame.every(Boolean)) return;
    // A leader has written another command since, and not all others have it.
    for (const node of running) await node.launch();
  }
}

async function storedGroups(
  cluster: Cluster,
  holders: ReadonlyMap<number, readonly ClusterNode[]>,
): Promise<Map<number, StoredGroup[]>> {
  const stored: [group: number, StoredGroup][] = [];
  for (const node of cluster.nodes) {
    const io = { disk: node.host.disk, random: systemRandom, log: () => {} };
    const groups = [...holders].filter(([, nodes]) => nodes.includes(node)).map(([id]) => id);
    // Undefined for a node that stores nothing on disk.
    const directory = groups.length > 0 ? await DataDirectory.open(node.dataDir, io) : undefined;
    if (directory === undefined) continue;
    const formation = directory.formation.slice(0, FORMATION_LETTERS);
    try {
      for (const group of groups) {
        const { pieces, table } = await directory.read(group);
        const state = await GroupState.import(pieces, {
          group,
          formation,
          allocate: newSlab,
          openTable: (id) => new TableStore().put(group, id, table(id)),
        });
        stored.push([group, { node: node.id, index: state.index, hash: state.stateHash() }]);
      }
    } finally {
      directory.close();
    }
  }
  const byGroup = Map.groupBy(stored, ([group]) => group);
  return new Map(Array.from(byGroup, ([group, rows]) => [group, rows.map(([, row]) => row)]));
}

/**
 * Waits until all running replicas of each group have applied the leader's whole log. Groups without
 * a majority can't do this, and are left out. Returns the nodes that have each group.
 */
export async function caughtUp<Node extends Running>(
  nodes: readonly Node[],
): Promise<Map<number, Node[]>> {
  const deadline = new ProgressDeadline(STUCK_MS_MAX);
  for (;;) {
    const behind: string[] = [];
    const replicas = (await Promise.all(nodes.map(async (node) => {
      const metrics = await metricsOf(node).catch((reason) => {
        behind.push(`node ${node.id} doesn't respond: ${reason}`);
      });
      // There are no metrics while the cluster of a node has not formed.
      return (metrics?.raft_groups ?? []).map((group) => ({ node, group }));
    }))).flat();
    const holders = new Map<number, Node[]>();
    let missing = 0;
    for (const [id, held] of Map.groupBy(replicas, ({ group }) => group.id)) {
      const leader = leaderOf(held.map(({ group }) => group));
      if (leader === undefined) {
        if (hasMajority(held.map(({ group }) => group))) behind.push(`group ${id} has no leader`);
        continue;
      }
      const members = held.filter(({ group }) => isMember(group, leader));
      holders.set(id, members.map(({ node }) => node));
      for (const { node, group } of members) {
        const lag = leader.last_log_index - group.last_applied_index + group.cold_objects_lacking;
        missing += lag;
        if (lag > 0) behind.push(`node ${node.id} lacks ${lag} entries or objects of group ${id}`);
        else if (sizeOf(group) !== sizeOf(leader)) {
          behind.push(`node ${node.id} has ${sizeOf(group)} in group ${id}, not ${sizeOf(leader)}`);
        }
      }
    }
    if (behind.length === 0) return holders;
    if (deadline.isOver(performance.now(), [-behind.length, -missing])) {
      assert.fail(`the replicas stay different: ${behind.join(", ")}`);
    }
    await pause(LOOK_MS);
  }
}

function sizeOf({ streams, hot_bytes, cold_bytes }: GroupMetrics): string {
  return `${streams} streams with ${hot_bytes} + ${cold_bytes} bytes`;
}

function leaderOf(replicas: readonly GroupMetrics[]): GroupMetrics | undefined {
  return replicas.filter(({ leads }) => leads)
    .sort((one, other) => other.current_term - one.current_term)[0];
}

/** Whether a replica belongs to the group. Others were removed, or their node has lost its data. */
function isMember({ store_id }: GroupMetrics, leader: GroupMetrics): boolean {
  return store_id === leader.store_id ||
    leader.followers?.some((follower) => follower.store_id === store_id) === true;
}

function hasMajority(replicas: readonly GroupMetrics[]): boolean {
  const [newest] = [...replicas].sort((one, other) => other.current_term - one.current_term);
  const stores = Object.values(newest?.voter_stores ?? {});
  const running = replicas.filter(({ store_id }) => stores.includes(store_id));
  return 2 * running.length > stores.length;
}
