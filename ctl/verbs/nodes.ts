import { Argument } from "commander";
import type { PlacementReport } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { long, waitFor } from "../long_command.ts";
import { parsePositive } from "../options.ts";
import { duration, plural, table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { DRY_RUN, flag, NODE, progressTimeout, type Verb } from "../verb.ts";
import { progressOf } from "../view.ts";

const HEAD = ["NODE", "ZONE", "ROLE", "STATE", " GROUPS", " PLANNED", " LEADS", "URL"];
/** How often to poll a node that is being removed. */
const POLL_MS = 1_000;

export const NODES_VERB: Verb = {
  synopsis: "nodes",
  description: "show how many groups each node has",
  options: [],
  run: nodes,
};

/** Shows which groups the nodes have. */
async function nodes(context: Context): Promise<void> {
  const { screen } = context;
  const cluster = await context.clusterToInspect();
  const report = await askInTurn(cluster.nodes, (node) => node.placement());
  await screen.result(report);
  if (report.replicas === null) {
    return await screen.line("every node has all groups; ursulactl replicas changes that");
  }
  const rows = report.nodes.map((node) => [
    `${node.node_id}`,
    node.zone || "-",
    node.role,
    node.state,
    `${node.groups}`,
    `${node.groups_planned}`,
    `${node.leads}`,
    node.url,
  ]);
  for (const line of table(HEAD, rows)) await screen.line(line);
  for (const line of remarksOf(report)) await screen.line(line);
}

function remarksOf(report: PlacementReport): string[] {
  const { replicas, moving, moves = [], groups_short, groups_in_one_zone, nodes_max } = report;
  const count = report.nodes.filter(({ role }) => role === "full").length;
  return [
    `each group is on ${replicas} nodes`,
    moving > 0 ? `${plural(moving, "group")} on the way to other nodes` : "",
    ...moves.map(({ reason, groups }) => `  ${groups} ${reason}`),
    groups_short > 0 ? `${plural(groups_short, "group")} with too few nodes` : "",
    groups_in_one_zone > 0
      ? `${plural(groups_in_one_zone, "group")} with several nodes in one zone`
      : "",
    count > nodes_max
      ? `${
        count - nodes_max
      } nodes have nothing to do: there are too few groups, and their number ` +
        "can't change"
      : "",
  ].filter((line) => line !== "");
}

/** Options of {@linkcode removeNode}. */
export interface RemoveNodeOptions {
  readonly node: number;
  readonly undo?: boolean;
  /** Time limit without progress, in ms. */
  readonly timeout: number;
  readonly dryRun?: boolean;
}

export const REMOVE_NODE_VERB: Verb = {
  synopsis: "remove-node",
  description: "move a node's groups to other nodes, so that it can be removed",
  options: [
    NODE,
    flag("--undo", "cancel the removal and keep the node"),
    progressTimeout(300),
    DRY_RUN,
  ],
  run: long(
    removeNode,
    () =>
      "the groups keep moving; run this again to wait for them, or with --undo to keep the node",
  ),
};

/** Moves a node's groups to other nodes, and waits until the node can be shut down. */
export async function removeNode(context: Context, options: RemoveNodeOptions): Promise<void> {
  const { node: id, undo = false, timeout, dryRun = false } = options;
  const { screen } = context;
  const cluster = await context.cluster();
  const { nodes } = cluster;
  const others = nodes.filter((node) => node.id !== id);
  const asked = others.length > 0 ? others : nodes;
  const stateOf = (report: PlacementReport) => report.nodes.find(({ node_id }) => node_id === id);
  let report = await askInTurn(asked, (node) => node.placement());
  const before = stateOf(report);
  if (before === undefined) {
    throw new CliError(
      report.replicas === null
        ? "every node has all groups; to remove one, take it out of the others' --raft-peer"
        : `there is no node ${id}`,
    );
  }
  if (!dryRun) report = await askInTurn(asked, (node) => node.setLeaving(id, !undo));
  const isPending = () => (stateOf(report)?.state ?? "removable") !== "removable";
  const giveUp = (why: string) =>
    `no progress for ${duration(timeout)}: ${why}; the cluster keeps trying, so run this again ` +
    "to wait, or with --undo to keep the node";
  if (!undo && !dryRun && isPending()) {
    await waitFor(screen, { limitMs: timeout, giveUp, pollMs: POLL_MS }, async () => {
      report = await askInTurn(asked, (node) => node.placement());
      if (!isPending()) return undefined;
      const groups = stateOf(report)?.groups ?? 0;
      const moves = (report.moves ?? []).map(({ reason, groups }) => `; ${groups} ${reason}`);
      const why = `node ${id} still has ${plural(groups, "group")}${moves.join("")}`;
      // Count progress anywhere in the cluster, because this node's groups may be waiting for other
      // groups to move, or may be large.
      const view = await cluster.view();
      return { why, figures: [-groups, -report.moving, ...progressOf(view)], atMs: view.atMs };
    });
  }
  await screen.result({ ...report, dry_run: dryRun });
  const would = dryRun ? "would get" : "gets";
  await screen.line(
    undo
      ? `node ${id} stays, and ${would} groups again`
      : dryRun
      ? `${plural(before.groups, "group")} would move away from node ${id}`
      : stateOf(report) === undefined
      ? `node ${id} is forgotten`
      : `node ${id} has no groups any more: you can stop it, then run this again to forget it, ` +
        "which works once it has been off for 15 seconds",
  );
  if (undo) return;
  const { length } = report.nodes.filter(({ node_id, role, state }) =>
    node_id !== id && role === "full" && (state === "active" || state === "absent")
  );
  if (length < (report.replicas ?? 0)) {
    await screen.line(
      `this leaves ${plural(length, "node")} for ${report.replicas} replicas`,
      "yellow",
    );
  }
  if (dryRun) return;
  await screen.line(
    `if a node's --join names only node ${id}, change it: such a node still restarts with its ` +
      "data, but can't join again without its data",
  );
}

export const REPLICAS_VERB: Verb = {
  synopsis: "replicas",
  description: "set the replication factor",
  options: [
    new Argument("<count>", "3 replicas survive the loss of one node, 5 of two").argParser(
      parsePositive,
    ),
    DRY_RUN,
  ],
  run: replicas,
};

/** Sets how many nodes have each group. */
async function replicas(
  context: Context,
  count: number,
  { dryRun = false }: { readonly dryRun?: boolean },
): Promise<void> {
  const { screen } = context;
  const { nodes } = await context.cluster();
  const report = await askInTurn(
    nodes,
    (node) => dryRun ? node.placement() : node.setReplicas(count),
  );
  await screen.result({ ...report, dry_run: dryRun });
  await screen.line(
    `each group ${dryRun ? "would get" : "gets"} ${plural(count, "node")}; ursulactl nodes shows ` +
      "how far this is",
  );
}
