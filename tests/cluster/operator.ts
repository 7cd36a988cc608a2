/**
 * Sends commands to the admin API of nodes.
 *
 * @module
 */

import assert from "node:assert/strict";
import {
  ADMIN_PATHS,
  type AdminError,
  type GroupMetrics,
  type NodeMetrics,
} from "../../protocol/admin/api.ts";
import type { Maintenance } from "../../protocol/admin/schemas/nodes.ts";
import type { GroupMembers } from "../../protocol/admin/schemas/raft.ts";
import { eventually } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";

/** A response of the admin API. */
export interface Ordered<T> {
  readonly status: number;
  readonly body: T & AdminError;
}

const ORDER_MS_MAX = 40_000;
const RETRY_MS = 50;

/** Sends a POST, or another method, to a path of a node's admin API. */
export async function order<T>(
  node: Pick<ClusterNode, "adminUrl">,
  path: string,
  method = "POST",
): Promise<Ordered<T>> {
  const response = await fetch(node.adminUrl + path, {
    method,
    signal: AbortSignal.timeout(ORDER_MS_MAX),
  });
  return { status: response.status, body: await response.json() };
}

/** Returns the metrics of a node. */
export async function metricsOf(node: Pick<ClusterNode, "adminUrl">): Promise<NodeMetrics> {
  return (await order<NodeMetrics>(node, ADMIN_PATHS.metrics, "GET")).body;
}

/** Returns the state of a group on a node. */
export async function groupOn(node: ClusterNode, group: number): Promise<GroupMetrics> {
  const found = (await metricsOf(node)).raft_groups.find(({ id }) => id === group);
  assert.ok(found, `node ${node.id} has group ${group}`);
  return found;
}

/** Sends a command to the leader of a group. Tries again after a change of leaders or a 503. */
export function orderLeader<T>(
  cluster: Cluster,
  path: string,
  start = 1,
): Promise<Ordered<T>> {
  let id = start, last = "";
  const ask = async () => {
    const answer = await order<T>(cluster.node(id), path);
    const { status, body: { error } } = answer;
    if (status !== 503 && error?.code !== "not_leader") return answer;
    last = JSON.stringify(answer);
    // A node that has missed the last election may not hear of the leader.
    id = error?.leader_id ?? id % cluster.nodes.length + 1;
  };
  return eventually(ask, () => `a leader takes ${path}: ${last}`, ORDER_MS_MAX, RETRY_MS);
}

/** Sets the voters of all groups. */
export async function setVoters(
  cluster: Cluster,
  groups: number,
  voters: readonly number[],
): Promise<void> {
  for (let group = 0; group < groups; group++) {
    const path = ADMIN_PATHS.membership(group, voters);
    const { status, body } = await orderLeader<GroupMembers>(cluster, path, voters[0]);
    assert.deepEqual([status, body], [200, { group, voters, learners: [] }]);
  }
}

/** Drains a node and waits until it leads no group. */
export async function drain(node: ClusterNode): Promise<void> {
  await eventually(
    async () => {
      const { status, body } = await order<Maintenance>(node, ADMIN_PATHS.maintenance);
      assert.deepEqual([status, body.node_id, body.draining], [200, node.id, true]);
      return body.leaderships === 0;
    },
    `node ${node.id} leads nothing`,
    60_000,
  );
}
