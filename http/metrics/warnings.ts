import {
  type ColdMoveMetrics,
  formatSize,
  IF_GONE,
  type Impairment,
  named,
  type NodeWarning,
  quoted,
} from "../../protocol/mod.ts";
import type { RefusedFor, ShardFacts } from "../../shard/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { expiryProblem } from "../transport/certificates.ts";
import type { NodeFacts } from "./context.ts";
import { loadOf } from "./features/cores.ts";
import { roomWarning, stateWarning } from "./features/memory.ts";
import { peerWarningsOf } from "./peers.ts";
import { impairmentsIn } from "./readiness.ts";

/** A warning about this node: its code and message. */
type Warning = readonly [code: string, message: string];

/** All current warnings, the worst first. */
export function warningsOf(facts: NodeFacts): NodeWarning[] {
  const own = [
    ...goneDirectoryOf(facts.shards),
    ...refusalsOf(facts),
    ...impairmentWarningsOf(facts),
    ...capacityOf(facts.shards),
    ...coldProblemsOf(facts.shards),
    ...backupProblemOf(facts.shards),
    ...keysProblemOf(facts.shards),
    ...fileProblemsOf(facts.shards),
    ...damageOf(facts),
    ...oldDataOf(facts.shards),
    ...expiriesOf(facts),
    ...unfinishedUpgradeOf(facts),
    ...subscriptionProblemsOf(facts.shards),
    ...laterProblemsOf(facts.shards),
    ...heldJobsOf(facts.shards),
    ...failedFoldsOf(facts.shards),
  ];
  return [
    ...own.map(([code, message]) => ({ code, node_id: facts.nodeId, message })),
    ...peerWarningsOf(facts),
    ...undrainableNodesOf(facts),
    ...fullNodesOf(facts),
    ...zonesOf(facts),
  ];
}

function goneDirectoryOf(shards: readonly ShardFacts[]): Warning[] {
  const message = `has lost its data directory, so it stores no writes; ${IF_GONE}`;
  return shards.some(({ disk }) => disk.isGone) ? [["directory_gone", message]] : [];
}

/** Warns about limits that reject requests now, or did within the last minute. */
function refusalsOf({ shards, groups }: NodeFacts): Warning[] {
  const warnings: Warning[] = [];
  const lately = new Set(shards.flatMap(({ refusedLately }) => refusedLately));
  const isLowOnDisk = shards.some(({ disk }) => disk.low);
  if (isLowOnDisk || lately.has("disk_free_bytes")) {
    const free = shards.find(({ disk }) => disk.freeBytes !== undefined)?.disk.freeBytes ?? 0;
    warnings.push([
      "disk",
      isLowOnDisk
        ? `rejects writes because its disk is almost full: ${formatSize(free)} free`
        : "rejects writes because the disks of too many nodes are almost full",
    ]);
  } else if (lately.has("own_disk")) {
    warnings.push([
      "disk",
      "rejected writes within the last minute, because its disk was almost full",
    ]);
  }
  const full = shards.find(({ hotBytes, hotBytesLimit }) => hotBytes.now > hotBytesLimit);
  if (full !== undefined || lately.has("hot_bytes")) {
    const { hotBytes, hotBytesLimit: max = 0 } = full ?? shards[0] ?? {};
    const used = `${formatSize(hotBytes?.now ?? 0)} of recent data, the limit is ${
      formatSize(max)
    }`;
    warnings.push(["memory", `rejects writes because its memory is full: ${used}`]);
  }
  if (lately.has("state_bytes")) warnings.push(["state_bytes", stateWarning(shards)]);
  if (lately.has("memory_room")) warnings.push(["memory_room", roomWarning(shards)]);
  const waiting = groups.filter(({ coldFull, leads }) => coldFull && leads);
  if (waiting.length > 0 || lately.has("cold_backlog")) {
    const where = waiting.length === 0 ? "" : ` to ${countOf(waiting.length, "group")}`;
    const why = "too much data waits for cold storage";
    warnings.push(["cold_backlog", `rejects writes${where} because ${why}`]);
  }
  for (const [reason, message] of Object.entries(REFUSED_LATELY)) {
    if (lately.has(reason as RefusedFor)) warnings.push([BOUND_OF[reason] ?? reason, message]);
  }
  return warnings;
}

