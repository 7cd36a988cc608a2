/**
 * The groups of a cluster, and in which state their voters are, as its nodes report it.
 *
 * @module
 */

import type { GroupMetrics, StalledMetrics } from "../admin/api.ts";
import type { ClusterState, NodeState } from "./health.ts";

/** A voter counts as down if the leader hasn't heard from it for longer than this. */
const SILENT_MS_MAX = 3_000;
/** A learner that lags by at most this many log entries counts as caught up. */
const LAG_MAX = 256;

/**
 * State of a voter: it works, it runs but doesn't catch up, it doesn't respond, it runs but the
 * others can't reach it, or its node runs without its data.
 */
export type VoterState = "up" | "stalled" | "down" | "cut off" | "empty";

/** A group that the cluster has. */
export interface GroupHealth {
  readonly voters: readonly { readonly id: number; readonly state: VoterState }[];
  /** Members without a vote. `hasCopy` is true if a learner has all but the newest entries. */
  readonly learners: readonly {
    readonly id: number;
    readonly state: VoterState;
    readonly hasCopy: boolean;
  }[];
  /** The intended numbers of voters and complete replicas. */
  readonly intended: { readonly voters: number; readonly copies: number };
  /**
   * Whether the placement table, which assigns groups to nodes, gives this group fewer replicas
   * than `intended`.
   */
  readonly isPlanTooSmall?: boolean;
  /** Voters and learners that don't catch up. */
  readonly stalled: readonly (StalledMetrics & { readonly id: number })[];
  /** How many voters make a majority. */
  readonly quorum: number;
  readonly isLed: boolean;
}

/**
 * Returns all groups that any node has reported, plus placeholders for the groups whose replicas
 * are all on nodes that are down.
 */
