import type { LogLine } from "../../io/mod.ts";
import { FsColdStore, MemoryColdStore } from "../../storage/cold/mod.ts";
import { HeldStore } from "../cold/held_store.ts";
import type { ColdTier } from "../cold/tier.ts";
import type { ShardIo, ShardSetup } from "../setup.ts";
import { GroupBackups } from "./group_backups.ts";
import { OwnBackups } from "./own_backups.ts";
import { RescueStore } from "./rescue_store.ts";

/** Folder in the data directory for backups of a node without cold storage. */
const FOLDER = "backups";
/** Maximum duration of a backup without a shared store. */
const OWN_MS = 3_600_000;

/**
 * Sets up backups of a shard's groups; undefined if they are disabled. Without cold storage, states
 * are kept in the data directory (in memory with `--raft-memory`) until they are copied out.
 */
export function openGroupBackups(
  { backups, cold, directory, hotBytesMax, rescueLimit }: ShardSetup,
  { clock, random, disk }: ShardIo,
  groups: readonly number[],
  tier: ColdTier | undefined,
  log: LogLine,
): GroupBackups | undefined {
  if (backups === undefined) return undefined;
  const { formation } = backups;
  const common = { formation, clock, random };
  if (tier?.store.isShared && cold !== undefined) {
    const { store, users } = tier;
    return new GroupBackups({ ...common, store, users, own: undefined, keepsMs: cold.keepsMs });
  }
  const held = tier?.held ?? new HeldStore(
    directory === undefined
      ? new MemoryColdStore()
      : new FsColdStore({ disk, random, root: `${directory}/${FOLDER}` }),
  );
  // Without its directory, a node takes no writes, which frees as much memory as hot data may use.
  const store = new RescueStore(held, hotBytesMax, rescueLimit);
  const own = new OwnBackups(store, formation, groups, clock, log);
  // `held` defers the deletion of the objects that a backup needs until they are copied.
  return new GroupBackups({ ...common, store, users: undefined, own, keepsMs: OWN_MS });
}
