import type { NodeClient } from "../client.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { checkGroups, chosenGroups, type GroupOptions } from "../groups.ts";
import { long, UNFINISHED } from "../long_command.ts";
import { parseNodeId } from "../options.ts";
import { plural, table } from "../output.ts";
import { DRY_RUN, flag, GROUPS, type Verb } from "../verb.ts";
import { nodeOf } from "../view.ts";

/** Options of {@linkcode snapshot}. */
export interface ReplicaOptions extends GroupOptions {
  /** Only on this node. @default on all nodes */
  readonly node?: number;
  readonly dryRun?: boolean;
}

const ONE_NODE = flag("--node <n>", "only on this node (default: on every node)").argParser(
  parseNodeId,
);

export const SNAPSHOT_VERB: Verb = {
  synopsis: "snapshot",
  description: "take Raft snapshots now",
  options: [ONE_NODE, ...GROUPS, DRY_RUN],
  run: long(snapshot, UNFINISHED),
};

/** Takes Raft snapshots. */
async function snapshot(context: Context, options: ReplicaOptions): Promise<void> {
  await onReplicas(context, options, "SNAPSHOT AT", "index", async (node, group) => {
    return (await node.snapshot(group)).index;
  });
}

/** Calls `act` for each chosen replica, and prints the log indexes that it returns. */
async function onReplicas(
  context: Context,
  options: ReplicaOptions,
  title: string,
  field: string,
  act: (node: NodeClient, group: number) => Promise<number>,
): Promise<void> {
  checkGroups(options);
  const { screen } = context;
  const cluster = await context.cluster();
  const nodes = options.node === undefined ? cluster.nodes : [cluster.node(options.node)];
  const view = await cluster.view();
  const silent = nodes.map(({ id }) => nodeOf(view, id))
    .find((node) => node?.metrics === undefined);
  if (silent !== undefined) throw new CliError(`node ${silent.id}: ${silent.trouble}`);
  const groups = chosenGroups(view, options);
  const found: { node_id: number; group: number; index: number | null }[] = [];
  const total = groups.length * nodes.length;
  for (const node of nodes) {
    const ownGroups = groups.filter((group) => nodeOf(view, node.id)?.groups.has(group));
    await cluster.each(ownGroups, async (group) => {
      const index = options.dryRun === true ? null : await act(node, group);
      found.push({ node_id: node.id, group, index });
      screen.progress(`${found.length} of ${total} replicas`);
    });
  }
  found.sort((one, other) => one.group - other.group || one.node_id - other.node_id);
  const replicas = found.map(({ node_id, group, index }) => ({ node_id, group, [field]: index }));
  await screen.result({ replicas, dry_run: options.dryRun });
  if (options.dryRun === true) return await screen.line(plural(found.length, "replica"));
  const rows = found.map(({ node_id, group, index }) => [`${group}`, `${node_id}`, `${index}`]);
  for (const line of table([" GROUP", " NODE", ` ${title}`], rows)) await screen.line(line);
}

export const PURGE_VERB: Verb = {
  synopsis: "purge",
  description: "delete log entries that a Raft snapshot already covers",
  options: [ONE_NODE, ...GROUPS, DRY_RUN],
  run: long(purge, UNFINISHED),
};

/** Deletes log entries that the Raft snapshots of replicas cover. */
async function purge(context: Context, options: ReplicaOptions): Promise<void> {
  await onReplicas(context, options, "LOG BEGINS AT", "first_index", async (node, group) => {
    return (await node.purge(group)).first_index;
  });
}
