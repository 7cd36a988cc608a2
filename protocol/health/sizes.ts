/**
 * Compares the voters and copies that groups have with those that they should have. This is for
 * clusters whose members all run.
 *
 * @module
 */

import type { Health } from "../admin/schemas/monitoring.ts";
import { ctlCommand, startCommands } from "./commands.ts";
import type { GroupHealth } from "./groups.ts";
import type { ClusterState } from "./health.ts";
import { has, inOrder, named, say, some } from "./words.ts";

/** With this many voters, a group survives the loss of one. */
const VOTERS_SAFE = 3;

/** Reports groups with too few voters or replicas. Returns undefined if there are none. */
export function shortage(
  cluster: ClusterState,
  groups: readonly GroupHealth[],
): Health | undefined {
  const short = groups.filter(isShort);
  if (short.length === 0) return undefined;
  const what = `${some(short, groups)} ${has(short)} too few voters or replicas`;
  const needed = neededIn(short);
  const but = `Writes continue, but ${
    needed.length === 0 ? what : `${what}, so ${lossOf(needed)}`
  }`;
  const learners = short.flatMap(({ learners }) => learners);
  const copying = inOrder(learners.filter(({ hasCopy }) => !hasCopy).map(({ id }) => id));
  if (isPlaced(cluster)) return placedShortage(cluster, groups, short, { but, needed, copying });
  // Without a placement table, nothing promotes a learner to voter once `replace-node` has exited.
  // So the operator has to act on any learner that is left.
  const ids = inOrder(learners.map(({ id }) => id));
  if (ids.length === 0) {
    return say("too_few_copies", `${but}. Give them more voters.`, needed, setVoters(cluster));
  }
  const help = `The replacement of ${named(ids)} isn't finished. Unless the command is still ` +
    "running, run it again.";
  const commands = ids.map((id) => ctlCommand(`replace-node --node ${id}`, cluster.manifest));
  return say(
    copying.length > 0 ? "catching_up" : "too_few_copies",
    `${but}. ${help}`,
    ids,
    commands,
  );
}

/**
 * Reports too few voters or replicas in a cluster with a placement table, which assigns groups to
 * nodes automatically. The text in `but` is the start of the report's sentence.
 */
function placedShortage(
  cluster: ClusterState,
  groups: readonly GroupHealth[],
  short: readonly GroupHealth[],
  { but, needed, copying }: { but: string; needed: number[]; copying: number[] },
): Health {
  const copied = `replicated them (${Math.floor(100 * (1 - short.length / groups.length))} %).`;
  if (copying.length > 0) {
    const help = `Wait until ${named(copying)} ${has(copying)} ${copied}`;
    return say("catching_up", `${but}. ${help}`, needed);
  }
  const copiesOf = (all: readonly GroupHealth[]) =>
    Math.max(...all.map(({ intended }) => intended.copies));
  const down = cluster.nodes.filter(({ id, absence }) =>
    absence === "down" && cluster.wanted?.includes(id) !== false
  );
  const ids = down.map(({ id }) => id), starts = startCommands(down, cluster.seenFrom);
  if (nodesThatTakeGroups(cluster).length < copiesOf(short)) {
    const start = ids.length === 0 ? "" : `start ${named(ids)}, `;
    const help = `Each should be on ${copiesOf(short)} nodes: ${start}add a node, or lower the ` +
      "replication factor.";
    return say("too_few_copies", `${but}. ${help}`, needed, starts);
  }
  if (short.some(({ isPlanTooSmall }) => isPlanTooSmall)) {
    // Suggest the largest intended size, so that no group loses a replica.
    const most = copiesOf(groups);
    const help = "A change of voters or replicas isn't finished. Unless the command is still " +
      `running, run it again, or ask for ${most} replicas.`;
    const commands = [...starts, ctlCommand(`replicas ${most}`, cluster.manifest)];
    return say("too_few_copies", `${but}. ${help}`, needed, commands);
  }
  // Ask to start the nodes that are down: the placement table may assign the missing replicas to
  // one of them, even if enough other nodes are up.
  const wait = ids.length === 0 ? "Wait" : `Start ${named(ids)}, and wait`;
  return say("catching_up", `${but}. ${wait} until other nodes have ${copied}`, needed, starts);
}

/**
 * Reports the nodes whose loss would stop writes, although all groups have their intended size.
 * Returns undefined for a single server, or if there is no such node.
 */
export function fragility(
  cluster: ClusterState,
  groups: readonly GroupHealth[],
): Health | undefined {
  const few = groups.filter(({ voters }) => voters.length < VOTERS_SAFE);
  const { length } = runningIn(cluster);
  if (few.length === 0 || length < 2) return undefined;
  const needed = neededIn(few);
  const but = `Everything works, but ${lossOf(needed)}`;
  const eligibleNodes = nodesThatTakeGroups(cluster).length;
  if (eligibleNodes < VOTERS_SAFE) {
    const when = eligibleNodes < length
      ? "With three nodes that store groups"
      : "From a third node on";
    return say("ok", `${but}. ${when}, the cluster survives it.`, needed);
  }
  const why = `${some(few, groups)} ${
    few.length === 1 ? "was" : "were"
  } given fewer than three voters`;
  const commands = isPlaced(cluster)
    ? [ctlCommand(`replicas ${VOTERS_SAFE}`, cluster.manifest)]
    : setVoters(cluster);
  return say(
    "ok",
    `${but}, because ${why}. With three, the cluster survives it.`,
    needed,
    commands,
  );
}

function isShort({ voters, learners, intended }: GroupHealth): boolean {
  const copies = voters.length + learners.filter(({ hasCopy }) => hasCopy).length;
  return voters.length < intended.voters || copies < intended.copies;
}

/** Whether the cluster has a placement table, so that groups move automatically. */
function isPlaced({ nodes }: ClusterState): boolean {
  return nodes.some(({ metrics }) => typeof metrics?.groups_elsewhere === "number");
}

function runningIn({ nodes }: ClusterState): number[] {
  return nodes.filter(({ absence }) => absence !== "down" && absence !== "forming")
    .map(({ id }) => id);
}

/**
 * The running nodes that groups can be assigned to. This excludes nodes that only serve readers,
 * and those that are being removed.
 */
function nodesThatTakeGroups({ nodes }: ClusterState): number[] {
  return runningIn({ nodes: nodes.filter(({ metrics }) => metrics?.takes_groups !== false) });
}

/** Returns the voters of those groups that are too small to survive the loss of a voter. */
function neededIn(groups: readonly GroupHealth[]): number[] {
  const few = groups.filter(({ voters }) => voters.length < VOTERS_SAFE);
  return inOrder(few.flatMap(({ voters }) => voters.map(({ id }) => id)));
}

function lossOf(ids: readonly number[]): string {
  return `the loss of ${ids.length > 1 ? "one of " : ""}${named(ids)} would stop writes`;
}

/** The command that lets all running nodes vote. */
function setVoters(cluster: ClusterState): string[] {
  return [ctlCommand(`set-voters --voters ${runningIn(cluster).join(",")}`, cluster.manifest)];
}
