import type { Group } from "../../group/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { list, optional, record, text, uint } from "../../stream/codec/fields.ts";
import { toLeader } from "../rpc/question.ts";
import type { Shard } from "../shard.ts";

/** Questions about the nodes that have a group. */
export const MEMBER_QUESTIONS = {
  /** The group's members, its leader, and why it doesn't get to other nodes. */
  members: toLeader(
    {},
    record({
      voters: list(text),
      learners: list(text),
      leader: text,
      obstacle: optional(record({ ms: uint, reason: text })),
    }),
    (group, _, shard) => {
      const { voters, learners } = group.status().membership;
      const obstacle = shard.balancer.obstacleOf(group.id) ?? stalledLearner(group, shard);
      return { voters, learners, leader: group.member, ...obstacle && { obstacle } };
    },
  ),
  /** The table of nodes and groups, in group 0; without its text if `known` is the present version. */
  placement: toLeader(
    { known: uint },
    record({ version: uint, table: optional(text) }),
    ({ state: { placement: { version, table } } }, { known }) =>
      version === known ? { version } : { version, table },
  ),
} as const;

function stalledLearner(group: Group, shard: Shard): { ms: number; reason: string } | undefined {
  const { learners } = group.status().membership;
  for (const { member, stalled } of shard.facts(group.id).followers) {
    if (stalled === undefined || !learners.includes(member)) continue;
    const reason = `node ${nodeOf(member)} doesn't catch up: check its disk, CPU and network`;
    return { ms: Math.round(stalled.ms), reason };
  }
}
