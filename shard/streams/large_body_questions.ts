import { type CommandResult, joinBody } from "../../group/mod.ts";
import { everyMember } from "../../raft/mod.ts";
import { byteString, list, optional, record, text, uint } from "../../stream/codec/fields.ts";
import { appendId, decode, storedAppend } from "../../stream/mod.ts";
import { REPLY_NO } from "../cold/requests.ts";
import type { EarlyCommand } from "../rpc/early_bodies.ts";
import { type FromPeer, toLeader, toReplica, type WithShard } from "../rpc/question.ts";
import type { Shard } from "../shard.ts";
import { streamFacts } from "./fields.ts";

/** The steps of a command whose body is so large that it is sent to the voters first. */
export const LARGE_BODY_QUESTIONS = {
  /**
   * Returns the voters that need a large body before its command, or the stored result if the
   * append is a duplicate. Rejects an append if there is no room for it.
   */
  large_body: toLeader(
    { append: optional(record(appendId)) },
    record({
      voters: list(text),
      leader: text,
      facts: optional(streamFacts),
      producer: optional(record({ epoch: uint, seq: uint })),
    }),
    (group, { append }, shard) => {
      const { state, member, core: { membership } } = group;
      const stored = append && storedAppend(state, append);
      // Only a new append is checked for room here. Other commands have limits of their own.
      const refusal = append === undefined || stored !== undefined
        ? undefined
        : shard.room.refusal(group.id) ?? shard.cold?.refusal(group);
      if (refusal !== undefined) return refusal;
      const voters = [...everyMember({ ...membership, learners: [] })];
      return { voters, leader: member, facts: stored?.facts, producer: stored?.producer };
    },
  ),
  /** Receives a body ahead of its command. The result is sent back as the reply. */
  body: toReplica((_, { from, bytes }: FromPeer, shard) =>
    shard.bodies?.receive(from, bytes) ?? REPLY_NO
  ),
  /** Proposes a command whose body has arrived before it. */
  propose_early: {
    sent: {
      fields: record({ head: byteString, node: uint, id: uint, heldBy: list(text) }),
      result: { accepts: () => true },
    },
    changes: true,
    handle: ({ shard }: WithShard, group: number, early: EarlyCommand): Promise<CommandResult> =>
      new Promise((resolve) => proposeEarly(shard, group, early, resolve)),
  },
} as const;

/** Proposes a command whose body has arrived before it. */
function proposeEarly(
  shard: Shard,
  group: number,
  { head, node, id, heldBy }: EarlyCommand,
  done: (result: CommandResult) => void,
): void {
  const body = shard.owns(group) ? shard.bodies?.use(node, id) : undefined;
  // Without the body, return a retryable error. The sending node can send it again.
  if (body === undefined) return done({ unavailable: "not_leader" });
  const { slab, start, end } = joinBody(head, body).space;
  const { command } = decode(slab, start, end);
  shard.propose(group, command, done, { ...body, receivedBy: new Set(heldBy) });
}
