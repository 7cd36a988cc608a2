import { RAFT_TIMING } from "../../group/mod.ts";
import { PEER_PROTOCOL_VERSION } from "../../peer/mod.ts";
import {
  type BoundFacts,
  type ColdFacts,
  type DeliveryFacts,
  DURATION_BOUNDS_MS,
  type DurationFacts,
  durationFactsOf,
  type GroupFacts,
  type JournalFacts,
  type ShardFacts,
} from "../../shard/mod.ts";
import { HEALTH_CODES } from "../../protocol/mod.ts";
import { nodeOf, storeOf } from "../../storage/member.ts";
import { coversBucket, type Credentials } from "../auth/mod.ts";
import { daysUntil } from "../transport/certificates.ts";
import type { NodeFacts } from "./context.ts";
import { isPlaced, whyNotReady } from "./readiness.ts";
import { OPERATIONS, responsesOf, STATUSES, UPSTREAM_STATUSES } from "../exchange.ts";
import { clocksOf, isMismatched, peersOf } from "./peers.ts";
import { moveOf, warningsOf } from "./warnings.ts";
import { ERRORS, LIMIT_NAMES } from "../../protocol/mod.ts";

/** A histogram with cumulative buckets, as Prometheus has it. */
export interface Histogram {
  readonly count: number;
  readonly sum_seconds: number;
  /** `le` is the upper bound in seconds. */
  readonly buckets: readonly { readonly le: string; readonly count: number }[];
}

/** An object in the JSON. */
export type JsonObject = Readonly<Record<string, unknown>>;

/** Replaces texts that can quote files and errors, and so can name anybody's buckets or tokens. */
const FOR_OPERATORS = "the details need a token with the scope admin, or for all buckets";

/**
 * Creates the body of `GET /__ursula/metrics`. Parts that the node doesn't have are null.
 *
 * @param credentials of who asks. Only operators learn about buckets that they don't cover
 */
export function reportOf(facts: NodeFacts, credentials?: Credentials): JsonObject {
  const isOperator = credentials === undefined || credentials.scopes.has("admin") ||
    coversBucket(credentials, "");
  const shown = (text: string): string => isOperator ? text : FOR_OPERATORS;
  const { shards, groups, process } = facts;
  const notReady = whyNotReady(facts);
  const aheadMs = clocksOf(facts).get(facts.nodeId);
  return {
    node_id: facts.nodeId,
    cluster_id: facts.clusterId,
    version: facts.version,
    commit: facts.commit ?? null,
    peer_protocol: PEER_PROTOCOL_VERSION,
    stages: facts.stages ?? null,
    cold_move: moveOf(shards),
    uptime_ms: Math.round(facts.uptimeMs),
    draining: facts.draining,
    stopping: facts.stopping,
    ready: notReady === undefined,
    not_ready_because: notReady ?? null,
    certificates: Object.fromEntries(
      facts.certificates.map(({ use, expiresMs }) => [use, {
        expires_at_ms: expiresMs,
        days_left: daysUntil(expiresMs, facts.wallMs),
      }]),
    ),
    files_rejected: sum(shards, ({ plane }) => plane?.fileProblems?.length ?? 0),
    clock: aheadMs === undefined ? null : { ahead_ms: aheadMs },
    disk_low: shards.some(({ disk }) => disk.low),
    peers: peers(facts),
    process: process === undefined ? null : {
      resident_bytes: process.residentBytes,
      cpu_seconds: process.cpuMs / 1000,
      open_handles: process.handles?.open ?? null,
      max_handles: process.handles?.max ?? null,
    },
    health: facts.health === undefined ? null : Object.fromEntries(
      Object.keys(HEALTH_CODES).map((code) => [code, code === facts.health?.code]),
    ),
    warnings: warningsOf(facts).map((warning) => ({ ...warning, message: shown(warning.message) })),
    cores: shards.map((shard) => core(shard, shards)),
    groups: { ...groupTotals(groups, isPlaced(facts)), terms: sum(shards, ({ terms }) => terms) },
    raft_groups: groups.map(group),
    groups_elsewhere: isPlaced(facts)
      ? sum(shards, ({ groupsElsewhere }) => groupsElsewhere ?? 0)
      : null,
    buckets: buckets(shards, (bucket) => isOperator || coversBucket(credentials, bucket)),
    bounds: bounds(shards, groups),
    limits: limits(shards),
    journal: journal(shards),
    cold: cold(shards),
    backups: backups(shards, shown),
    subscriptions: subscriptions(shards),
    folds: folds(shards),
    http: http(shards),
  };
}

