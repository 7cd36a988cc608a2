/**
 * Nodes that run, but that others refuse. Neither a restart nor another network helps them.
 *
 * @module
 */

import type { LockoutCause, NodeMetrics, SettingStages } from "../admin/api.ts";
import type { Pair } from "./links.ts";
import { IF_REMOVED, inOrder, is, named } from "./words.ts";

/** A node with its metrics, which are undefined if it didn't respond. */
export interface PeerReporter {
  readonly id: number;
  readonly metrics: Partial<Pick<NodeMetrics, "peers" | "stages" | "uptime_ms">> | undefined;
}

/** A set of nodes whose configuration conflicts with that of other nodes. */
export interface Disagreement {
  /** The smallest set of nodes that would have to change to resolve the conflict. */
  readonly ids: readonly number[];
  /** The nodes that they disagree with. */
  readonly others: readonly number[];
}

/** Nodes that can't connect with others for the same reason. */
export interface Lockout extends Disagreement {
  readonly cause: LockoutCause;
}

/** The reason and the advice for each cause. More specific causes come first. */
const CAUSES: Readonly<Record<LockoutCause, (others: string) => [why: string, help: string]>> = {
  secret: (others) => [
    `the cluster secret differs from that of ${others}`,
    "Correct the secret; ursulactl change secret says how.",
  ],
  tls: (others) => [
    `the mode of TLS doesn't work with that of ${others}`,
    "Correct the mode; ursulactl change tls says how.",
  ],
  certificate: (others) => [
    `a certificate is rejected on the connections with ${others}`,
    "Correct the certificate; ursulactl change tls says what is wrong with it.",
  ],
  version: (others) => [
    `the release is too different from that of ${others}`,
    "Upgrade the nodes that run the older one; the logs of the newer ones say how.",
  ],
  settings: (others) => [
    `the settings differ from those of ${others}`,
    "Correct them; the logs of these nodes say which. A node that has started a cluster of its " +
    `own by mistake needs --join and an empty data directory. ${IF_REMOVED}`,
  ],
};

/** Returns which nodes are rejected by their peers, and why; undefined if none is. */
export function lockoutOf(nodes: readonly PeerReporter[]): Lockout | undefined {
  const modeOf = (id: number) => nodes.find((node) => node.id === id)?.metrics?.stages?.tls;
  const broken = nodes.flatMap(({ id, metrics }) =>
    Object.entries(metrics?.peers?.nodes ?? {}).flatMap(([other, { connected, cause }]) => {
      const pair: Pair = [id, Number(other)];
      const isMode = !canConnect(modeOf(id), modeOf(Number(other)));
      return connected ? [] : [{ pair, cause: isMode ? "tls" : cause }];
    })
  );
  for (const cause of Object.keys(CAUSES) as LockoutCause[]) {
    const pairs = broken.filter((link) => link.cause === cause).map(({ pair }) => pair);
    if (pairs.length > 0) return { cause, ...disagreementOf(pairs, nodes) };
  }
}

/** Returns the text `node 1 is locked out, because …`, and a sentence of advice. */
export function lockoutWords({ cause, ids, others }: Lockout): [what: string, help: string] {
  const [why, help] = CAUSES[cause](named(others));
  return [`${named(ids)} ${is(ids)} locked out, because ${why}`, help];
}

/**
 * Finds the nodes to blame: those that disagree with the most others, and then those that have started
 * last, since a restart brings new settings.
 */
export function disagreementOf(
  pairs: readonly Pair[],
  nodes: readonly PeerReporter[],
): Disagreement {
  const uptimeOf = (id: number) => nodes.find((node) => node.id === id)?.metrics?.uptime_ms ?? 0;
  const ids: number[] = [];
  for (let left = pairs; left.length > 0;) {
    const countOf = (id: number) => new Set(left.filter((pair) => pair.includes(id)).flat()).size;
    const id = inOrder(left.flat()).reduce((one, other) =>
      (countOf(other) - countOf(one) || uptimeOf(one) - uptimeOf(other)) > 0 ? other : one
    );
    ids.push(id);
    left = left.filter((pair) => !pair.includes(id));
  }
  return { ids: inOrder(ids), others: inOrder(pairs.flat().filter((id) => !ids.includes(id))) };
}

type Mode = SettingStages["tls"] | undefined;

function canConnect(from: Mode, to: Mode): boolean {
  if (from === undefined) return true;
  return to !== (from === "off" || from === "accept" ? "require" : "off");
}
