import { isUnavailable, type Unavailable, UNKNOWN } from "../group/mod.ts";
import type { UpgradeFinished } from "../protocol/mod.ts";
import type { GroupAccess, ResultOf } from "../shard/mod.ts";
import { nodeOf } from "../storage/member.ts";
import { COMMAND_VERSION } from "../stream/mod.ts";
import { allGroups } from "./routing/cluster.ts";

/** The part of a node that is needed to finish an upgrade. */
export interface UpgradingNode {
  readonly access: Pick<GroupAccess, "groupCount" | "ask">;
}

/** Why an upgrade can't be finished yet. */
export interface UpgradeRefused {
  readonly refused: "node_outdated";
  /** Nodes that don't support the newest formats, or don't say so. */
  readonly nodes: readonly number[];
  readonly message: string;
}

type VersionUse = ResultOf<"command_version">;

/**
 * Makes all groups use the newest formats of this release. Releases that don't know them can't read
 * the data afterwards. Repeating this is safe.
 *
 * @returns {@linkcode Unavailable} if a group has no leader; others may use the newest formats then
 */
export async function finishUpgrade(
  node: UpgradingNode,
): Promise<UpgradeFinished | UpgradeRefused | Unavailable> {
  // Check all groups first. If one can't upgrade, a rollback must stay possible for all.
  const asked = await askAll(node, false);
  if (!Array.isArray(asked)) return asked;
  const begun = await askAll(node, true);
  // Other groups may have upgraded, which already rules out a rollback.
  if (!Array.isArray(begun)) return isUnavailable(begun) ? UNKNOWN : begun;
  const groups = asked.filter(({ used }) => used < COMMAND_VERSION).length;
  return { command_version: COMMAND_VERSION, groups };
}

async function askAll(
  node: UpgradingNode,
  begins: boolean,
): Promise<VersionUse[] | UpgradeRefused | Unavailable> {
  const groups = allGroups(node.access);
  const results = await Promise.all(groups.map((group) => ask(node.access, group, begins)));
  const uses = results.filter((result): result is VersionUse => !isUnavailable(result));
  const outdated = new Set(uses.flatMap(({ outdated }) => outdated.map(nodeOf)));
  if (outdated.size > 0) return refusal([...outdated].sort((one, other) => one - other));
  return results.find(isUnavailable) ?? uses;
}

async function ask(
  access: UpgradingNode["access"],
  group: number,
  begins: boolean,
): Promise<VersionUse | Unavailable> {
  const fields = { version: COMMAND_VERSION, begins };
  const result = await access.ask(group, "command_version", fields);
  const isUnknown = isUnavailable(result) && result.unavailable === "outcome_unknown";
  return isUnknown ? await access.ask(group, "command_version", fields) : result;
}

function refusal(nodes: readonly number[]): UpgradeRefused {
  const [verb, them] = nodes.length === 1 ? ["runs", "it"] : ["run", "them"];
  const message = `node ${nodes.join(" and ")} ${verb} an older version of Ursula, or can't be ` +
    `reached; upgrade and start ${them} first`;
  return { refused: "node_outdated", nodes, message };
}