function peers(facts: NodeFacts): JsonObject {
  const { nodeId, groups, isConnected } = facts;
  const members = new Set(groups.flatMap(({ voters, learners }) => [...voters, ...learners]));
  const others = [...members].filter((member) => nodeOf(member) !== nodeId);
  const reports = peersOf(facts);
  const clocks = clocksOf(facts);
  return {
    count: others.length,
    reached: others.filter((member) => isConnected(member)).length,
    mismatched: reports.filter(isMismatched).length,
    copied: reports.filter(({ copyAt }) => copyAt !== undefined).length,
    nodes: Object.fromEntries(
      reports.map(({ nodeId, connected, isUnstable, problem }) => [nodeId, {
        connected,
        ...isUnstable && { unstable: true },
        clock_ahead_ms: clocks.get(nodeId) ?? null,
        problem: connected ? null : problem?.problem ?? null,
      }]),
    ),
  };
}

function core(shard: ShardFacts, shards: readonly ShardFacts[]): JsonObject {
  return {
    id: shard.id,
    // Each other shard counts its own calls that this one hasn't answered.
    mailbox_depth: sum(shards, ({ waitsFor }) => waitsFor[shard.id] ?? 0),
    event_loop_delay: histogram(durationFactsOf([shard.loopDelay])),
    write_gap_ms: shard.writeGapMs,
    disk_slow: shard.diskSlow,
    appends: shard.appends,
    append_bytes: shard.appendBytes,
    reads: shard.reads,
    live_readers: shard.plane?.liveReaders.now ?? 0,
  };
}

/** A voter that its leader hasn't heard from for longer is down, or can't be reached. */
const SILENT_MS_MAX = 10_000;

/** @param isPlaced groups move between nodes, so some have a replica here that doesn't vote yet */
function groupTotals(groups: readonly GroupFacts[], isPlaced: boolean): JsonObject {
  const isShort = ({ leads, voters, followers }: GroupFacts) =>
    leads &&
    followers.some(({ member, silentMs }) => silentMs > SILENT_MS_MAX && voters.includes(member));
  return {
    count: groups.length,
    led: sum(groups, ({ leads }) => Number(leads)),
    without_leader: sum(groups, ({ leader }) => Number(leader === undefined)),
    without_room: sum(groups, ({ hasRoom }) => Number(!hasRoom)),
    without_vote: isPlaced ? 0 : sum(groups, ({ votes }) => Number(!votes)),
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
  };
}

/** By bucket: its bytes in the groups that this node leads. */
function buckets(shards: readonly ShardFacts[], isShown: (bucket: string) => boolean): JsonObject {
  const sizes = new Map<string, number>();
  for (const [id, bytes] of shards.flatMap(({ buckets = {} }) => Object.entries(buckets))) {
    if (isShown(id)) sizes.set(id, (sizes.get(id) ?? 0) + bytes);
  }
  return Object.fromEntries(sizes);
}

/** By node: entries that it lacks in groups that this node leads, if it doesn't catch up. */
function stalledEntries(groups: readonly GroupFacts[]): JsonObject {
  const entries: Record<number, number> = {};
  for (const { member, stalled } of groups.flatMap(({ followers }) => followers)) {
    const node = nodeOf(member);
    entries[node] = (entries[node] ?? 0) + (stalled?.entries ?? 0);
  }
  return entries;
}

/** By id: groups whose replica on this node has halted for this reason. */
function halted(groups: readonly GroupFacts[], reason: GroupFacts["halted"]): JsonObject {
  return Object.fromEntries(
    groups.filter(({ halted }) => halted === reason).map(({ id }) => [id, true]),
  );
}

