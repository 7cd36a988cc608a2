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

/** The fraction of an append's CPU time that is spent in its group. */
const GROUP_PART = 1 / 4;
/** The same in a cluster, where one node handles the request, but all replicas apply the append. */
const REPLICATED_GROUP_PART = 3 / 8;
/** In a cluster, half of the shards own groups, up to this many. Each syncs a journal of its own. */
const HALF_OWNERS_MAX = 8;
/** The usual numbers of voters. */
const VOTER_COUNTS = [3, 5];

function isReplicated({ cluster, role, replicas }: RolesConfig): boolean {
  return cluster !== undefined && !isAlone(cluster) && role !== "reader" && replicas !== 1;
}

function groupPartOf(config: RolesConfig): number {
  return isReplicated(config) ? REPLICATED_GROUP_PART : GROUP_PART;
}

/** Returns how many shards own groups. Each needs a journal, and a new data directory gets enough. */
export function ownersOf(config: RolesConfig, journalCount: number = Infinity): number {
  const wanted = isReplicated(config) ? clusterOwnersOf(config) : busyOwnersOf(config);
  return Math.min(wanted, journalCount, config.raftGroupCount ?? Infinity);
}

/**
 * Returns how many shards the groups would keep busy if those did nothing else. This many owners can
 * use their full limits at once; see `owner_limits.ts`.
 */
export function busyOwnersOf(config: RolesConfig): number {
  const { cores } = config;
  return Math.max(Math.ceil(cores * GROUP_PART), Math.floor(cores * groupPartOf(config)));
}

/**
 * A full owner makes all other shards wait, so there are more owners than the groups keep busy, and
 * requests fill the rest of their time.
 *
 * A group's number selects both its owner and its leader. So if the owners were a multiple of the
 * voters, some of them would lead all their groups, and the others none.
 */
function clusterOwnersOf(config: RolesConfig): number {
  const least = busyOwnersOf(config);
  const wanted = Math.max(least, Math.min(config.cores / 2, HALF_OWNERS_MAX));
  const isEven = (owners: number) => VOTER_COUNTS.every((voters) => owners % voters !== 0);
  let above = Math.ceil(wanted), below = Math.floor(wanted);
  while (!isEven(above)) above++;
  while (below >= least && !isEven(below)) below--;
  return below >= least && wanted - below < above - wanted ? below : above;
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
