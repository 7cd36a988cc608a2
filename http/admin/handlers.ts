/**
 * Handles requests of operators, from this node or another one.
 *
 * @module
 */

import { listFolds } from "../../node/folds/overview.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import { setGroup } from "../../node/placement/operate.ts";
import { finishUpgrade } from "../../node/upgrade.ts";
import {
  type AdminError,
  type BusyStreamList,
  type ColdFlushed,
  type ErrorCode,
  ERRORS,
  type GroupMembers,
  type LeaderTransferred,
  type LifeForgotten,
  type LogPurged,
  type Maintenance,
  mergeBusy,
  type NodeList,
  type NodeSamples,
  type RaftSnapshotTaken,
  RETRY_AFTER,
  type UpgradeFinished,
} from "../../protocol/mod.ts";
import type { GroupOrder, OrderRefused, OrderResult } from "../../shard/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { type Clock, pause } from "../../io/mod.ts";
import { type HeaderMap, type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import type { HttpContext } from "../plane_context.ts";
import { respondHealth } from "../metrics/health.ts";
import { readiness } from "../metrics/readiness.ts";
import { metricsJson, metricsText } from "../metrics/mod.ts";
import { handleBackups, isBackupRoute } from "./backups.ts";
import { handlePlacement } from "./placement.ts";
import { handleSubscriptions, isSubscriptionRoute } from "./subscriptions.ts";
import { type AdminRoute, parseVoters } from "./routes.ts";

const COUNTING_MS = 1_100;

/** The part of a node that operators use. */
export type AdminNode =
  & Pick<
    ShardRuntime,
    "order" | "drain" | "streams" | "busy" | "forgetLife" | "groups" | "backups"
  >
  & Pick<ShardRuntime, "access" | "otherLife" | "peers" | "operate">
  & Pick<ShardRuntime, "placements" | "firstPlacement">;

/** This node, as the admin API uses it. */
export interface AdminTarget {
  readonly nodeId: number;
  readonly node: AdminNode;
  /** For routes that clients have, too. */
  readonly context: HttpContext;
}

/** A request without its path. */
export interface AdminRequest {
  readonly method: string;
  /** The query with its `?`. */
  readonly search: string;
}

/** Carries out a request for this node. */
export async function handleRoute(
  { nodeId, node, context }: AdminTarget,
  route: AdminRoute,
  { method, search }: AdminRequest,
): Promise<Reply> {
  if ("group" in route) {
    const order = orderOf(route, search);
    if (order === undefined) return respondError("invalid_voters");
    return await runOrder(node, route.group, order);
  }
  if (route.kind === "placement" || route.kind === "node") {
    return await handlePlacement(node, route, { method, search });
  }
  if (isBackupRoute(route)) {
    if (node.backups === undefined) throw new Error("invariant: the first shard has backups");
    return await handleBackups(node.backups, route, { method, search });
  }
  if (isSubscriptionRoute(route)) return await handleSubscriptions(node, context, route, search);
  switch (route.kind) {
    case "readyz":
      return readiness(await context.facts());
    case "metrics":
      return metricsText(await context.facts());
    case "ursula_metrics":
      return metricsJson(await context.facts());
    case "health":
      return respondHealth((await context.facts()).health);
    case "maintenance":
      return await maintain(node, nodeId, method === "POST");
    case "flush_cold":
      return await flush(node, route.key);
    case "life":
      return await forget(node, route.life);
    case "upgrade":
      return await upgrade(node);
    case "folds":
      return await folds(node);
    case "nodes":
      return nodes(node, nodeId);
    case "busy_streams":
      return respondJson(200, await busyStreams(node, context.clock));
    case "tokens":
      return respondJson(200, await context.tokenDays?.list() ?? { tokens: [] });
    case "samples":
      return respondJson(200, samples(context));
  }
  throw new Error(`invariant: this node can't answer ${route.kind}`);
}

function orderOf(
  route: Extract<AdminRoute, { group: number }>,
  search: string,
): GroupOrder | undefined {
  switch (route.kind) {
    case "snapshot":
    case "purge":
      return { order: route.kind };
    case "transfer":
    case "learner":
      return { order: route.kind, node: route.node };
    case "membership": {
      const voters = parseVoters(search);
      return voters && { order: "membership", voters };
    }
  }
}

async function runOrder(node: AdminNode, group: number, order: GroupOrder): Promise<Reply> {
  const result = await node.order(group, order);
  // The shard has stopped.
  if ("unavailable" in result) {
    const isUnknown = result.unavailable === "outcome_unknown";
    return renderRefusal({ refused: isUnknown ? "outcome_unknown" : "shutting_down" });
  }
  // Leaders follow the table, so it only gets voters that the group has accepted.
  if (order.order === "membership" && "voters" in result && node.placements !== undefined) {
    const isKept = await setGroup(
      node.placements,
      group,
      order.voters,
      result.learners.map(nodeOf),
    );
    if (!isKept) return renderRefusal({ refused: "outcome_unknown" });
  }
  return renderOrder(group, order, result);
}

async function maintain(node: AdminNode, nodeId: number, draining: boolean): Promise<Reply> {
  const leaderships = await node.drain(draining);
  return respondJson(200, { node_id: nodeId, draining, leaderships } satisfies Maintenance);
}

/** Requests are only counted while somebody asks, so the first response takes a second. */
async function busyStreams(node: AdminNode, clock: Clock): Promise<BusyStreamList> {
  const found = await node.busy();
  if (found !== undefined) return found;
  await pause(clock, COUNTING_MS);
  return await node.busy() ?? mergeBusy([]);
}

function samples({ samples }: HttpContext): NodeSamples {
  if (samples === undefined) throw new Error("invariant: the first shard has samples");
  return samples.report;
}

/** All nodes of the cluster, and which of them this one can ask. */
function nodes(node: AdminNode, nodeId: number): Reply {
  const others = node.peers.map(({ nodeId, connected, problem }) => ({
    node_id: nodeId,
    reachable: connected,
    problem: connected ? null : problem?.problem ?? null,
  }));
  const all = [...others, { node_id: nodeId, reachable: true, problem: null }]
    .sort((one, other) => one.node_id - other.node_id);
  return respondJson(200, { node_id: nodeId, nodes: all } satisfies NodeList);
}

async function forget(node: AdminNode, life: string): Promise<Reply> {
  const refused = await node.forgetLife(life);
  return refused === undefined
    ? respondJson(200, { life } satisfies LifeForgotten)
    : respondError(refused);
}

async function folds({ access }: AdminNode): Promise<Reply> {
  const list = await listFolds(access);
  return "unavailable" in list ? respondFailure(list) : respondJson(200, list);
}

async function upgrade(node: AdminNode): Promise<Reply> {
  const finished = await finishUpgrade(node);
  if ("unavailable" in finished) return respondFailure(finished);
  if ("refused" in finished) {
    return respondError(finished.refused, {}, { message: finished.message });
  }
  return respondJson(200, finished satisfies UpgradeFinished);
}

async function flush(node: AdminNode, key: string): Promise<Reply> {
  const group = await node.streams.findGroup(key);
  if (group === undefined) return respondError("stream_not_found");
  if (typeof group !== "number") return respondFailure(group);
  return await runOrder(node, group, { order: "flush", key });
}

/** Codes whose message names the nodes that caused the error. */
const ABOUT_NODES: readonly ErrorCode[] = [
  "invalid_node",
  "node_absent",
  "node_outdated",
  "not_caught_up",
];

const UNKNOWN = "the server does not know whether the change was applied; repeating it is safe";

function renderOrder(
  group: number,
  { order }: GroupOrder,
  result: OrderResult,
): Reply {
  if ("refused" in result) return renderRefusal(result);
  return respondJson(200, resultOf(group, order, result));
}

function resultOf(group: number, order: GroupOrder["order"], result: OrderResult) {
  if ("index" in result) {
    return { group, index: result.index } satisfies RaftSnapshotTaken;
  }
  if ("firstIndex" in result) {
    return { group, first_index: result.firstIndex } satisfies LogPurged;
  }
  if ("flushedBytes" in result) {
    return { group, flushed_bytes: result.flushedBytes } satisfies ColdFlushed;
  }
  if ("leader" in result && result.leader !== undefined) {
    return { group, leader_id: nodeOf(result.leader) } satisfies LeaderTransferred;
  }
  if ("voters" in result) {
    const { voters, learners } = result;
    return { group, voters: idsOf(voters), learners: idsOf(learners) } satisfies GroupMembers;
  }
  throw new Error(`invariant: no result of ${order}`);
}

function renderRefusal({ refused, leader, nodes }: OrderRefused): Reply {
  const { message, status } = ERRORS[refused];
  if (refused === "not_leader") {
    const leader_id = leader === undefined ? null : nodeOf(leader);
    return respondJson(
      status,
      { error: { code: refused, message, leader_id } } satisfies AdminError,
    );
  }
  // Orders are safe to repeat, even if they were applied.
  const headers: HeaderMap = status === 503 ? { [RETRY_AFTER]: "1" } : {};
  if (refused === "outcome_unknown") return respondError(refused, headers, { message: UNKNOWN });
  if (nodes === undefined || !ABOUT_NODES.includes(refused)) return respondError(refused, headers);
  const named = `${message} (node ${nodes.join(", ")})`;
  return respondError(refused, headers, { message: named });
}

function idsOf(members: readonly string[]): number[] {
  return members.map(nodeOf).sort((a, b) => a - b);
}