/** For limits that share the counter of a bound in the metrics: that bound, their warning's code. */
const BOUND_OF: Readonly<Record<string, string>> = {
  write_queue: "writes_in_flight",
  reader_memory: "live_readers",
  reader_handles: "live_readers",
};

/** The warning for each limit that has rejected a request within the last minute. */
const REFUSED_LATELY: Partial<Readonly<Record<RefusedFor, string>>> = {
  writes_in_flight:
    "rejected writes within the last minute, because they would have waited too long " +
    "(--max-append-wait)",
  write_queue:
    "rejected writes within the last minute, because the memory for waiting writes was full",
  proposals_in_flight:
    "rejected writes within the last minute, because too many wait for other nodes, or too few " +
    "nodes have room for them",
  body_bytes_in_flight:
    "rejected requests within the last minute, because their bodies take too much memory " +
    "(--max-body-bytes-in-flight)",
  live_readers:
    "rejected live readers within the last minute, because there are too many (--max-live-readers)",
  reader_memory:
    "rejected live readers within the last minute, because it has no memory for more; give it " +
    "more memory, or add a node",
  reader_handles:
    "rejected live readers within the last minute, because it is short of file descriptors; " +
    "raise ulimit -n",
  bootstrap_kept_bytes:
    "ended bootstraps within the last minute, because they keep too much deleted data in memory",
};

/** The warning for each problem that impairs this node, unless another warning covers it. */
const IMPAIRED: Partial<Readonly<Record<Impairment, string>>> = {
  network: "serves no requests, because large packets get lost on its links; check the MTU",
  file_handles: "waits to open files, because it is out of file descriptors or kernel memory",
  cold_store: "leaves its groups and reads to other nodes, because cold storage only fails here",
};

function impairmentWarningsOf(facts: NodeFacts): Warning[] {
  return impairmentsIn(facts).flatMap((code): Warning[] =>
    IMPAIRED[code] ? [[code, IMPAIRED[code]]] : []
  );
}

function capacityOf(shards: readonly ShardFacts[]): Warning[] {
  const message = loadOf(shards)?.warning;
  return message === undefined ? [] : [["near_capacity", message]];
}

function coldProblemsOf(shards: readonly ShardFacts[]): Warning[] {
  const uploads = shards.find(({ coldTrouble }) => coldTrouble.uploads !== undefined);
  const reads = shards.find(({ coldTrouble }) => coldTrouble.reads !== undefined);
  const warnings: Warning[] = [];
  const [outage] = shards.flatMap(({ coldTrouble }) => coldTrouble.outage ?? []);
  if (outage !== undefined) {
    warnings.push(["cold_failing", `its requests to cold storage keep failing: ${outage}`]);
  }
  if (uploads !== undefined) {
    warnings.push(["cold_uploads", `can't upload to cold storage: ${uploads.coldTrouble.uploads}`]);
  }
  if (reads !== undefined) {
    warnings.push(["cold_reads", `can't read from cold storage: ${reads.coldTrouble.reads}`]);
  }
  const work = shards.find(({ coldTrouble }) => coldTrouble.work !== undefined)?.coldTrouble.work;
  if (work !== undefined) warnings.push(["cold_work", work]);
  const listed = shards.flatMap(({ coldTrouble }) => coldTrouble.otherUsers ?? []);
  const users = new Map(listed.map((user) => [user.id, user]));
  for (const { id, seenMs } of users.values()) {
    const seen = new Date(seenMs).toISOString();
    warnings.push([
      "cold_shared",
      `keeps old objects in cold storage for a clone of this cluster, last seen at ${seen} (life ` +
      `${id})`,
    ]);
  }
  const needed = new Set(shards.flatMap(({ coldTrouble }) => coldTrouble.recoveredFrom ?? []));
  for (const formation of needed) {
    warnings.push([
      "cold_recovered",
      `still copies objects of the recovered cluster: keep the folder ${formation}/ in cold storage`,
    ]);
  }
  const move = moveOf(shards);
  if (move !== null) {
    const state = move.groups_left > 0 ? "copies cold storage" : "has copied cold storage";
    warnings.push(["cold_move", `${state} to ${move.to}: run ursulactl change cold-storage`]);
  }
  return warnings;
}

