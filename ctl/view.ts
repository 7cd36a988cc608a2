import {
  type Absence,
  type FormationProblem,
  type GroupMetrics,
  lagsOf,
  type NodeMetrics,
} from "../protocol/mod.ts";
import type { Figure } from "./time.ts";

/** The state of a node at one time. */
export interface NodeView {
  readonly id: number;
  /** Undefined if the node did not respond or returned an error. */
  readonly metrics: NodeMetrics | undefined;
  /** Why there are no metrics. */
  readonly trouble: string | undefined;
  /** The category of `trouble`. */
  readonly absence: Absence | undefined;
  /** Why the node's cluster hasn't formed yet. Only set if `absence` is `forming`. */
  readonly formation?: FormationProblem;
  readonly whyNotReady: string | undefined;
  /** The node's replicas, by group id. */
  readonly groups: ReadonlyMap<number, GroupMetrics>;
}

/** The state of all nodes in the manifest. */
export interface ClusterView {
  /** When the last node responded, in ms of a monotonic clock. */
  readonly atMs: number;
  readonly nodes: readonly NodeView[];
  /** Whether the nodes come from `--url`, so that the user has no manifest to correct. */
  readonly byUrl?: boolean;
}

/**
 * The end of the error message "node N is …", for a command that needs a node which the user hasn't
 * listed in `--url`.
 */
export const NOT_IN_URLS =
  "not among the nodes of --url; name all nodes with --config nodes.json, or each with --url";

/** A group with its leader. */
export interface LedGroup {
  readonly node: NodeView;
  readonly group: GroupMetrics;
}

/** The state of a node. `metrics` is undefined if it did not respond. */
export function nodeView(
  id: number,
  metrics: NodeMetrics | undefined,
  trouble?: string,
  whyNotReady?: string,
  absence: Absence | undefined = metrics === undefined ? "down" : undefined,
): NodeView {
  const groups = new Map(metrics?.raft_groups.map((group) => [group.id, group]));
  return { id, metrics, trouble, absence, whyNotReady, groups };
}

const ABSENCES: Readonly<Record<Absence, string>> = {
  "down": "does not respond",
  "no access": "denies access",
  "untrusted": "can't be trusted",
  "forming": "waits for its cluster to form",
};

/** Why a node without metrics has none, such as `node 2 does not respond: connection refused`. */
export function whyAbsent({ id, absence = "down", trouble }: NodeView): string {
  return `node ${id} ${ABSENCES[absence]}: ${trouble}`;
}

/** The node with this id. */
export function nodeOf(view: ClusterView, id: number): NodeView | undefined {
  return view.nodes.find((node) => node.id === id);
}

/** Numbers of all groups that a node has, in order. */
export function groupIds(view: ClusterView): number[] {
  const ids = new Set(view.nodes.flatMap(({ groups }) => Array.from(groups.keys())));
  return Array.from(ids).sort((one, other) => one - other);
}

/** Returns the nodes that the manifest lacks, although they are running or belong to a group. */
export function unlistedNodes(view: ClusterView): number[] {
  const running = view.nodes.flatMap(({ metrics }) => Object.entries(metrics?.peers.nodes ?? {}))
    .filter(([, { connected, cause }]) => connected || cause)
    .map(([id]) => Number(id));
  const members = groupIds(view).flatMap((id) => {
    const { voters = [], learners = [] } = leaderOf(view, id)?.group ?? {};
    return [...voters, ...learners];
  });
  return [...new Set([...running, ...members])].filter((id) => nodeOf(view, id) === undefined)
    .sort((one, other) => one - other);
}

/** Whether the cluster uses placement, so that each group is only on some of the nodes. */
export function isPlaced({ metrics }: NodeView): boolean {
  return typeof metrics?.groups_elsewhere === "number";
}

/** The leader of a group. If several nodes claim it, the highest term wins. */
export function leaderOf(view: ClusterView, id: number): LedGroup | undefined {
  let led: LedGroup | undefined;
  for (const node of view.nodes) {
    const group = node.groups.get(id);
    if (group?.leads !== true) continue;
    if (led === undefined || group.current_term > led.group.current_term) led = { node, group };
  }
  return led;
}

