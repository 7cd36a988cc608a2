import { CallError } from "../client.ts";
import type { Cluster } from "../cluster.ts";
import type { Context } from "../context.ts";
import { Aborted, CliError, UsageError } from "../errors.ts";
import {
  assignRole,
  changeGroups,
  checkChanged,
  chosenGroups,
  type GroupOptions,
  type RoleOptions,
} from "../groups.ts";
import { waitFor } from "../long_command.ts";
import { duration, plural, type Screen } from "../output.ts";
import { whyUnsafeToStop } from "../safety.ts";
import {
  type ClusterView,
  groupIds,
  isPlaced,
  leaderOf,
  nodeOf,
  progressOf,
  whyAbsent,
  whyNoLeader,
} from "../view.ts";

/** Options of {@linkcode setVoters}. */
export interface SetVotersOptions extends GroupOptions {
  readonly voters: readonly number[];
  /** Time limit for new voters without progress, in ms. */
  readonly timeout: number;
  readonly dryRun?: boolean;
}

/** Changes the voters of groups, a few groups at a time. */
export async function setVoters(context: Context, options: SetVotersOptions): Promise<void> {
  const { voters, timeout, dryRun } = options;
  const { screen } = context;
  if (new Set(voters).size < voters.length) throw new UsageError("--voters names a node twice");
  const cluster = await context.cluster();
  for (const id of voters) cluster.node(id);
  const view = await cluster.ledView();
  const all = chosenGroups(view, options);
  const groups = all.filter((group) => !hasVoters(view, group, voters));
  const problem = whyNotStart(view, groups, voters);
  if (problem !== undefined) throw new Aborted(`nothing changed: ${problem}`);
  const changed = await changeGroups(
    { cluster, screen, dryRun },
    groups,
    (group) => changeVoters({ cluster, screen }, group, voters, timeout),
  );
  await screen.result({ voters, ...changed, dry_run: dryRun });
  checkChanged(changed, groups.length);
  const would = dryRun === true ? "would have" : "now have";
  const rest = all.length - groups.length;
  const had = rest === 0 ? "" : `; ${rest} already had them`;
  await screen.line(
    `${plural(changed.groups.length, "group")} ${would} the voters ${voters.join(", ")}${had}`,
  );
}

/** Changes the voters of one group, and waits for new ones as long as they make progress. */
async function changeVoters(
  { cluster, screen }: { readonly cluster: Cluster; readonly screen: Screen },
  group: number,
  voters: readonly number[],
  limitMs: number,
): Promise<void> {
  const giveUp = (why: string) => `no progress for ${duration(limitMs)}: ${why}`;
  await waitFor(screen, { limitMs, giveUp }, async () => {
    try {
      await cluster.atLeader(group, (leader) => leader.setVoters(group, voters));
    } catch (error) {
      if (!(error instanceof CallError) || error.code !== "not_caught_up") throw error;
      const figures = progressOf(await cluster.recentView(), voters);
      return { why: `group ${group}: ${error.message}`, figures };
    }
  });
}

/** Whether the group has exactly these voters, each with its current store. */
function hasVoters(view: ClusterView, group: number, voters: readonly number[]): boolean {
  const led = leaderOf(view, group)?.group;
  return led !== undefined && led.voters.length === voters.length &&
    voters.every((id) => {
      const store = nodeOf(view, id)?.groups.get(group)?.store_id;
      return led.voters.includes(id) && led.voter_stores[id] === store;
    });
}

/** Why the change should not start. */
function whyNotStart(
  view: ClusterView,
  groups: readonly number[],
  voters: readonly number[],
): string | undefined {
  for (const id of voters) {
    const node = nodeOf(view, id);
    if (node === undefined) return `node ${id} is not in the manifest`;
    if (node.metrics === undefined) return whyAbsent(node);
    if (node.metrics.stopping) return `node ${id} is shutting down`;
  }
  const without = groups.find((group) => leaderOf(view, group) === undefined);
  return without === undefined ? undefined : whyNoLeader(view, without);
}

/** Adds a node to groups as a replica that does not vote. */
export async function addLearner(context: Context, options: RoleOptions): Promise<void> {
  const { node } = options;
  await assignRole(context, options, "a learner", {
    has(view, group) {
      const led = leaderOf(view, group)?.group;
      if (led?.learners.includes(node) === true) return true;
      const store = nodeOf(view, node)?.groups.get(group)?.store_id;
      return led?.voters.includes(node) === true && led.voter_stores[node] === store;
    },
    assign: (leader, group) => leader.addLearner(group, node),
  });
}