/** Returns the progress of a move to another cold store, from the shard with most groups left. */
export function moveOf(shards: readonly ShardFacts[]): ColdMoveMetrics | null {
  const [move] = shards.flatMap(({ coldTrouble }) => coldTrouble.move ?? [])
    .sort((a, b) => b.groupsLeft - a.groupsLeft);
  return move ? { to: move.to, groups_left: move.groupsLeft, waits_for: move.waitsFor } : null;
}

function backupProblemOf(shards: readonly ShardFacts[]): Warning[] {
  const [problem] = shards.flatMap(({ backups }) => backups?.rounds?.problem ?? []);
  return problem === undefined ? [] : [["backups", problem]];
}

function keysProblemOf(shards: readonly ShardFacts[]): Warning[] {
  const problem = shards.find(({ plane }) => plane?.keysProblem !== undefined)?.plane?.keysProblem;
  return problem === undefined ? [] : [["keys", `misses new and removed keys: ${problem}`]];
}

function damageOf({ groups }: NodeFacts): Warning[] {
  const damage = groups.find(({ parked }) => parked?.damage)?.parked?.damage;
  const help = "replace the data of this node, or recover a single server from a backup";
  return damage ? [["table_damaged", `cannot read some parked streams: ${damage}; ${help}`]] : [];
}

function fileProblemsOf(shards: readonly ShardFacts[]): Warning[] {
  const problems = shards.flatMap(({ plane }) => plane?.fileProblems ?? []);
  return problems.map((problem) => ["files", `uses an old version of a file: ${problem}`]);
}

function oldDataOf(shards: readonly ShardFacts[]): Warning[] {
  return shards.flatMap(({ plane }) => plane?.oldData ?? []).map((copy) => ["old_data", copy]);
}

function expiriesOf({ certificates, wallMs }: NodeFacts): Warning[] {
  return certificates.flatMap((certificate): Warning[] => {
    const problem = expiryProblem(certificate, wallMs);
    return problem === undefined ? [] : [[`certificate_${certificate.use}`, problem]];
  });
}

/**
 * Warns about an unfinished upgrade. To avoid duplicates, a node only warns if it leads the
 * first of its groups that wait for the upgrade.
 */
function unfinishedUpgradeOf({ groups }: NodeFacts): Warning[] {
  const first = groups.find(({ awaitsUpgrade }) => awaitsUpgrade);
  if (first?.leads !== true) return [];
  const message = "all nodes are upgraded, but the cluster still writes its data so that the old " +
    "version can read it; if you won't roll back to that version, run: ursulactl upgrade --finish";
  return [["upgrade", message]];
}

/** Warns about nodes that can't give up their replicas of groups that this node leads. */
function undrainableNodesOf({ groups }: NodeFacts): NodeWarning[] {
  const message = "keeps groups that should leave it, because they would have too few voters or " +
    "replicas without it; start or replace the nodes that are missing, or, if you want fewer, " +
    "run ursulactl replicas or remove-node again";
  const nodes = new Set(groups.flatMap(({ heldBack }) => heldBack.map(nodeOf)));
  return Array.from(nodes, (node_id) => ({ code: "held_back", node_id, message }));
}

/** Warns about nodes that lack memory for groups assigned to them. The groups then don't move. */
function fullNodesOf({ groups }: NodeFacts): NodeWarning[] {
  const message =
    "has too little memory for the groups that should move to it, so they stay where " +
    "they are; give it more memory, add a node, or delete streams";
  const nodes = new Set(groups.flatMap(({ fullNode }) => fullNode ?? []));
  return Array.from(nodes, (node_id) => ({ code: "no_room_for_groups", node_id, message }));
}

/**
 * Warns about nodes without a zone, in one warning for the first of them. All nodes have the
 * same list, so they all report the same node.
 */
function zonesOf({ lackingZones = [] }: NodeFacts): NodeWarning[] {
  const [node_id, ...others] = lackingZones;
  if (node_id === undefined) return [];
  const message = `has no zone${others.length > 0 ? `, like ${named(others)}` : ""}, so the loss ` +
    "of one zone can stop groups; set --zone, to the same name on all nodes if there is only one";
  return [{ code: "no_zone", node_id, message }];
}

/** Warn if a scheduled message is overdue by more than this. A normal burst clears faster. */
const OVERDUE_MS_MAX = 60_000;

