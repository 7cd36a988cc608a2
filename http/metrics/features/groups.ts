import type { GroupFacts, ShardFacts } from "../../../shard/mod.ts";
import { nodeOf, storeIdOf } from "../../../storage/member.ts";
import type { NodeFacts } from "../context.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";
import { isPlaced } from "../readiness.ts";

/** Metrics of the Raft groups that the node has. */
export const GROUP_METRICS: Section = {
  title: "Groups",
  metrics: [
    // The label `group` multiplies the number of samples, so only metrics for alerts about single
    // groups have it.
    gauge(
      "ursula_group_leader_id",
      "raft_groups[].leader_id",
      "ID of the node that leads the group, or 0 if this node knows no leader.",
      "group",
    ),
    gauge(
      "ursula_group_hot_bytes",
      "raft_groups[].hot_bytes",
      "Bytes of the group's streams that are not in cold storage yet.",
      "group",
    ),
    gauge("ursula_groups", "groups.count", "Groups that this node has a replica of."),
    gauge("ursula_groups_led", "groups.led", "Groups that this node leads."),
    gauge(
      "ursula_groups_without_leader",
      "groups.without_leader",
      "Groups without a leader, as far as this node knows.",
    ),
    gauge(
      "ursula_groups_without_room",
      "groups.without_room",
      "Groups that can't take writes on this node, because its disk or memory is full.",
    ),
    gauge(
      "ursula_groups_without_vote",
      "groups.without_vote",
      "Groups that this node has no vote in.",
    ),
    gauge(
      "ursula_groups_short_of_replicas",
      "groups.short_of_replicas",
      "Groups that this node leads while a voter is down, or they have too few voters or replicas.",
    ),
    gauge(
      "ursula_raft_stalled_entries",
      "groups.stalled_entries.*",
      "Replication lag: log entries that another node lacks in groups that this node leads; 0 if " +
        "it catches up.",
      "node_id",
    ),
    gauge(
      "ursula_group_halted",
      "groups.halted.*.*",
      "1 for a group whose replica here has stopped, because acknowledged data was lost.",
      "reason",
      "group",
    ),
    gauge(
      "ursula_groups_not_caught_up",
      "groups.not_caught_up",
      "Groups that this node has not caught up with since it started.",
    ),
    gauge(
      "ursula_raft_unapplied_entries",
      "groups.unapplied_entries",
      "Committed log entries that this node has not applied yet.",
    ),
    counter(
      "ursula_raft_committed_entries_total",
      "groups.committed_entries",
      "Committed log entries since the cluster was created.",
    ),
    counter(
      "ursula_raft_terms_total",
      "groups.terms",
      "Raft terms of the groups when the node started, and one more for each leader election " +
        "since.",
    ),
    gauge(
      "ursula_hot_bytes",
      "groups.hot_bytes",
      "Bytes of streams that are not in cold storage yet.",
    ),
    gauge("ursula_streams", "groups.streams", "Streams on this node."),
    gauge(
      "ursula_parked_streams",
      "groups.parked_streams",
      "Parked streams on this node, which take almost no memory.",
    ),
    gauge(
      "ursula_parked_bytes",
      "groups.parked_bytes",
      "Size of the tables with parked streams. Each is stored twice on disk.",
    ),
    gauge(
      "ursula_groups_damaged",
      "groups.damaged",
      "Groups with parked streams that this node can't read.",
    ),
    gauge(
      "ursula_bucket_bytes",
      "buckets.*",
      "Size of the 100 largest buckets in the groups that this node leads. Add up all nodes.",
      "bucket",
    ),
    gauge(
      "ursula_objects_lacking",
      "groups.objects_lacking",
      "Objects that this node must still copy from others to its own store.",
    ),
  ],
};

/** A voter that has been silent toward its leader for longer than this counts as down. */
const SILENT_MS_MAX = 10_000;

/**
 * The fields of the JSON report that are about groups and the buckets in them.
 *
 * @param isShown whether the caller may see a bucket
 */
export function groupsReport(facts: NodeFacts, isShown: (bucket: string) => boolean): JsonObject {
  const { shards, groups } = facts;
  return {
    groups: { ...groupTotals(groups, isPlaced(facts)), terms: sum(shards, ({ terms }) => terms) },
    raft_groups: groups.map(group),
    groups_elsewhere: isPlaced(facts)
      ? sum(shards, ({ groupsElsewhere }) => groupsElsewhere ?? 0)
      : null,
    takes_groups: facts.takesGroups ?? true,
    buckets: buckets(shards, isShown),
  };
}

