/**
 * Divides a node's work among its shards. All of them serve clients, and the first ones, the
 * _owners_, also run its groups.
 *
 * @module
 */

import { type Config, isAlone } from "./config/mod.ts";

/** The options that decide the roles. Without `cluster`, the node runs alone. */
export type RolesConfig =
  & Pick<Config, "cores">
  & Partial<Pick<Config, "cluster" | "role" | "replicas" | "raftGroupCount">>;

/** The fraction of an append's CPU time that is spent in its group, as `shard-balance` measures it. */
const GROUP_PART = 1 / 4;
/** The same in a cluster, where one node handles the request, but all replicas apply the append. */
const REPLICATED_GROUP_PART = 3 / 8;

function groupPartOf({ cluster, role, replicas }: RolesConfig): number {
  const isSingle = cluster === undefined || isAlone(cluster);
  return isSingle || role === "reader" || replicas === 1 ? GROUP_PART : REPLICATED_GROUP_PART;
}

/**
 * Returns how many shards own groups. Each needs a journal, and a new data directory gets enough.
 *
 * A cluster's number is rounded down, because more owners sync and send smaller batches. With four
 * shards, a second owner costs more CPU in total, and hardly relieves the busiest thread.
 */
export function ownersOf(config: RolesConfig, journalCount: number = Infinity): number {
  const { cores, raftGroupCount = Infinity } = config;
  const wanted = Math.max(Math.ceil(cores * GROUP_PART), Math.floor(cores * groupPartOf(config)));
  return Math.min(wanted, journalCount, raftGroupCount);
}

/**
 * Returns how many client connections a shard should accept, relative to one without groups, so that
 * appends keep all shards equally busy.
 */
export function connectionWeightOf(shard: number, config: RolesConfig, owners: number): number {
  if (shard >= owners || owners === config.cores) return 1;
  return Math.max(0, 1 - groupPartOf(config) * config.cores / owners);
}

/** Returns a line for the log if the data directory has too few journals for the node's cores. */
export function journalsNotice(config: RolesConfig, journalCount: number): string | undefined {
  const wanted = ownersOf(config);
  if (journalCount >= wanted || config.role === "reader") return undefined;
  return `Raft groups run on only ${journalCount} of this node's ${config.cores} cores instead of ` +
    `${wanted}, because the number of journals was fixed at its first start; this limits write ` +
    "throughput until the node gets a new data directory (see docs/operations.md#add-cores)";
}