function laterProblemsOf(shards: readonly ShardFacts[]): Warning[] {
  const facts = shards.flatMap(({ later }) => later ?? []);
  const held = facts.reduce((sum, { held }) => sum + held, 0);
  const warnings: Warning[] = [];
  if (held > 0) {
    const buckets = facts.filter(({ held }) => held > 0).map(({ heldIn }) => heldIn);
    // Add `--bucket` to the suggested command if possible. Without it, the command also
    // releases the messages of all other buckets, and webhooks.
    const only = buckets.includes(undefined) ? "" : ` --bucket ${quoted(`${buckets[0]}`)}`;
    warnings.push([
      "messages_held",
      `holds back ${countOf(held, "scheduled message")}, which another cluster may have ` +
      "delivered; unless this is a standby, and if that is no problem, run: " +
      `ursulactl subscriptions resume${only}`,
    ]);
  }
  if (facts.some(({ overdueMs }) => overdueMs > OVERDUE_MS_MAX)) {
    warnings.push([
      "messages_overdue",
      "has scheduled messages that are more than a minute late, because it has no room for " +
      "writes, or doesn't trust its clock yet after a jump",
    ]);
  }
  return warnings;
}

function heldJobsOf(shards: readonly ShardFacts[]): Warning[] {
  const facts = shards.flatMap(({ copies }) => copies ?? []);
  const subscriptions = facts.reduce((sum, { heldSubscriptions }) => sum + heldSubscriptions, 0);
  const streams = facts.reduce((sum, { heldStreams }) => sum + heldStreams, 0);
  const held = [
    ...subscriptions > 0 ? [countOf(subscriptions, "subscription")] : [],
    ...streams > 0 ? [`the jobs of ${countOf(streams, "stream")}`] : [],
  ];
  if (held.length === 0) return [];
  return [[
    "jobs_held",
    `holds ${held.join(" and ")} after a restore or a copy; unless this is a standby, run: ` +
    "ursulactl subscriptions resume",
  ]];
}

function subscriptionProblemsOf(shards: readonly ShardFacts[]): Warning[] {
  const facts = shards.flatMap(({ subscriptions }) => subscriptions ?? []);
  const paused = facts.reduce((sum, { paused }) => sum + paused, 0);
  const failing = facts.reduce(
    (sum, { webhooks, pullWakes }) => sum + webhooks.failing + pullWakes.failing,
    0,
  );
  const warnings: Warning[] = [];
  if (paused > 0) {
    const whose = `the webhooks of ${countOf(paused, "subscription")}`;
    warnings.push([
      "webhooks_paused",
      `holds back ${whose}, because another cluster may have sent them; ` +
      "if that is no problem, run: ursulactl subscriptions resume",
    ]);
  }
  if (failing > 0) {
    const whose = `the workers of ${countOf(failing, "subscription")}`;
    warnings.push([
      "subscriptions",
      `can't wake ${whose}; to find out why, run: ursulactl subscriptions`,
    ]);
  }
  const streams = facts.reduce((sum, { streamsFailing }) => sum + streamsFailing, 0);
  if (streams > 0) {
    warnings.push([
      "subscription_events",
      `has events of ${countOf(streams, "stream")} that workers of subscriptions can't process; ` +
      "to find out why, run: ursulactl subscriptions",
    ]);
  }
  return [...warnings, ...lossesOf(facts.flatMap(({ losing }) => losing))];
}

/** Maximum number of subscriptions that a warning names. */
const NAMES_MAX = 5;

function lossesOf(subscriptions: readonly string[]): Warning[] {
  const { length } = subscriptions;
  if (length === 0) return [];
  const names = subscriptions.toSorted().slice(0, NAMES_MAX).map((name) => JSON.stringify(name));
  if (length > NAMES_MAX) names.push("...");
  return [[
    "subscription_losses",
    `has ${countOf(length, "subscription")} (${names.join(", ")}) that lost unprocessed events ` +
    "to retention or expiry within the last hour; to see where, run: ursulactl subscriptions",
  ]];
}

function failedFoldsOf(shards: readonly ShardFacts[]): Warning[] {
  const failed = shards.reduce((sum, { folds }) => sum + (folds?.failed ?? 0), 0);
  if (failed === 0) return [];
  const whose = `messages of ${countOf(failed, "stream")}`;
  return [["folds", `can't fold ${whose}; to find out why, run: ursulactl folds`]];
}

function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