/**
 * Returns the leader's id. If the leader is unlisted or didn't respond, the id comes from the
 * reports of the other nodes.
 */
function leaderIdOf(view: ClusterView, id: number): number | undefined {
  const led = leaderOf(view, id);
  if (led !== undefined) return led.node.id;
  let [known, term]: [number | undefined, number] = [undefined, -1];
  for (const { groups } of view.nodes) {
    const group = groups.get(id);
    if (group === undefined || group.leader_id === null || group.current_term <= term) continue;
    // This replica names another node as the leader. If that node has responded itself, and doesn't
    // claim to lead the group, the replica's report is stale.
    if (nodeOf(view, group.leader_id)?.metrics !== undefined) continue;
    [known, term] = [group.leader_id, group.current_term];
  }
  return known;
}

/** Groups of which no node knows a leader. */
export function leaderless(view: ClusterView): number[] {
  return groupIds(view).filter((id) => leaderIdOf(view, id) === undefined);
}

/**
 * Returns the groups that may soon have a leader again: no leader is known, or the known one is in
 * the manifest but doesn't report that it leads.
 */
export function groupsAwaitingLeader(view: ClusterView): number[] {
  return groupIds(view).filter((id) => {
    if (leaderOf(view, id) !== undefined) return false;
    const leader = leaderIdOf(view, id);
    return leader === undefined || nodeOf(view, leader) !== undefined;
  });
}

/** Why a group can't be managed: no node that responds leads it. */
export function whyNoLeader(view: ClusterView, id: number): string {
  const leader = leaderIdOf(view, id);
  if (leader === undefined) return `group ${id} has no leader`;
  const node = nodeOf(view, leader);
  if (node !== undefined) return whyAbsent(node);
  const missing = view.byUrl ? NOT_IN_URLS : "not in the manifest; list all nodes";
  return `node ${leader}, which leads group ${id}, is ${missing}`;
}

/** How many groups the node leads. */
export function leaderships({ groups }: NodeView): number {
  let count = 0;
  for (const { leads } of groups.values()) if (leads) count++;
  return count;
}

/** Returns, by node id, how many log entries the node lacks in the group where it lags most. */
export function lags({ nodes }: ClusterView): ReadonlyMap<number, number> {
  return lagsOf(nodes.flatMap(({ metrics }) => metrics ?? []));
}

/**
 * A replica that lags by at most this many entries counts as caught up. The entries that it applies
 * then come from ordinary writes, and don't count as progress.
 */
const BEHIND_MIN = 100;

/**
 * Returns measures of progress. At least one grows while nodes start, catch up or receive groups,
 * and none grows merely because clients write.
 *
 * @param ids the nodes to measure; by default all, including those that only leaders report
 */
export function progressOf(view: ClusterView, ids?: readonly number[]): Figure[] {
  const figures: Figure[] = [];
  const add = (id: number, name: string, value = 0) => {
    if (ids?.includes(id) !== false) figures.push([`${id} ${name}`, value]);
  };
  for (const { id, metrics, absence, whyNotReady, groups } of view.nodes) {
    if (metrics === undefined) add(id, absence ?? "down");
    else add(id, whyNotReady === undefined ? "ready" : "up");
    for (const [number, group] of groups) {
      const { votes, caught_up, lag, leader_id, followers = [] } = group;
      add(id, `${number} ${votes} ${caught_up} ${leader_id !== null}`);
      add(id, `${number} objects`, -group.cold_objects_lacking);
      if (!caught_up || lag > BEHIND_MIN) add(id, `${number} applied`, group.last_applied_index);
      for (const { node_id, match_index, snapshot_steps } of followers) {
        const isBehind = group.committed_index - match_index > BEHIND_MIN;
        if (isBehind) add(node_id, `${number} matched`, match_index);
        if (snapshot_steps) add(node_id, `${number} copied from ${id}`, snapshot_steps);
      }
    }
  }
  return figures;
}