export function groupsOf({ nodes }: ClusterState): GroupHealth[] {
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
  const lost: GroupHealth = {
    voters: silent.map(({ id }) => ({ id, state: "down" })),
    learners: [],
    intended: { voters: silent.length, copies: silent.length },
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

function groupOf(nodes: readonly NodeState[], reports: readonly Report[]): GroupHealth {
  const newest = (one: Report, other: Report) =>
    other.group.current_term - one.group.current_term ||
    other.group.last_log_index - one.group.last_log_index;
  const leader = reports.filter(({ group }) => group.leads).sort(newest)[0];
  const [known = reports[0]] = leader === undefined ? [...reports].sort(newest) : [leader];
  if (known === undefined) throw new Error("invariant: somebody has told about the group");
  const { id, voters: ids, voter_stores, outgoing_voter_stores = {} } = known.group;
  const stalled = (leader?.group.followers ?? []).flatMap(({ node_id, stalled }) =>
    stalled ? [{ id: node_id, ...stalled }] : []
  );
  const stateOf = (voter: number, storeId: string | undefined): GroupHealth["voters"][number] => {
    const state = voterState(nodes, { id: voter, storeId }, id, leader);
    const isStalled = state === "up" && stalled.some(({ id }) => id === voter);
    return { id: voter, state: isStalled ? "stalled" : state };
  };
  const voters = weakerVoterSet(
    ids.map((voter) => stateOf(voter, voter_stores[voter])),
    Object.entries(outgoing_voter_stores).map(([voter, storeId]) =>
      stateOf(Number(voter), storeId)
    ),
  );
  const learners = known.group.learners.map((learner) => {
    const follower = leader?.group.followers?.find(({ node_id, store_id }) =>
      node_id === learner && store_id !== voter_stores[learner]
    );
    const state = voterState(nodes, { id: learner, storeId: follower?.store_id }, id, leader);
    const own = reports.find(({ node }) => node === learner)?.group;
    const lag = follower ? known.group.committed_index - follower.match_index : own?.lag ?? 0;
    const hasCopy = follower?.match_index !== 0 && lag <= LAG_MAX && !own?.cold_objects_lacking;
    return { id: learner, state, hasCopy };
  });
  const intended = { voters: known.group.intended_voters, copies: known.group.intended_copies };
  const quorum = Math.floor(voters.length / 2) + 1;
  // A learner keeps naming its last leader until it hears of a new one. So only believe a learner
  // if we have no report from that leader itself.
  const namesLeader = ({ group: { votes, leader_id } }: Report) =>
    leader_id !== null && (votes || !reports.some(({ node }) => node === leader_id));
  const isLed = count(voters, "up", "stalled") >= quorum && reports.some(namesLeader);
  const isPlanTooSmall = known.group.plan_too_small === true;
  return { voters, learners, intended, isPlanTooSmall, stalled, quorum, isLed };
}

/**
 * Returns the voters that decide a group's health. During a membership change, the group also needs
 * a majority of the `outgoing` voters, so they are returned if they have less margin.
 */
function weakerVoterSet(
  voters: GroupHealth["voters"],
  outgoing: GroupHealth["voters"],
): GroupHealth["voters"] {
  const margin = (some: GroupHealth["voters"]) => count(some, "up") - Math.floor(some.length / 2);
  const isWorse = count(outgoing, "up") < outgoing.length && margin(outgoing) < margin(voters);
  return isWorse ? outgoing : voters;
}

/**
 * Works out the state of a group's member, such as up, down or empty (without its data). The
 * member's `storeId` is the store id that the group has recorded for it. That is undefined for a
 * learner whose leader hasn't reported it.
 */
function voterState(
  nodes: readonly NodeState[],
  { id, storeId }: { readonly id: number; readonly storeId: string | undefined },
  group: number,
  leader: Report | undefined,
): VoterState {
  const node = nodes.find((node) => node.id === id);
  const link = nodes.find(({ id }) => id === leader?.node)?.metrics?.peers.nodes[id];
  const isCut = link?.connected === false;
  const isHeard = id === leader?.node || !isCut &&
      leader?.group.followers?.some((follower) =>
        follower.node_id === id && follower.store_id === storeId &&
        // For a member that was never heard from, `silent_ms` is Infinity, which JSON turns into
        // null.
        (follower.silent_ms ?? Infinity) <= SILENT_MS_MAX
      );
  const groups = node?.metrics?.raft_groups ?? [];
  const own = (groups.find((one) => one.id === group) ?? groups[0])?.store_id;
  const seen = nodes.flatMap(({ metrics }) => metrics?.peers.nodes[id] ?? []);
  const present = own ?? (link ?? seen.find(({ connected }) => connected))?.store_id ?? undefined;
  // A joining node can become a member while its admin API still reports "forming". So such a node
  // only counts as empty if it isn't known to have the member's store id.
  if (node?.absence === "forming" && (present === undefined || present !== storeId)) return "empty";
  if (present !== undefined && storeId !== undefined && present !== storeId) return "empty";
  // Detect a node that has no groups, and so no known store id, such as a new learner.
  const hasNone = present === undefined && node?.metrics?.raft_groups.length === 0 &&
    node.metrics.stopping !== true;
  // A voter without groups is empty even if its leader claims to have heard from it, because a new
  // leader treats all members as just heard from.
  if (hasNone && (!isHeard || leader?.group.voters.includes(id))) return "empty";
  if (isHeard) return "up";
  if (node?.metrics !== undefined) return leader === undefined ? "up" : "cut off";
  if (leader !== undefined) return "down";
  if (node?.absence === "no access" || node?.absence === "untrusted") return "up";
  if (seen.length > 0) return seen.some(({ connected }) => connected) ? "up" : "down";
  // This node wasn't queried. Assume it is up if the group has a leader, which needs a majority.
  const isFollowed = nodes.some(({ metrics }) =>
    metrics?.raft_groups.some((one) => one.id === group && one.leader_id !== null)
  );
  return node === undefined && isFollowed ? "up" : "down";
}

/** Number of voters in these states. */
export function count(voters: GroupHealth["voters"], ...states: VoterState[]): number {
  return voters.filter(({ state }) => states.includes(state)).length;
}
