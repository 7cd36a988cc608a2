/**
 * Connections between running nodes. While one is broken, groups are led by nodes that reach all
 * the others, so the problem goes unnoticed until such a node fails.
 *
 * @module
 */

import type { NodeMetrics, UnreachableCause } from "../admin/api.ts";
import { inOrder } from "./words.ts";

/** A node with its metrics, which are undefined if it didn't respond. */
interface Reporter {
  readonly id: number;
  readonly metrics: Pick<NodeMetrics, "peers"> | undefined;
}

type Peer = NonNullable<NonNullable<NodeMetrics["peers"]>["nodes"]>[string];

/** The voters of a group, and how many of them make a majority. */
interface Voters {
  readonly voters: readonly { readonly id: number; readonly state: string }[];
  readonly quorum: number;
}

/** Two nodes of which at least one can't reach the other. */
export type Pair = readonly [number, number];

/** Returns the pairs of voters that are both running, but have no connection to each other. */
export function brokenLinks(nodes: readonly Reporter[], groups: readonly Voters[]): Pair[] {
  const running = new Set(groups.flatMap(({ voters }) => workingIn(voters)));
  return links(nodes, ({ connected }) => !connected)
    .filter((pair) => pair.every((one) => running.has(one)));
}

/** Connections that break again and again. */
export function unstableLinks(nodes: readonly Reporter[]): Pair[] {
  return links(nodes, ({ unstable, runs_twice }) => unstable ?? runs_twice ?? false);
}

/**
 * Returns each node id that two processes use at once. Such processes keep displacing each other's
 * connections.
 */
export function runningTwice(nodes: readonly Reporter[]): number[] {
  const peers = nodes.flatMap(({ metrics }) => Object.entries(metrics?.peers.nodes ?? {}));
  return inOrder(peers.filter(([, { runs_twice }]) => runs_twice).map(([id]) => Number(id)));
}

/** Returns the node that all these links have in common, if there are several links. */
export function commonEnd(pairs: readonly Pair[]): number | undefined {
  return pairs.length > 1
    ? pairs[0]?.find((id) => pairs.every((pair) => pair.includes(id)))
    : undefined;
}

/** Returns the cause reported by each node that has no connection to node `id`. */
export function unreachableCauses(
  nodes: readonly Reporter[],
  id: number,
): (UnreachableCause | undefined)[] {
  return nodes.flatMap(({ metrics }) => metrics?.peers.nodes[id] ?? [])
    .filter(({ connected }) => !connected).map(({ unreachable }) => unreachable);
}

function links(nodes: readonly Reporter[], isWanted: (peer: Peer) => boolean): Pair[] {
  const pairs = new Map<string, Pair>();
  for (const { id, metrics } of nodes) {
    for (const [other, peer] of Object.entries(metrics?.peers.nodes ?? {})) {
      const pair: Pair = [Math.min(id, Number(other)), Math.max(id, Number(other))];
      if (isWanted(peer)) pairs.set(pair.join(), pair);
    }
  }
  return [...pairs.values()].sort(([a, b], [c, d]) => a - c || b - d);
}

/** Whether each group has a voter that can reach enough other voters to form a majority. */
export function haveQuorums(broken: readonly Pair[], groups: readonly Voters[]): boolean {
  return groups.every(({ voters, quorum }) => hasQuorum(workingIn(voters), quorum, broken));
}

function hasQuorum(working: readonly number[], quorum: number, broken: readonly Pair[]): boolean {
  const isBroken = (one: number, other: number) =>
    broken.some((pair) => pair.includes(one) && pair.includes(other));
  return working.some((leader) =>
    working.filter((id) => id === leader || !isBroken(id, leader)).length >= quorum
  );
}

/** Whether every group could survive the loss of any one voter. */
export function surviveOneFailure(broken: readonly Pair[], groups: readonly Voters[]): boolean {
  return groups.every(({ voters, quorum }) => {
    const working = workingIn(voters);
    return working.every((lost) => hasQuorum(working.filter((id) => id !== lost), quorum, broken));
  });
}

function workingIn(voters: Voters["voters"]): number[] {
  return voters.flatMap(({ id, state }) => state === "up" ? id : []);
}