function group(facts: GroupFacts): JsonObject {
  const followers = facts.followers.map(({ member, match, silentMs, stalled }) => ({
    node_id: nodeOf(member),
    store_id: storeOf(member),
    match_index: match,
    silent_ms: Math.round(silentMs),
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
    voter_stores: Object.fromEntries(facts.voters.map((voter) => [nodeOf(voter), storeOf(voter)])),
    store_id: storeOf(facts.member),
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
    cold_objects_lacking: facts.coldLacking,
    streams: facts.streams,
  };
}

function limits(shards: readonly ShardFacts[]): JsonObject {
  return Object.fromEntries(
    LIMIT_NAMES.map((
      name,
    ) => [name, { refused: sum(shards, ({ plane }) => plane?.limited?.[name] ?? 0) }]),
  );
}

function bounds(shards: readonly ShardFacts[], groups: readonly GroupFacts[]): JsonObject {
  const total = (bounds: readonly (BoundFacts | undefined)[]): BoundFacts => ({
    now: sum(bounds, (bound) => bound?.now ?? 0),
    max: sum(bounds, (bound) => bound?.max ?? 0),
    refused: sum(bounds, (bound) => bound?.refused ?? 0),
  });
  // Values of the group with the most. Refusals don't show which of the two limits was reached.
  const refused = sum(groups, ({ overloads }) => overloads);
  const most = (field: "proposals" | "proposalBytes", max: number): BoundFacts => ({
    now: groups.reduce((most, group) => Math.max(most, group[field]), 0),
    max,
    refused,
  });
  const disk = shards.find(({ disk }) => disk.freeBytes !== undefined)?.disk;
  const bounds: Record<string, BoundFacts> = {
    hot_bytes: total(shards.map(({ hotBytes }) => hotBytes)),
    writes_in_flight: total(shards.map(({ writes }) => writes)),
    body_bytes_in_flight: total(shards.map(({ plane }) => plane?.bodies)),
    live_readers: total(shards.map(({ plane }) => plane?.liveReaders)),
    bootstrap_kept_bytes: total(shards.map(({ kept }) => kept)),
    proposals_in_flight: most("proposals", RAFT_TIMING.uncommittedEntriesMax),
    proposal_bytes_in_flight: most("proposalBytes", RAFT_TIMING.uncommittedBytesMax),
  };
  if (disk?.freeBytes !== undefined) {
    const refused = sum(shards, ({ disk }) => disk.refused);
    bounds["disk_free_bytes"] = { now: disk.freeBytes, max: disk.freeBytesMin, refused };
  }
  return bounds;
}

function journal(shards: readonly ShardFacts[]): JsonObject | null {
  const journals = shards.flatMap(({ journal }) => journal ?? []);
  if (journals.length === 0) return null;
  const total = (field: keyof Omit<JournalFacts, "syncDurations">) =>
    sum(journals, (facts) => facts[field]);
  return {
    bytes: total("diskBytes"),
    segments: total("segments"),
    written_bytes: total("writtenBytes"),
    copied_bytes: total("copiedBytes"),
    batches: total("batches"),
    fsyncs: total("fsyncs"),
    fsync_latency: histogram(durationFactsOf(journals.map(({ syncDurations }) => syncDurations))),
  };
}

function cold(shards: readonly ShardFacts[]): JsonObject | null {
  const tiers = shards.flatMap(({ cold }) => cold ?? []);
  if (tiers.length === 0) return null;
  const total = (field: keyof ColdFacts) => sum(tiers, (facts) => facts[field]);
  return {
    objects: total("objects"),
    bytes: total("bytes"),
    hot_bytes: total("hotBytes"),
    pinned_bytes: total("pinnedBytes"),
    flushes: total("flushes"),
    flushed_bytes: total("flushedBytes"),
    upload_failures: total("uploadFailures"),
    read_failures: total("readFailures"),
    backpressure_events: total("refusals"),
    deleted_objects: total("deletedObjects"),
    merges: total("merges"),
    merged_bytes: total("mergedBytes"),
    cache_bytes: total("cacheBytes"),
    fetches: total("fetches"),
    blocks_found: total("blocksFound"),
    blocks_missed: total("blocksMissed"),
    backlog_bytes: total("hotBytes") + total("pinnedBytes"),
    failures: total("uploadFailures") + total("readFailures"),
  };
}

function backups(
  shards: readonly ShardFacts[],
  shown: (text: string) => string,
): JsonObject | null {
  const all = shards.flatMap(({ backups }) => backups ?? []);
  const rounds = all.find(({ rounds }) => rounds !== undefined)?.rounds;
  if (rounds === undefined) return null;
  return {
    interval_ms: rounds.intervalMs,
    last_ms: rounds.lastMs ?? null,
    due_ms: rounds.dueMs ?? null,
    problem: rounds.problem === undefined ? null : shown(rounds.problem),
    completed: rounds.completed,
    failed: rounds.failed,
    stored_bytes: sum(all, ({ storedBytes }) => storedBytes),
  };
}

function subscriptions(shards: readonly ShardFacts[]): JsonObject | null {
  const facts = shards.flatMap(({ subscriptions }) => subscriptions ?? []);
  if (facts.length === 0) return null;
  const byType = (field: keyof DeliveryFacts) => ({
    webhook: sum(facts, ({ webhooks }) => webhooks[field]),
    "pull-wake": sum(facts, ({ pullWakes }) => pullWakes[field]),
  });
  return {
    count: byType("total"),
    failing: byType("failing"),
    paused: sum(facts, ({ paused }) => paused),
    streams_pending: sum(facts, ({ streamsPending }) => streamsPending),
    streams_failing: sum(facts, ({ streamsFailing }) => streamsFailing),
    oldest_event_ms: Math.max(...facts.map(({ oldestMs }) => oldestMs)),
    given_up: sum(facts, ({ givenUp }) => givenUp),
    wakes: sum(facts, ({ wakes }) => wakes),
    deliveries: {
      delivered: sum(facts, ({ delivered }) => delivered),
      failed: sum(facts, ({ failed }) => failed),
    },
  };
}

function folds(shards: readonly ShardFacts[]): JsonObject | null {
  const facts = shards.flatMap(({ folds }) => folds ?? []);
  if (facts.length === 0) return null;
  return {
    count: {
      stream: sum(facts, ({ streams }) => streams),
      bucket: sum(facts, ({ buckets }) => buckets),
    },
    failed: sum(facts, ({ failed }) => failed),
    due: sum(facts, ({ due }) => due),
    due_ms: Math.round(Math.max(...facts.map(({ dueMs }) => dueMs))),
    lag_bytes: sum(facts, ({ lagBytes }) => lagBytes),
    state_bytes: sum(facts, ({ stateBytes }) => stateBytes),
    messages: sum(facts, ({ messages }) => messages),
    skipped: sum(facts, ({ skipped }) => skipped),
    stored: sum(facts, ({ stored }) => stored),
  };
}

function http(shards: readonly ShardFacts[]): JsonObject {
  const traffic = shards.flatMap(({ plane }) => plane?.traffic ?? []);
  const responses: Record<string, Record<number, number>> = {};
  const latency: Record<string, Histogram> = {};
  for (const [operation, route] of OPERATIONS.entries()) {
    const counts: Record<number, number> = {};
    for (const status of STATUSES) {
      const count = responsesOf(traffic, operation, status);
      // Counters of failures start at 0, because rate() and increase() ignore the first value.
      // Source: https://prometheus.io/docs/practices/instrumentation/#avoid-missing-metrics
      const isOwnFailure = status >= 500 && !UPSTREAM_STATUSES.includes(status) &&
        status !== ERRORS.bucket_full.status;
      if (count > 0 || isOwnFailure) counts[status] = count;
    }
    responses[route] = counts;
    const durations = durationFactsOf(traffic.map(({ durations }) => durations), operation);
    if (durations.count > 0) latency[route] = histogram(durations);
  }
  return { responses, latency };
}

function histogram({ count, sumMs, cumulative }: DurationFacts): Histogram {
  const le = (at: number) => {
    const ms = DURATION_BOUNDS_MS[at];
    return ms === undefined ? "+Inf" : String(ms / 1000);
  };
  const buckets = cumulative.map((count, at) => ({ le: le(at), count }));
  return { count, sum_seconds: sumMs / 1000, buckets };
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