/** Options of {@linkcode replaceNode}. */
export interface ReplaceNodeOptions {
  readonly node: number;
  /** Time limit for the new node without progress, in ms. */
  readonly timeout: number;
  readonly dryRun?: boolean;
}

/** Log entries that the other voters may be behind. */
const LAG_MAX = 1_000;

/**
 * Replaces a node that lost its data with the empty node at its address. In each group, this
 * removes the old member and adds the new one, first as a learner and then as a voter. If it stops
 * early, another run continues.
 */
export async function replaceNode(context: Context, options: ReplaceNodeOptions): Promise<void> {
  const { node: id, timeout, dryRun } = options;
  const { screen } = context;
  const cluster = await context.cluster();
  cluster.node(id);
  const view = await cluster.ledView();
  const groups = groupsToDo(view, id);
  const changed = await changeGroups(
    { cluster, screen, dryRun },
    groups,
    (group) => replaceIn({ cluster, screen }, group, id, timeout),
  );
  await screen.result({ node_id: id, ...changed, dry_run: dryRun });
  checkChanged(changed, groups.length);
  const would = dryRun === true ? "would be replaced" : "was replaced";
  await screen.line(
    groups.length === 0
      ? `node ${id} is already a voter in every group; nothing to replace`
      : `node ${id} ${would} in ${plural(changed.groups.length, "group")}`,
  );
}

/** Groups in which the new node does not vote yet. */
function groupsToDo(view: ClusterView, id: number): number[] {
  const node = nodeOf(view, id);
  if (node?.metrics === undefined) {
    throw new Aborted(`the new, empty node ${id} must be running first: ${node?.trouble}`);
  }
  const groups = groupIds(view);
  const withoutLeader = groups.find((group) => leaderOf(view, group) === undefined);
  if (withoutLeader !== undefined) throw new Aborted(whyNoLeader(view, withoutLeader));
  const isMemberOf = (group: number) => {
    const led = leaderOf(view, group)?.group;
    return led?.voters.includes(id) || led?.learners.includes(id);
  };
  if (!groups.some(isMemberOf)) {
    throw new CliError(
      `node ${id} is not a member of any group; use ursulactl set-voters to add it`,
    );
  }
  // If nodes only have some of the groups, the others don't matter for this node.
  return groups.filter((group) =>
    stageOf(view, group, id) !== "done" && (!isPlaced(node) || isMemberOf(group))
  );
}

async function replaceIn(
  { cluster, screen }: { readonly cluster: Cluster; readonly screen: Screen },
  group: number,
  id: number,
  timeoutMs: number,
): Promise<void> {
  const recent = await cluster.recentView();
  const view = leaderOf(recent, group) === undefined ? await cluster.ledView() : recent;
  // Only the leader says who else votes. Without that, the new node would become the only voter.
  const voters = leaderOf(view, group)?.group.voters;
  if (voters === undefined) throw new Aborted(whyNoLeader(view, group));
  const stage = stageOf(view, group, id);
  if (stage === "done") return;
  const node = nodeOf(view, id);
  if (voters.length === 1 && node !== undefined && isPlaced(node)) {
    // Naming two voters would cost another learner its copy. The cluster knows when they should vote.
    await cluster.atLeader(group, (leader) => leader.addLearner(group, id));
    return;
  }
  if (stage === "out") {
    // Look again before giving up: the problem may be a leadership that is moving.
    const problem = whyUnsafeToStop(view, id, LAG_MAX) &&
      whyUnsafeToStop(await cluster.ledView(), id, LAG_MAX);
    if (problem !== undefined) throw new Aborted(problem);
    await cluster.atLeader(group, (leader) => leader.addLearner(group, id));
  }
  const others = voters.filter((voter) => voter !== id);
  await changeVoters(
    { cluster, screen },
    group,
    [...others, id].sort((one, other) => one - other),
    timeoutMs,
  );
}

/** The state of a group: the new node is no member yet, a learner, or a voter. */
function stageOf(view: ClusterView, group: number, id: number): "out" | "learner" | "done" {
  const led = leaderOf(view, group)?.group;
  const store = nodeOf(view, id)?.groups.get(group)?.store_id;
  if (led?.voters.includes(id)) return led.voter_stores[id] === store ? "done" : "out";
  return led?.learners.includes(id) ? "learner" : "out";
}
