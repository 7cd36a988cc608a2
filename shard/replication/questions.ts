import type { Group, Unavailable, VersionUse } from "../../group/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { flag, list, optional, record, text, uint } from "../../stream/codec/fields.ts";
import { replicaFactsOf } from "../rpc/own_replicas.ts";
import { type FromPeer, toLeader, toReplica, type WithShard } from "../rpc/question.ts";
import type { RunningShard } from "../running_shard.ts";
import type { Shard } from "../shard.ts";
import type { GroupOrder, OrderResult } from "./orders.ts";

/** Questions about a group's members, and about the nodes that have it or should have it. */
export const MEMBER_QUESTIONS = {
  /**
   * Returns the group's members, its leader, and what blocks its move. `size` is the intended size.
   */
  members: toLeader(
    {},
    record({
      voters: list(text),
      learners: list(text),
      leader: text,
      obstacle: optional(record({ ms: uint, reason: text })),
      size: optional(record({ voters: uint, copies: uint })),
    }),
    (group, _, shard) => {
      const { voters, learners } = group.status().membership;
      const obstacle = shard.balancer.obstacleOf(group.id) ?? stalledLearner(group, shard);
      return {
        voters,
        learners,
        leader: group.member,
        ...obstacle && { obstacle: { ms: obstacle.ms, reason: obstacle.reason } },
        size: group.guard.recorded,
      };
    },
  ),
  /**
   * Asks group 0 for the placement table. The table is left out of the result if the caller
   * already has the current version, which it passes as `known`.
   */
  placement: toLeader(
    { known: uint },
    record({ version: uint, table: optional(text) }),
    ({ state: { placement: { version, table } } }, { known }) =>
      version === known ? { version } : { version, table },
  ),
  /** Whether this node has a replica of the group that can serve reads, and who leads it. */
  place: {
    by: "node",
    sent: {
      fields: record({}),
      result: record({
        serves: flag,
        leads: flag,
        leader: optional(text),
        zone: optional(text),
      }),
    },
    handle: (
      { shard, zone }: Pick<RunningShard, "shard" | "zone">,
      group: number,
      _fields: object,
    ) => replicaFactsOf(shard, group, zone),
  },
  /**
   * The command version that the group uses, and members that don't support `version`. If `begins` is
   * set and all support it, the group uses it from now on.
   */
  command_version: {
    sent: {
      fields: record({ version: uint, begins: flag }),
      result: record({ used: uint, outdated: list(text) }),
    },
    async handle(
      { shard }: WithShard,
      id: number,
      { version, begins }: { version: number; begins: boolean },
    ): Promise<VersionUse | Unavailable> {
      const group = shard.group(id);
      return await group.lead() ?? await group.versions.use(version, begins, group);
    },
  },
  /** An operator's order for this node's replica. */
  order: {
    ...toReplica((group, order: GroupOrder, { orders }): Promise<OrderResult> =>
      orders.run(group, order)
    ),
    changes: true,
  },
  /** A step of a RaftSnapshot's transfer from another node. The result is sent back as the reply. */
  install: toReplica((group, { from, bytes }: FromPeer, shard) =>
    shard.install(group, from, bytes)
  ),
  /**
   * Starts or stops draining the shard: handing its leaderships to other nodes. Returns how many
   * groups the shard still leads.
   */
  drain: {
    handle: (
      { shard }: WithShard,
      _: number,
      { draining }: { draining: boolean },
    ): Promise<number> => shard.drain(draining),
  },
} as const;

function stalledLearner(group: Group, shard: Shard): { ms: number; reason: string } | undefined {
  const { learners } = group.status().membership;
  for (const { member, stalled } of shard.facts(group.id).followers) {
    if (stalled === undefined || !learners.includes(member)) continue;
    const reason = `node ${nodeOf(member)} doesn't catch up: check its disk, CPU and network`;
    return { ms: Math.round(stalled.ms), reason };
  }
}
