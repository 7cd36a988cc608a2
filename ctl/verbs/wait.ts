import type { Context } from "../context.ts";
import { long, UNCHANGED, waitFor } from "../long_command.ts";
import { parseCount } from "../options.ts";
import { duration, plural } from "../output.ts";
import { whyUnhealthy } from "../safety.ts";
import { flag, lagTolerance, NODE, progressTimeout, type Verb } from "../verb.ts";
import {
  type ClusterView,
  groupIds,
  isPlaced,
  lags,
  leaderOf,
  nodeOf,
  progressOf,
  whyAbsent,
  whyNoLeader,
} from "../view.ts";

/** Options of {@linkcode waitReady}. */
export interface WaitReadyOptions {
  /** Groups that every node must have. @default the highest number on any node */
  readonly expectedGroups?: number;
  /** Time limit without progress, in ms. */
  readonly timeout: number;
}

export const WAIT_READY_VERB: Verb = {
  synopsis: "wait-ready",
  description: "wait until every node is ready and every group has a leader",
  options: [
    flag(
      "--expected-groups <n>",
      "groups that each node must have (default: the highest number on any node)",
    )
      .argParser(parseCount),
    progressTimeout(60),
  ],
  run: long(waitReady, UNCHANGED),
};

/** Waits until every node is ready and every group has a leader. */
export async function waitReady(context: Context, options: WaitReadyOptions): Promise<void> {
  const { screen } = context;
  const startedMs = performance.now();
  const cluster = await context.cluster();
  const limitMs = options.timeout;
  const giveUp = (why: string) => `not ready after ${duration(limitMs)} without progress: ${why}`;
  await waitFor(screen, { limitMs, giveUp }, async () => {
    const view = await cluster.view();
    const why = whyStillWaiting(view, options.expectedGroups);
    if (why !== undefined) return { why, figures: progressOf(view), atMs: view.atMs };
    const ms = performance.now() - startedMs;
    const groups = groupIds(view).length;
    await screen.result({ ready: true, nodes: view.nodes.length, groups, waited_ms: ms });
    await screen.line(`ready: ${plural(view.nodes.length, "node")}, ${plural(groups, "group")}`);
  });
}

/** Why the cluster is not ready; undefined when it is. */
function whyStillWaiting({ nodes }: ClusterView, expected: number | undefined): string | undefined {
  const count = expected ?? Math.max(1, ...nodes.map(({ groups }) => groups.size));
  for (const node of nodes) {
    const { id, metrics, whyNotReady, groups } = node;
    if (metrics === undefined) return whyAbsent(node);
    if (groups.size !== count && !isPlaced(node)) {
      return `node ${id} has ${groups.size} groups, expected ${count}`;
    }
    const without = Array.from(groups.values()).find(({ leader_id }) => leader_id === null);
    if (without !== undefined) return `node ${id} sees no leader for group ${without.id}`;
    if (whyNotReady !== undefined) return `node ${id} is not ready: ${whyNotReady}`;
  }
}

/** Options of {@linkcode wait}. */
export interface WaitOptions {
  readonly node: number;
  /** Log entries that the node may be behind in a group. */
  readonly lagTolerance: number;
  /** Time limit without progress, in ms. */
  readonly timeout: number;
}

export const WAIT_VERB: Verb = {
  synopsis: "wait",
  description: "wait until a node votes in every group and has caught up",
  options: [NODE, lagTolerance(100), progressTimeout(60)],
  run: long(wait, UNCHANGED),
};

/** Waits until a node votes in every group and has caught up, as long as it makes progress. */
export async function wait(context: Context, options: WaitOptions): Promise<void> {
  const { screen } = context;
  const { node: id, lagTolerance, timeout } = options;
  const cluster = await context.cluster();
  cluster.node(id);
  const giveUp = (why: string) => `no progress for ${duration(timeout)}: ${why}`;
  await waitFor(screen, { limitMs: timeout, giveUp }, async () => {
    const view = await cluster.view();
    const why = groupWithout(view, id) ?? whyUnhealthy(view, id, lagTolerance);
    if (why !== undefined) return { why, figures: progressOf(view, [id]), atMs: view.atMs };
    const groups = nodeOf(view, id)?.groups.size;
    await screen.result({ node_id: id, caught_up: true, groups, lag: lags(view).get(id) });
    await screen.line(`node ${id} votes in ${groups} groups and has caught up`);
  });
}

/** Describes the first group in which the node should vote but doesn't. */
function groupWithout(view: ClusterView, id: number): string | undefined {
  const node = nodeOf(view, id);
  for (const group of groupIds(view)) {
    const led = leaderOf(view, group);
    if (led === undefined) return whyNoLeader(view, group);
    if (node !== undefined && isPlaced(node) && !node.groups.has(group)) continue;
    if (!led.group.voters.includes(id)) return `node ${id} does not vote in group ${group}`;
  }
}
