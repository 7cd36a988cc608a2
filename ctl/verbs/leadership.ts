import type { Cluster } from "../cluster.ts";
import type { Context } from "../context.ts";
import { Aborted, CliError } from "../errors.ts";
import { long, UNFINISHED, waitFor } from "../long_command.ts";
import { plural } from "../output.ts";
import { DRY_RUN, GROUPS, NODE, type Verb } from "../verb.ts";
import { type ClusterView, leaderOf, leaderships, nodeOf } from "../view.ts";
import { assignRole, type RoleOptions } from "../groups.ts";

/** Options of {@linkcode drain}. */
export interface DrainOptions {
  readonly node: number;
  readonly dryRun?: boolean;
}

const ASK_EVERY_MS = 100;
/** Time limit without progress. */
const PROGRESS_MS_MAX = 15_000;

export const DRAIN_VERB: Verb = {
  synopsis: "drain",
  description: "transfer a node's leaderships to other nodes until it is undrained",
  options: [NODE, DRY_RUN],
  run: long(
    drain,
    ({ nodeOptions }, { node }) =>
      `node ${node} may be drained; to end that, run: ursulactl undrain --node ${node} ${nodeOptions}`,
  ),
};

/** Hands a node's leaderships to others until the node is undrained or stops. */
async function drain(context: Context, { node, dryRun }: DrainOptions): Promise<void> {
  const cluster = await context.cluster();
  if (dryRun === true) return await plan(context, cluster, node);
  const { screen } = context;
  const client = cluster.node(node);
  const giveUp = async (why: string) => {
    await client.undrain();
    return new Aborted(`${why}; the drain was undone`);
  };
  await waitFor(screen, { limitMs: PROGRESS_MS_MAX, giveUp, pollMs: ASK_EVERY_MS }, async () => {
    const { leaderships: left } = await client.drain();
    if (left === 0) return undefined;
    return { why: `node ${node} still leads ${plural(left, "group")}`, figures: [-left] };
  });
  await screen.result({ node_id: node, draining: true, leaderships: 0 });
  await screen.line(`node ${node} is drained and leads no group until you undrain or restart it`);
}

/** Prints what a drain would do. */
async function plan({ screen }: Context, cluster: Cluster, id: number): Promise<void> {
  cluster.node(id);
  const view = await cluster.view();
  const node = nodeOf(view, id);
  if (node?.metrics === undefined) throw new CliError(`node ${id}: ${node?.trouble}`);
  const moves = movesOf(view, id);
  await screen.result({ node_id: id, dry_run: true, leaderships: leaderships(node), moves });
  await screen.line(`node ${id} leads ${plural(leaderships(node), "group")}`);
  for (const { id: successor } of view.nodes) {
    const count = moves.filter(({ to }) => to === successor).length;
    if (count > 0) {
      await screen.line(`  ${plural(count, "group")} would move to node ${successor}`);
    }
  }
  const stuck = moves.filter(({ to }) => to === null).length;
  if (stuck > 0) {
    await screen.line(`  ${plural(stuck, "group")} would stay: no other voter is reachable`);
  }
}

/** Returns the groups that the node leads. For each, `to` is the most up-to-date other voter. */
function movesOf(view: ClusterView, id: number): { group: number; to: number | null }[] {
  const groups = Array.from(nodeOf(view, id)?.groups.values() ?? []);
  return groups.filter(({ leads }) => leads).map(({ id: group, voters, followers }) => {
    const successors = (followers ?? [])
      .filter(({ node_id, silent_ms }) => voters.includes(node_id) && silent_ms < 1_000)
      .sort((one, other) => other.match_index - one.match_index);
    return { group, to: successors[0]?.node_id ?? null };
  });
}

export const UNDRAIN_VERB: Verb = {
  synopsis: "undrain",
  description: "let a drained node lead groups again",
  options: [NODE, DRY_RUN],
  run: undrain,
};

/** Lets a node lead again. It gets its share of the groups back within half a minute. */
async function undrain(
  context: Context,
  { node, dryRun }: { readonly node: number; readonly dryRun?: boolean },
): Promise<void> {
  const client = (await context.cluster()).node(node);
  const { draining } = dryRun === true ? await client.metrics() : await client.undrain();
  await context.screen.result({ node_id: node, draining, dry_run: dryRun });
  const was = draining ? "is draining and would be undrained" : "is not draining";
  await context.screen.line(`node ${node} ${was}`);
}

export const TRANSFER_VERB: Verb = {
  synopsis: "transfer",
  description: "make a node the leader of groups",
  options: [NODE, ...GROUPS, DRY_RUN],
  run: long(transfer, UNFINISHED),
};

/** Makes a node the leader of groups. */
async function transfer(context: Context, options: RoleOptions): Promise<void> {
  const { node } = options;
  await assignRole(context, options, "the leader", {
    has: (view, group) => leaderOf(view, group)?.node.id === node,
    assign: async (leader, group) => {
      // On a retry, the first attempt may already have made this node the leader.
      if (leader.id !== node) await leader.transfer(group, node);
    },
  });
}
