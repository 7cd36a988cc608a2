/**
 * Which groups have a replica on this node that leads, follows a leader, or can serve reads.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import type { MemberId } from "../../raft/mod.ts";
import type { Shard } from "../shard.ts";

/** The status that a node reports for its replica of a group. */
export interface ReplicaFacts {
  /** Whether it can serve reads. */
  readonly serves: boolean;
  readonly leads: boolean;
  readonly leader?: MemberId | undefined;
  /** Zone of the node. */
  readonly zone?: string | undefined;
}

/** The replica of a group, if it leads or has a leader. */
export function replicaWithLeader(shard: Shard, group: number): Group | undefined {
  if (!shard.owns(group)) return undefined;
  const replica = shard.group(group);
  return replica.leads || shard.hearsLeader(replica, shard.nowMs) ? replica : undefined;
}

/** Whether there is a replica of the group that can serve reads. */
export function serves(shard: Shard, group: number): boolean {
  const replica = replicaWithLeader(shard, group);
  if (replica?.caughtUp !== true) return false;
  // A leader always serves reads, even if it is impaired, because it may have the only replica. An
  // impaired leader hands the group over if it can.
  if (replica.leads) return true;
  const keepsUp = !shard.hangs && replica.hasRoom && !replica.waitsForTables;
  return keepsUp && replica.damage === undefined && !shard.fitness.isWorseThan(replica.core.leader);
}

/** Returns what other nodes need to choose a replica. @param zone this node's zone */
export function replicaFactsOf(
  shard: Shard,
  group: number,
  zone: string | undefined,
): ReplicaFacts {
  const replica = replicaWithLeader(shard, group);
  if (replica === undefined) return { serves: false, leads: false };
  const isServing = serves(shard, group);
  const { leads, core: { leader } } = replica;
  return { serves: isServing, leads: isServing && leads, leader, zone };
}
