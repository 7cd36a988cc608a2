import manifest from "../../deno.json" with { type: "json" };
import type { UpgradeFinished } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { Aborted } from "../errors.ts";
import { long } from "../long_command.ts";
import { plural, type Screen, table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { nodeProblem } from "../safety.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";
import { VERSION_HEAD, versionCells, versionsDiffer } from "../versions.ts";
import type { ClusterView } from "../view.ts";

/** The warning code with which a node reports that the cluster could use newer data formats. */
const UNFINISHED = "upgrade";
const ALREADY = "the upgrade was finished already";
/** The first release that can read each command version. */
const FIRST_RELEASE_WITH: Readonly<Record<number, string>> = { 24: "0.13.0", 25: "0.14.0" };

export const UPGRADE_VERB: Verb = {
  synopsis: "upgrade",
  description: "show which version each node runs, and whether the upgrade is finished",
  options: [
    flag("--finish", "switch to the new data formats; after this, you can't roll back"),
    DRY_RUN,
  ],
  run: long(
    upgrade,
    ({ nodeOptions }) =>
      `to see whether the upgrade is finished, run: ursulactl upgrade ${nodeOptions}`,
  ),
};

/** Shows the version of each node, or has the cluster use the formats of the newest one. */
async function upgrade(
  context: Context,
  { finish, dryRun }: { readonly finish?: boolean; readonly dryRun?: boolean },
): Promise<void> {
  if (finish !== true) return await show(context);
  const { screen } = context;
  const cluster = await context.cluster();
  const view = await cluster.ledView();
  const problem = whyUnfinishable(view);
  if (problem !== undefined) throw new Aborted(problem);
  await noteOlderNodes(screen, view);
  if (dryRun === true) {
    await screen.result({ finished: isFinished(view), dry_run: true });
    return await screen.line(
      isFinished(view) ? ALREADY : "all groups would begin to use new data formats",
    );
  }
  const finished = await askInTurn(cluster.nodes, (node) => node.finishUpgrade());
  await screen.result(finished);
  await screen.line(finished.groups === 0 ? ALREADY : describe(finished));
}

function describe({ groups, command_version }: UpgradeFinished): string {
  const release = FIRST_RELEASE_WITH[command_version];
  return `${plural(groups, "group")} now use new data formats; you can't roll back to older ` +
    `versions that lack them${release === undefined ? "" : `, but ${release} and later have them`}`;
}

async function show(context: Context): Promise<void> {
  const { screen } = context;
  const cluster = await context.cluster();
  const view = await cluster.view();
  const problem = whyUnfinishable(view);
  await screen.result({
    nodes: view.nodes.map(({ id, metrics }) => ({
      id,
      version: metrics?.version ?? null,
      commit: metrics?.commit ?? null,
      peer_protocol: metrics?.peer_protocol ?? null,
    })),
    finished: isFinished(view),
  });
  const rows = view.nodes.map(({ id, metrics }) => [`${id}`, ...versionCells(metrics)]);
  for (const line of table(["NODE", ...VERSION_HEAD], rows)) await screen.line(line);
  await screen.line(
    isFinished(view)
      ? "the upgrade is finished"
      : `the upgrade is not finished: ${problem ?? "run ursulactl upgrade --finish"}`,
  );
  if (problem === undefined) await noteOlderNodes(screen, view);
}

/** Warns if the nodes are older than ursulactl, as after an install without a restart. */
async function noteOlderNodes(screen: Screen, { nodes }: ClusterView): Promise<void> {
  const own = manifest.version, running = nodes[0]?.metrics?.version ?? own;
  if (running.localeCompare(own, "en", { numeric: true }) >= 0) return;
  await screen.note(
    `the nodes still run ${running}, so this concerns the upgrade to that release; to upgrade to ` +
      `${own}, install it, restart the nodes, and then run ursulactl upgrade --finish`,
  );
}

function isFinished(view: ClusterView): boolean {
  return whyUnfinishable(view) === undefined &&
    !view.nodes.some(({ metrics }) => metrics?.warnings?.some(({ code }) => code === UNFINISHED));
}

/** Why the cluster has to keep the formats of older versions. */
function whyUnfinishable(view: ClusterView): string | undefined {
  const members = view.nodes.flatMap(({ id, groups }) => [
    id,
    ...Array.from(groups.values(), ({ voters, learners }) => [...voters, ...learners]).flat(),
  ]);
  for (const id of new Set(members)) {
    const problem = nodeProblem(view, id);
    if (problem !== undefined) return problem;
  }
  return versionsDiffer(view) ? "the nodes run different versions" : undefined;
}
