/**
 * Adds nodes to a running cluster and removes them, as operators do.
 *
 * @module
 */

import { ProgressDeadline } from "../../ctl/time.ts";
import { ADMIN_PATHS, type PlacementReport } from "../../protocol/mod.ts";
import { assertStatus, eventually, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { textOf } from "./link.ts";
import { metricsOf } from "./operator.ts";
import { send } from "./send.ts";

/** Time limit without progress. */
const STUCK_MS_MAX = 120_000;

/** Starts a node that knows the address of another one, and nothing else. */
export async function join(
  node: ClusterNode,
  known: ClusterNode,
  args: readonly string[] = [],
): Promise<void> {
  node.args = ["--cluster-listen", textOf(node.peer), "--join", textOf(known.peer), ...args];
  await node.start();
}

/** Asks a node about the nodes and groups of its cluster, or changes them. */
export async function placement(
  { adminUrl }: ClusterNode,
  method = "GET",
  path: string = ADMIN_PATHS.placement,
): Promise<PlacementReport> {
  const answer = await send(adminUrl + path, method);
  assertStatus(answer, 200);
  return JSON.parse(answer.text);
}

/** Waits until all groups are where they should be. Returns how many each node has. */
export async function settled(cluster: Cluster): Promise<number[]> {
  const [node] = cluster.running;
  if (node === undefined) throw new Error("no node runs");
  const deadline = new ProgressDeadline(STUCK_MS_MAX);
  let last: unknown;
  let left = Infinity;
  while (!deadline.isOver(performance.now(), [-left])) {
    const report = await placement(node).catch((reason) => void (last = String(reason)));
    if (report?.moving === 0) return report.nodes.map(({ groups }) => groups);
    last = report ?? last;
    left = report?.moving ?? left;
    await pause(500);
  }
  throw new Error(`groups still move: ${JSON.stringify(last)}\n${await underWay(cluster)}`);
}

/** What the nodes say about groups that get new replicas. */
async function underWay(cluster: Cluster): Promise<string> {
  const lines: string[] = [];
  for (const node of cluster.running) {
    for (const group of (await metricsOf(node)).raft_groups) {
      const { id, learners, voters, caught_up, cold_objects_lacking, last_applied_index } = group;
      const isMoving = learners.length > 0 || !voters.includes(node.id) || cold_objects_lacking > 0;
      if (!isMoving) continue;
      const { leader_id, followers } = group;
      lines.push(JSON.stringify({
        at: node.url,
        ...{ id, leader_id, voters, learners, followers },
        ...{ caught_up, cold_objects_lacking, last_applied_index },
      }));
    }
  }
  return lines.join("\n");
}

/** The id of a node in its cluster. One that joins again after it was forgotten gets a new one. */
async function idOf({ url }: ClusterNode, by: ClusterNode): Promise<number> {
  const { nodes } = await placement(by);
  const found = nodes.find((node) => node.url === url);
  if (found === undefined) throw new Error(`no node is at ${url}`);
  return found.node_id;
}

/** Moves a node's groups away. Returns its id in the cluster. */
export async function empty(
  cluster: Cluster,
  node: ClusterNode,
  by: ClusterNode,
): Promise<number> {
  const id = await idOf(node, by);
  await placement(by, "DELETE", ADMIN_PATHS.node(id));
  await settled(cluster);
  return id;
}

/** Removes a stopped node that has no groups from the list of nodes. */
export async function forget(id: number, by: ClusterNode): Promise<void> {
  const isForgotten = async () => {
    const { nodes } = await placement(by);
    if (!nodes.some(({ node_id }) => node_id === id)) return true;
    // The others notice after some seconds that it is gone. A repeated request may find that it is forgotten.
    await placement(by, "DELETE", ADMIN_PATHS.node(id)).catch(() => {});
    return false;
  };
  await eventually(isForgotten, `node ${id} is forgotten`, STUCK_MS_MAX, 500);
}
