/**
 * Asks a group's leader which commands it takes. One of the last release ignores new fields, and
 * doesn't answer a new type of command.
 *
 * @module
 */

import type { Unavailable, VersionUse } from "../../group/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { type Command, COMMAND_VERSION_MIN, versionFor } from "../../stream/mod.ts";

/** For each shard, the version that each group is known to use. A group never goes back. */
const USED = new WeakMap<GroupAccess, Map<number, number>>();

/** Returns the version that a group uses at least, and its members that don't support `version`. */
export async function askVersion(
  access: GroupAccess,
  group: number,
  version: number,
): Promise<VersionUse | Unavailable> {
  const known = USED.getOrInsertComputed(access, () => new Map()), used = known.get(group) ?? 0;
  if (used >= version) return { used, outdated: [] };
  const use = await access.ask(group, "command_version", { version, begins: false });
  if ("used" in use) known.set(group, use.used);
  return use;
}

/** Returns why a command must not be sent to its group yet, if it mustn't. */
export async function refuseIfTooNew(
  access: GroupAccess,
  group: number,
  command: Command,
): Promise<{ readonly refused: "upgrade_unfinished" } | Unavailable | undefined> {
  const version = versionFor(command);
  if (version <= COMMAND_VERSION_MIN) return undefined;
  const use = await askVersion(access, group, version);
  if ("unavailable" in use) return use;
  return use.outdated.length > 0 ? { refused: "upgrade_unfinished" } : undefined;
}
