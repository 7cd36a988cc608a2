import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { duration, plural } from "../output.ts";
import { whyUnhealthy } from "../safety.ts";
import { pause, ProgressDeadline } from "../time.ts";
import {
  type ClusterView,
  groupIds,
  isPlaced,
  lags,
  leaderOf,
  nodeOf,
  progressFiguresOf,
  whyAbsent,
  whyNoLeader,
} from "../view.ts";

/** Options of {@linkcode waitReady}. */
export interface WaitReadyOptions {
  /** Groups that every node must have. @default the highest number on any node */
  readonly expectedGroups?: number;
  /** In ms. */
  readonly timeout: number;
}

const POLL_MS = 200;

/** Waits until every node is ready and every group has a leader. */
export async function waitReady(context: Context, options: WaitReadyOptions): Promise<void> {
  const { screen } = context;
  const startedMs = performance.now();
  const deadlineMs = startedMs + options.timeout;
  const cluster = await context.cluster();
  for (;;) {
    const view = await cluster.view();
    const reason = lack(view, options.expectedGroups);
    if (reason === undefined) {
      const ms = performance.now() - startedMs;
      const groups = groupIds(view).length;
      await screen.result({ ready: true, nodes: view.nodes.length, groups, waited_ms: ms });
      const nodes = plural(view.nodes.length, "node");
      return await screen.line(`ready: ${nodes}, ${plural(groups, "group")}`);
    }
    if (performance.now() > deadlineMs) {
      throw new CliError(`not ready after ${duration(options.timeout)}: ${reason}`);
    }
    screen.progress(`waiting: ${reason}`);
    await pause(POLL_MS);
  }
}

/** Why the cluster is not ready; undefined when it is. */
function lack({ nodes }: ClusterView, expected: number | undefined): string | undefined {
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

/** Waits until a node votes in every group and has caught up, as long as it makes progress. */
export async function wait(context: Context, options: WaitOptions): Promise<void> {
  const { screen } = context;
  const { node: id, lagTolerance, timeout } = options;
  const cluster = await context.cluster();
  cluster.node(id);
  const deadline = new ProgressDeadline(timeout);
  for (;;) {
    const view = await cluster.view();
    const problem = groupWithout(view, id) ?? whyUnhealthy(view, id, lagTolerance);
    const node = nodeOf(view, id);
    if (problem === undefined && node !== undefined) {
      const lag = lags(view).get(id);
      await screen.result({ node_id: id, caught_up: true, groups: node.groups.size, lag });
      return await screen.line(`node ${id} votes in ${node.groups.size} groups and has caught up`);
    }
    if (deadline.isOver(view.atMs, progressFiguresOf(node))) {
      throw new CliError(`no progress for ${duration(timeout)}: ${problem}`);
    }
    screen.progress(`waiting: ${problem}`);
    await pause(POLL_MS);
  }
}

/** The first group in which the node should vote and doesn't. */
function groupWithout(view: ClusterView, id: number): string | undefined {
  const node = nodeOf(view, id);
  for (const group of groupIds(view)) {
    const led = leaderOf(view, group);
    if (led === undefined) return whyNoLeader(view, group);
    if (node !== undefined && isPlaced(node) && !node.groups.has(group)) continue;
    if (!led.group.voters.includes(id)) return `node ${id} does not vote in group ${group}`;
  }
}
