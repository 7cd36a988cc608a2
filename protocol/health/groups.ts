/**
 * The groups of a cluster, and in which state their voters are, as its nodes report it.
 *
 * @module
 */

import type { GroupMetrics, StalledMetrics } from "../admin/api.ts";
import type { ClusterState, NodeState } from "./health.ts";

/** A voter counts as down if the leader hasn't heard from it for longer than this. */
const SILENT_MS_MAX = 3_000;

/**
 * State of a voter: it works, it runs but doesn't catch up, it doesn't respond, it runs but the
 * others can't reach it, or its node runs without its data.
 */
export type VoterState = "up" | "stalled" | "down" | "cut off" | "empty";

/** A group that the cluster has. */
export interface GroupState {
  readonly voters: readonly { readonly id: number; readonly state: VoterState }[];
  /** Voters and learners that don't catch up. */
  readonly stalled: readonly (StalledMetrics & { readonly id: number })[];
  /** Number of voters that it needs. */
  readonly quorum: number;
  readonly isLed: boolean;
}

/**
 * All groups that any node has reported, and those that are only on nodes that are down, so that nobody
 * can report them.
 */
export function groupsOf({ nodes }: ClusterState): GroupState[] {
  const reports = new Map<number, Report[]>();
  for (const { metrics } of nodes) {
    for (const group of metrics?.raft_groups ?? []) {
      // A new node doesn't know the voters until it is added to the group.
      if (group.voters.length === 0) continue;
      const known = reports.get(group.id) ?? [];
      reports.set(group.id, [...known, { node: metrics?.node_id ?? 0, group }]);
    }
  }
  const known = Array.from(reports.values(), (found) => groupOf(nodes, found));
  const total = Math.max(
    0,
    ...nodes.map(({ metrics }) =>
      (metrics?.groups_elsewhere ?? 0) + (metrics?.raft_groups.length ?? 0)
    ),
  );
  const silent = nodes.filter(({ metrics }) => metrics === undefined);
  const isSure = silent.length > 0 && silent.every(({ absence }) => absence === "down");
  const lost: GroupState = {
    voters: silent.map(({ id }) => ({ id, state: "down" })),
    stalled: [],
    quorum: 1,
    isLed: false,
  };
  return [...known, ...Array(isSure ? Math.max(0, total - known.length) : 0).fill(lost)];
}

/** A group as a node reports it. */
interface Report {
  readonly node: number;
  readonly group: GroupMetrics;
}

function groupOf(nodes: readonly NodeState[], reports: readonly Report[]): GroupState {
  const newest = (one: Report, other: Report) =>
    other.group.current_term - one.group.current_term ||
    other.group.last_log_index - one.group.last_log_index;
  const leader = reports.filter(({ group }) => group.leads).sort(newest)[0];
  const [known = reports[0]] = leader === undefined ? [...reports].sort(newest) : [leader];
  if (known === undefined) throw new Error("invariant: somebody has told about the group");
  const { id, voters: ids, voter_stores } = known.group;
  const stalled = (leader?.group.followers ?? []).flatMap(({ node_id, stalled }) =>
    stalled ? [{ id: node_id, ...stalled }] : []
  );
  const voters = ids.map((voter) => {
    const state = voterState(nodes, { id: voter, store: voter_stores[voter] }, id, leader);
    const isStalled = state === "up" && stalled.some(({ id }) => id === voter);
    return { id: voter, state: isStalled ? "stalled" : state };
  });
  const quorum = Math.floor(voters.length / 2) + 1;
  const isLed = count(voters, "up", "stalled") >= quorum &&
    reports.some(({ group }) => group.leader_id !== null);
  return { voters, stalled, quorum, isLed };
}

function voterState(
  nodes: readonly NodeState[],
  { id, store }: { readonly id: number; readonly store: string | undefined },
  group: number,
  leader: Report | undefined,
): VoterState {
  const node = nodes.find((node) => node.id === id);
  if (node?.absence === "forming") return "empty";
  const isCut = nodes.some(({ metrics }) =>
    metrics?.node_id === leader?.node && metrics?.peers?.nodes?.[id]?.connected === false
  );
  const isHeard = id === leader?.node || !isCut &&
      leader?.group.followers?.some((follower) =>
        follower.node_id === id && (follower.store_id ?? store) === store &&
        // JSON has no Infinity, so a member that was never heard from has null.
        (follower.silent_ms ?? Infinity) <= SILENT_MS_MAX
      );
  const groups = node?.metrics?.raft_groups ?? [];
  const own = (groups.find((one) => one.id === group) ?? groups[0])?.store_id;
  if (own !== undefined && own !== store) return "empty";
  if (isHeard) return "up";
  // It runs, but no longer has any group.
  if (node?.metrics?.raft_groups.length === 0) return "empty";
  if (own !== undefined) return leader === undefined ? "up" : "cut off";
  if (leader !== undefined) return "down";
  if (node?.absence === "no access" || node?.absence === "untrusted") return "up";
  const seen = nodes.flatMap(({ metrics }) => metrics?.peers?.nodes?.[id] ?? []);
  if (seen.length > 0) return seen.some(({ connected }) => connected) ? "up" : "down";
  // Nobody has asked this node. Followers only have a leader if a majority follows it.
  const isFollowed = nodes.some(({ metrics }) =>
    metrics?.raft_groups.some((one) => one.id === group && one.leader_id !== null)
  );
  return node === undefined && isFollowed ? "up" : "down";
}

/** Number of voters in these states. */
export function count(voters: GroupState["voters"], ...states: VoterState[]): number {
  return voters.filter(({ state }) => states.includes(state)).length;
}
