import { copyProblem, type PeerReport, WALL_OFFSET_MS_MAX } from "../../peer/mod.ts";
import { duration, type NodeWarning } from "../../protocol/mod.ts";
import type { NodeFacts } from "./context.ts";

/** Kinds of connection problems that clear by themselves once the other node is back. */
const TEMPORARY: readonly string[] = ["down", "unreachable", "dns", "slow", "stalled", "handshake"];
/** Problems that any port scan can cause. */
const PORT_SCAN: readonly string[] = ["protocol", "hello", "many"];

/**
 * Merges the shards' reports into one per peer. If the shards disagree, a report that the
 * peer is connected wins.
 */
export function peersOf({ shards }: Pick<NodeFacts, "shards">): PeerReport[] {
  const peers = new Map<number, PeerReport>();
  for (const peer of shards.flatMap(({ peers }) => peers)) {
    const known = peers.get(peer.nodeId);
    const [first, second] = known?.connected ? [known, peer] : [peer, known ?? peer];
    peers.set(peer.nodeId, {
      ...second.isUnstable && { isUnstable: true },
      ...first,
      ...second.twinsAt && { twinsAt: second.twinsAt },
      copyAt: first.copyAt ?? second.copyAt,
    });
  }
  return Array.from(peers.values()).sort((one, other) => one.nodeId - other.nodeId);
}

/** Whether a node can't work with this one, because of its version or settings. */
export function isMismatched({ connected, problem }: PeerReport): boolean {
  if (connected || problem === undefined || problem.isEarly) return false;
  return !TEMPORARY.includes(problem.kind);
}

/**
 * Returns how far each node's clock is ahead of the median, in ms, by node id. With two clocks, the
 * earlier one is the median. Empty if no other node's clock is known.
 */
export function clocksOf(facts: NodeFacts): Map<number, number> {
  const offsets = new Map([[facts.nodeId, 0]]);
  for (const { nodeId, wallOffsetMs } of peersOf(facts)) {
    if (wallOffsetMs !== undefined) offsets.set(nodeId, wallOffsetMs);
  }
  if (offsets.size < 2) return new Map();
  const sorted = Array.from(offsets.values()).sort((one, other) => one - other);
  const middle = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  return new Map(Array.from(offsets, ([nodeId, ms]) => [nodeId, Math.round(ms - middle)]));
}

/** Warnings about other nodes, and about the clocks of all nodes. */
export function peerWarningsOf(facts: NodeFacts): NodeWarning[] {
  const warnings: NodeWarning[] = [];
  const peers = peersOf(facts);
  const own = `node ${facts.nodeId}`;
  for (const peer of peers) {
    const { nodeId: node_id, connected, copyAt, twinsAt, problem } = peer;
    if (copyAt !== undefined) {
      warnings.push({ code: "copy", node_id, message: copyProblem(copyAt) });
    }
    if (twinsAt !== undefined) {
      const message = `runs twice with different data, at ${twinsAt.join(" and ")}; stop the ` +
        "wrong process, and check its --raft-node-id";
      warnings.push({ code: "same_id", node_id, message });
    }
    if (connected || problem === undefined || problem.isEarly) continue;
    const code = isMismatched(peer) ? "mismatch" : "unreachable";
    // Replace "this node" with the node's name, because the operator may get the warning from
    // another node.
    const text = problem.problem.replaceAll("this node", own);
    const message = code === "mismatch" ? text : `no connection from ${own}: it ${text}`;
    warnings.push({ code, node_id, message });
  }
  const stranger = facts.shards.map(({ strangerProblem }) => strangerProblem)
    .find((problem) =>
      problem !== undefined && !problem.isEarly && !PORT_SCAN.includes(problem.kind)
    );
  if (stranger !== undefined && !peers.some(isMismatched)) {
    warnings.push({ code: "stranger", node_id: facts.nodeId, message: stranger.problem });
  }
  // One doubtful offset can move the median, and so blame any node.
  if (peers.some(({ isSkewNew }) => isSkewNew)) return warnings;
  for (const [node_id, aheadMs] of clocksOf(facts)) {
    if (Math.abs(aheadMs) <= WALL_OFFSET_MS_MAX) continue;
    const by = duration(Math.abs(aheadMs));
    const side = aheadMs > 0 ? "ahead of" : "behind";
    const message = `its clock is ${by} ${side} the other nodes; check the time synchronization`;
    warnings.push({ code: "clock", node_id, message });
  }
  return warnings;
}
