/**
 * Parses older releases' error messages for facts that newer releases send as fields. The patterns
 * match those releases' wording, so don't update them when the server's messages change.
 *
 * @module
 */

import type { FormationProblem, LockoutCause, NodeMetrics } from "../protocol/mod.ts";

const UNFORMED = /^.*has not formed yet: /;
const BACKUP = /--recover latest to begin with the backup of (.*?)(?:, or |$)/;

/**
 * Derives why a cluster has not formed from the message of a `not_ready` error, because older
 * releases don't send the field `formation`. Returns undefined for a node that is merely starting.
 */
export function formationProblemIn(message: string): FormationProblem | undefined {
  if (message.endsWith("has not formed yet")) return undefined;
  const reason = message.replace(UNFORMED, "");
  return { reason, backup: BACKUP.exec(reason)?.[1] };
}

/**
 * Each reason why nodes reject each other, with a pattern for the start of the `problem` text that
 * a node's metrics have in that case.
 */
const LOCKOUTS: readonly (readonly [LockoutCause, RegExp])[] = [
  ["secret", /^has (another|a|no) cluster secret/],
  ["certificate", /^(has a certificate that|can't be reached: its certificate)/],
  ["version", /^(speaks versions? |can't read the cluster's data|uses command version)/],
  ["settings", /^(belongs to |has \d+ Raft groups|uses the cold store)/],
];

/**
 * Fills in the `cause` field, which says why a node and its peer reject each other. Older releases
 * omit it from their metrics.
 */
export function withCauses(metrics: NodeMetrics): NodeMetrics {
  const { peers } = metrics;
  if (peers?.nodes === undefined) return metrics;
  const nodes = Object.entries(peers.nodes).map(([id, peer]) => {
    const [cause = null] = LOCKOUTS.find(([, words]) => words.test(peer.problem ?? "")) ?? [];
    return [id, { cause, ...peer }];
  });
  return { ...metrics, peers: { ...peers, nodes: Object.fromEntries(nodes) } };
}
