/**
 * What operators see and change of the table of nodes and groups.
 *
 * @module
 */

import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import {
  duration,
  type PlacedNodeReport,
  type PlacementMove,
  type PlacementReport,
} from "../../protocol/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { askAll } from "../routing/cluster.ts";
import type { Placements } from "./placements.ts";
import { resizeGroups } from "./sizes.ts";
import { hasReplicas, lastIdOf, type PlacedNode, type PlacementTable } from "./table.ts";

/** Why the placement table wasn't changed, as an error code. */
export interface PlacementFailed {
  readonly refused: "invalid_node" | "too_few_nodes";
}

/** The result of a change. */
export type PlacementChanged = PlacementFailed | Unavailable | undefined;

/** Time after which a blocked move is reported. Shorter delays are normal, as in a restart. */
const STUCK_MS = 20_000;

type Members = ResultOf<"members">;

/** Where the groups are, and where they should be. */
export async function describePlacement(
  access: Pick<GroupAccess, "groupCount" | "ask">,
  placements: Pick<Placements, "read">,
): Promise<PlacementReport | Unavailable> {
  const table = await placements.read();
  if (isUnavailable(table)) return table;
  const groups = await askAll(access, "members", {});
  if (isUnavailable(groups)) return groups;
  const { replicas, replaceAfterMs, nodes } = table ??
    { replicas: null, replaceAfterMs: null, nodes: [] };
  const zoneOf = new Map(nodes.map(({ id, zone }) => [id, zone]));
  const zones = new Set(nodes.filter(hasReplicas).map(({ zone }) => zone)).size;
  const isShort = ({ voters }: Members) => replicas !== null && voters.length < replicas;
  const zonesOf = ({ voters }: Members) =>
    new Set(voters.map((member) => zoneOf.get(nodeOf(member)))).size;
  const moves = table === undefined ? [] : movesOf(table, groups);
  return {
    replicas,
    replace_after_ms: replaceAfterMs,
    nodes: nodes.map((node) => reportOf(node, table?.groups ?? [], groups)),
    moving: moves.reduce((sum, { groups }) => sum + groups, 0),
    moves,
    groups_short: groups.filter(isShort).length,
    groups_in_one_zone:
      groups.filter((members) => zonesOf(members) < Math.min(members.voters.length, zones)).length,
    nodes_max: access.groupCount * (replicas ?? 1),
  };
}

function isThere({ voters, learners }: Members, wanted: readonly number[]): boolean {
  // In a two-node group, the second node is only a learner. Count it as a member anyway.
  const isPair = wanted.length === 2 && voters.length === 1 && learners.length === 1;
  const members = isPair ? [...voters, ...learners] : voters;
  return members.length === wanted.length &&
    members.every((member) => wanted.includes(nodeOf(member)));
}

/** Counts the groups that aren't on their planned nodes yet, by reason. */
export function movesOf(table: PlacementTable, groups: readonly Members[]): PlacementMove[] {
  const counts = new Map<string, number>();
  for (const [group, members] of groups.entries()) {
    const wanted = table.groups[group] ?? [];
    if (isThere(members, wanted)) continue;
    const reason = reasonOf(members, wanted, table, groups);
    counts.set(reason, (counts.get(reason) ?? 0) + 1);
  }
  return Array.from(counts, ([reason, groups]) => ({ reason, groups }))
    .sort((one, other) => other.groups - one.groups);
}

function reasonOf(
  { voters, learners, obstacle }: Members,
  wanted: readonly number[],
  { nodes, groups: planned }: PlacementTable,
  groups: readonly Members[],
): string {
  const has = (members: readonly string[], id: number) =>
    members.some((member) => nodeOf(member) === id);
  const coming = wanted.filter((id) => !has(voters, id));
  const absent = wanted.find((id) =>
    nodes.some((node) => node.id === id && node.absentSinceMs !== undefined)
  );
  if (absent !== undefined) return `waiting for node ${absent}`;
  if (obstacle !== undefined && obstacle.ms >= STUCK_MS) {
    // Groups with the same reason are listed together.
    const ms = Math.max(
      ...groups.map((other) => other.obstacle?.reason === obstacle.reason ? other.obstacle.ms : 0),
    );
    return `no progress for ${duration(ms)}, because ${obstacle.reason}`;
  }
  const [first] = coming;
  if (first === undefined) return "leaving other nodes";
  if (!coming.every((id) => has(learners, id))) return "waiting until others have moved";
  const its = groups.filter((_, group) => planned[group]?.includes(first));
  const done = its.filter(({ voters }) => has(voters, first)).length;
  return `copying to node ${first}, ${Math.floor(100 * done / its.length)} %`;
}

function reportOf(
  node: PlacedNode,
  wanted: PlacementTable["groups"],
  groups: readonly Members[],
): PlacedNodeReport {
  const { id, url, zone, role, state, absentSinceMs } = node;
  const has =
    groups.filter(({ voters, learners }) =>
      [...voters, ...learners].some((member) => nodeOf(member) === id)
    ).length;
  const isAbsent = state === "active" && absentSinceMs !== undefined;
  const isRemovable = state === "leaving" && has === 0;
  return {
    node_id: id,
    url,
    zone,
    role,
    state: isAbsent ? "absent" : isRemovable ? "removable" : state,
    groups: has,
    groups_planned: wanted.filter((nodes) => nodes.includes(id)).length,
    leads: groups.filter(({ leader }) => nodeOf(leader) === id).length,
  };
}