/** @param isPlaced whether groups move between nodes, so that non-voting replicas are normal */
function groupTotals(groups: readonly GroupFacts[], isPlaced: boolean): JsonObject {
  const isShort = ({ leads, voters, learners, followers, intended }: GroupFacts) => {
    const isUp = (id: string) =>
      !followers.some(({ member, silentMs }) => member === id && silentMs > SILENT_MS_MAX);
    const working = voters.filter(isUp).length;
    return leads && (working < Math.max(voters.length, intended.voters) ||
      working + learners.filter(isUp).length < intended.copies);
  };
  return {
    count: groups.length,
    led: groups.filter(({ leads }) => leads).length,
    without_leader: groups.filter(({ leader }) => leader === undefined).length,
    without_room: groups.filter(({ hasRoom }) => !hasRoom).length,
    without_vote: isPlaced ? 0 : groups.filter(({ votes }) => !votes).length,
    short_of_replicas: sum(groups, (group) => Number(isShort(group))),
    stalled_entries: stalledEntries(groups),
    halted: {
      lost_elsewhere: halted(groups, "lost_elsewhere"),
      lost_here: halted(groups, "lost_here"),
    },
    not_caught_up: sum(groups, ({ caughtUp }) => Number(!caughtUp)),
    unapplied_entries: sum(groups, ({ commitIndex, appliedIndex }) => commitIndex - appliedIndex),
    committed_entries: sum(groups, ({ commitIndex }) => commitIndex),
    proposals_refused: sum(groups, ({ overloads }) => overloads),
    objects_lacking: sum(groups, ({ coldLacking }) => coldLacking),
    hot_bytes: sum(groups, ({ hotBytes }) => hotBytes),
    cold_bytes: sum(groups, ({ coldBytes }) => coldBytes),
    streams: sum(groups, ({ streams }) => streams),
    parked_streams: sum(groups, ({ parked }) => parked?.streams ?? 0),
    damaged: groups.filter(({ parked }) => parked?.damage).length,
    parked_bytes: sum(groups, ({ parked }) => parked?.bytes ?? 0),
  };
}

/** Returns the size of each bucket, counting only the groups that this node leads. */
function buckets(shards: readonly ShardFacts[], isShown: (bucket: string) => boolean): JsonObject {
  const sizes = new Map<string, number>();
  for (const [id, bytes] of shards.flatMap(({ buckets = {} }) => Object.entries(buckets))) {
    if (isShown(id)) sizes.set(id, (sizes.get(id) ?? 0) + bytes);
  }
  return Object.fromEntries(sizes);
}

/**
 * Returns, for each node, how many log entries its stalled replicas are behind. Only counts
 * the groups that this node leads.
 */
function stalledEntries(groups: readonly GroupFacts[]): JsonObject {
  const entries: Record<number, number> = {};
  for (const { member, stalled } of groups.flatMap(({ followers }) => followers)) {
    const node = nodeOf(member);
    entries[node] = (entries[node] ?? 0) + (stalled?.entries ?? 0);
  }
  return entries;
}

/** Returns the ids of the groups whose local replica has halted for `reason`, as object keys. */
function halted(groups: readonly GroupFacts[], reason: GroupFacts["halted"]): JsonObject {
  return Object.fromEntries(
    groups.filter(({ halted }) => halted === reason).map(({ id }) => [id, true]),
  );
}

function storesOf(members: readonly string[]): JsonObject {
  return Object.fromEntries(members.map((member) => [nodeOf(member), storeIdOf(member)]));
}

function group(facts: GroupFacts): JsonObject {
  const followers = facts.followers.map(({ member, match, silentMs, stalled, snapshotSteps }) => ({
    node_id: nodeOf(member),
    store_id: storeIdOf(member),
    match_index: match,
    silent_ms: Math.round(silentMs),
    snapshot_steps: snapshotSteps ?? null,
    stalled: stalled === undefined
      ? null
      : { entries: stalled.entries, since_ms: Math.round(stalled.sinceMs) },
  }));
  return {
    id: facts.id,
    core_id: facts.shard,
    leader_id: facts.leader === undefined ? null : nodeOf(facts.leader),
    leads: facts.leads,
    voters: facts.voters.map(nodeOf),
    learners: facts.learners.map(nodeOf),
    voter_stores: storesOf(facts.voters),
    ...facts.outgoing.length > 0 && { outgoing_voter_stores: storesOf(facts.outgoing) },
    intended_voters: facts.intended.voters,
    intended_copies: facts.intended.copies,
    ...facts.isPlanTooSmall && { plan_too_small: true },
    held_back: facts.heldBack.map(nodeOf),
    store_id: storeIdOf(facts.member),
    votes: facts.votes,
    caught_up: facts.caughtUp,
    halted: facts.halted ?? null,
    lag: Math.max(facts.lastIndex, facts.commitIndex) - facts.appliedIndex,
    ...(facts.leads ? { followers } : {}),
    current_term: facts.term,
    last_log_index: facts.lastIndex,
    committed_index: facts.commitIndex,
    last_applied_index: facts.appliedIndex,
    newest_entry_ms: Math.floor(facts.newestMs),
    has_room: facts.hasRoom,
    proposals_in_flight: facts.proposals,
    proposal_bytes_in_flight: facts.proposalBytes,
    proposals_refused: facts.overloads,
    hot_bytes: facts.hotBytes,
    cold_bytes: facts.coldBytes,
    cold_stored_bytes: facts.coldStoredBytes ?? 0,
    cold_objects_lacking: facts.coldLacking,
    streams: facts.streams,
    parked_streams: facts.parked?.streams ?? 0,
  };
}
