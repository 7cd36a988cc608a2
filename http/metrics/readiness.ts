import { impairmentsOf, isOtherVersion } from "../../peer/mod.ts";
import type { AdminError, FormationProblem, Impairment } from "../../protocol/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { type Reply, respond, respondError } from "../reply.ts";
import type { NodeFacts } from "./context.ts";
import { peersOf } from "./peers.ts";

/**
 * `GET /readyz`: 200 if this node votes in every group that it should have, has caught up with each
 * leader since its start, reaches a majority, and isn't shutting down. Otherwise 503 with a reason.
 *
 * A group without a leader is only noted in the response, because no other node would do better.
 * So is an almost full disk, as long as the node can serve reads, and a data directory that has
 * vanished, because a supervisor might end the node that has the last copy.
 */
export function readiness(facts: NodeFacts): Reply {
  const message = whyNotReady(facts);
  if (message !== undefined) return respondError("not_ready", {}, { message });
  const leaderless = facts.groups.filter(({ leader }) => leader === undefined);
  const remarks = ["ok"];
  const ids = leaderless.map(({ id }) => id).join(", ");
  if (ids !== "") remarks.push(`groups without a leader: ${ids}`);
  if (facts.shards.some(({ disk }) => disk.low)) remarks.push(DISK_LOW);
  if (facts.shards.some(({ disk }) => disk.isGone)) remarks.push(DIRECTORY_GONE);
  const text = `${remarks.join("; ")}\n`;
  return respond(200, { "content-type": "text/plain", "cache-control": "no-store" }, text);
}

const DISK_LOW = "the disk is almost full, and writes that add data are rejected";
const DIRECTORY_GONE = "the data directory has vanished, and this node stores no writes";

/** Whether groups are placed on subsets of the nodes, instead of on all nodes. */
export function isPlaced({ shards }: Pick<NodeFacts, "shards">): boolean {
  return shards.some(({ groupsElsewhere }) => groupsElsewhere !== undefined);
}

/** Returns the problems that impair the node, collected from all shards, the worst first. */
export function impairmentsIn({ shards }: Pick<NodeFacts, "shards">): Impairment[] {
  return impairmentsOf(shards.reduce((all, { fitness = 0 }) => all | fitness, 0));
}

/** Returns why the node isn't ready, or undefined if it is. */
export function whyNotReady(facts: NodeFacts): string | undefined {
  const { stopping, groups, nodeId, isConnected, shards } = facts;
  if (stopping) return "this node is shutting down";
  if (impairmentsIn(facts).includes("network")) {
    return "large packets get lost between this node and the others; check the MTU";
  }
  if (isPlaced(facts)) {
    // Require a connection only if some groups are on other nodes. A node that has all groups
    // may be their only voter.
    const needsOthers = shards.some(({ groupsElsewhere = 0 }) => groupsElsewhere > 0);
    if (needsOthers && !peersOf(facts).some(({ connected }) => connected)) {
      return "this node has no connection to another node";
    }
  } else {
    for (const { id, votes } of groups) {
      if (!votes) return `this node is not a voter of group ${id} yet`;
    }
  }
  for (const { id, voters } of groups) {
    let reached = 0;
    for (const voter of voters) {
      if (nodeOf(voter) === nodeId || isConnected(voter)) reached++;
    }
    if (2 * reached <= voters.length) {
      const why = peersOf(facts).find(isOtherVersion);
      const reason = why === undefined ? "" : `: node ${why.nodeId} ${why.problem?.problem}`;
      return `this node cannot reach a majority of the voters of group ${id}${reason}`;
    }
  }
  // With a full disk, a replica can't store new entries and falls behind, so reads would hang.
  if (shards.some(({ disk }) => disk.full) && groups.some(({ voters }) => voters.length > 1)) {
    return "the disk of this node is full";
  }
  for (const { id, caughtUp, ready, leader, coldLacking, halted } of groups) {
    if (leader === undefined ? caughtUp : ready) continue;
    if (halted !== undefined) {
      return `this node has stopped its replica of group ${id}, because acknowledged data was lost`;
    }
    if (coldLacking > 0) {
      return `this node is still fetching ${coldLacking} cold objects of group ${id}`;
    }
    return leader === undefined
      ? `group ${id} has no leader yet`
      : `this node is still catching up with group ${id}`;
  }
}

/** `GET /healthz`: the process is running. */
export function health(): Reply {
  return respond(200, { "content-type": "text/plain", "cache-control": "no-store" }, "ok\n");
}

/** Returns `not_ready` before the cluster has formed. @param formation the reason, if known */
export function respondUnformed(formation: FormationProblem | undefined): Reply {
  const why = formation === undefined ? "" : `: ${formation.reason}`;
  const message = `the cluster has not formed yet${why}`;
  const { status, headers } = respondError("not_ready");
  const body: AdminError = { error: { code: "not_ready", message, formation } };
  return respond(status, headers, JSON.stringify(body));
}