/** Dependencies of the operator commands that change the placement table and resize groups. */
export interface Placing {
  readonly placements: Pick<Placements, "change">;
  readonly access: Pick<GroupAccess, "groupCount" | "ask" | "submit">;
}

/**
 * Moves a node's groups to other nodes, so that it can be removed, or keeps it after all. A node that is
 * leaving or lost is forgotten once it is gone and no group has it.
 */
export async function setLeaving(
  placing: Placing,
  nodeId: number,
  isLeaving: boolean,
): Promise<PlacementChanged> {
  return await decided(placing, (table, groups) => {
    const node = table.nodes.find(({ id }) => id === nodeId);
    if (node === undefined) return { refused: "invalid_node" };
    const others = table.nodes.filter((other) => other !== node);
    const isAmong = (role: "voters" | "learners", id = nodeId) =>
      groups.some((members) => members[role].some((member) => nodeOf(member) === id));
    const isAbsent = node.absentSinceMs !== undefined;
    const isGone = node.state === "lost" || (node.state === "leaving" && isAbsent);
    if (isLeaving && isGone && !isAmong("voters") && !isAmong("learners")) {
      const former = table.former?.filter(({ id }) => id !== nodeId);
      return { ...table, nodes: others, former, lastId: lastIdOf(table) };
    }
    const left = others.filter(hasReplicas).length;
    // A node may leave even if fewer than `replicas` nodes remain: if only one remains, if the node
    // is absent anyway, or if two remain and the node isn't a voter.
    const isUseless = isAbsent || (left === 2 && !isAmong("voters"));
    // The last two exceptions don't apply while another, healthy voter is leaving, because no node
    // would be left to take over from that voter.
    const isAwaited = others.some(({ id, state, absentSinceMs }) =>
      state === "leaving" && absentSinceMs === undefined && isAmong("voters", id)
    );
    const isSpare = left === 1 || (left > 1 && isUseless && !isAwaited);
    const isNeeded = isLeaving && hasReplicas(node) && left < table.replicas && !isSpare;
    if (isNeeded) return { refused: "too_few_nodes" };
    const state = isLeaving ? "leaving" : "active";
    return {
      ...table,
      nodes: table.nodes.map((other) => other === node ? { ...node, state } : other),
    };
  });
}

/**
 * Sets how many nodes have a replica of each group.
 *
 * @param first the placement table to start from if the cluster has none yet
 */
export async function setReplicas(
  placing: Placing,
  replicas: number,
  first: PlacementTable | undefined,
): Promise<PlacementChanged> {
  return await decided(
    placing,
    (table) =>
      table.nodes.filter(hasReplicas).length < replicas
        ? { refused: "too_few_nodes" }
        : { ...table, replicas },
    first,
  );
}

/**
 * Keeps a group on the voters that an operator gave it, until the nodes of the cluster change. Does
 * nothing if there is no table.
 *
 * @param learners nodes that only have a copy
 * @returns false if the table may still name other nodes, so that the group would move back
 */
export async function setGroup(
  placements: Pick<Placements, "table" | "change">,
  group: number,
  voters: readonly number[],
  learners: readonly number[],
): Promise<boolean> {
  // Always try the change, because this node may not know yet that there is a table.
  const changed = await placements.change((table) => {
    if (table === undefined) return undefined;
    // Keep the learner of a two-node group: an operator who lists voters doesn't mean to drop it.
    const isPair = voters.length === 1 && table.replicas > 2;
    const second = learners.filter((id) => isPair && table.groups[group]?.includes(id)).slice(0, 1);
    const nodes = [...voters, ...second];
    // If the group has more voters than `replicas`, record its size. Otherwise, the plan would have
    // fewer voters, and the group's leader would reject it.
    const { [group]: _, ...others } = table.larger ?? {};
    const larger = voters.length > table.replicas ? { ...others, [group]: voters.length } : others;
    return { ...table, larger, groups: table.groups.map((now, at) => at === group ? nodes : now) };
  }, (table) => table);
  // If the cluster has no placement table, succeed even if group 0, which would store the
  // table, has no leader.
  return changed === undefined || "groups" in changed || placements.table === undefined;
}

/** Changes the table, unless `decide` refuses that, and then gives the groups their new size. */
async function decided(
  { placements, access }: Placing,
  decide: (table: PlacementTable, groups: readonly Members[]) => PlacementTable | PlacementFailed,
  first?: PlacementTable,
): Promise<PlacementChanged> {
  const groups = await askAll(access, "members", {});
  if (isUnavailable(groups)) return groups;
  let failure: PlacementFailed | undefined;
  const changed = await placements.change((present) => {
    const table = present ?? first;
    const next = table === undefined ? { refused: "invalid_node" } as const : decide(table, groups);
    failure = "refused" in next ? next : undefined;
    return "refused" in next ? undefined : { ...next, larger: undefined };
  });
  if (failure !== undefined) return failure;
  if (changed === undefined || isUnavailable(changed)) return changed;
  return await resizeGroups(access, changed, groups);
}
