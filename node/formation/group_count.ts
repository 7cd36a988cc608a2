/**
 * Decides a node's number of Raft groups. A stream's group depends on that number, so it belongs to
 * the data. A profile or the default only chooses it for a new data directory.
 *
 * @module
 */

import type { LogLine } from "../../io/mod.ts";
import { type Identity, readIdentity } from "../../storage/identity.ts";
import type { Config } from "../config/mod.ts";
import { EarlyRecovery } from "../recovery/early_recovery.ts";
import type { Io } from "../runtime.ts";
import { isUnused } from "./node_data.ts";
import { identitySetAside } from "./old_data.ts";

/**
 * Returns the configuration with the number of groups that the node's data has, or the data that it
 * recovers. An explicit number stays, so that the start refuses it if it differs.
 */
export async function withStoredGroupCount(config: Config, io: Io, log: LogLine): Promise<Config> {
  if (config.hasUsualGroupCount !== true || config.raftMemory) return config;
  // The start reads the same files again, and reports what is wrong with them.
  const raftGroupCount = await storedCountOf(config, io).catch(() => undefined);
  if (raftGroupCount === undefined || raftGroupCount === config.raftGroupCount) return config;
  // A node that joins asks its cluster.
  if (config.cluster.join === undefined) {
    log(
      `the data has ${raftGroupCount} Raft groups, so this node uses that number instead of ` +
        `${config.raftGroupCount}; replacement nodes and a rollback need --raft-group-count ` +
        raftGroupCount,
    );
  }
  return { ...config, raftGroupCount };
}

async function storedCountOf(config: Config, io: Io): Promise<number | undefined> {
  const found = await readIdentity(io.disk, config.dataDir);
  if (found !== undefined && !isUnused(found)) return found.groupCount;
  return await countOfSource(config, io, found) ??
    (await identitySetAside(config, io.disk))?.groupCount;
}

async function countOfSource(
  config: Config,
  io: Io,
  found: Identity | undefined,
): Promise<number | undefined> {
  if (config.recover === undefined) return undefined;
  const early = await EarlyRecovery.open(config, io, () => {}, found?.formation);
  return await early.recovery?.groupCountOfSource().finally(() => early.close());
}
