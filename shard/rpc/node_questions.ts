import type { MemberId } from "../../raft/mod.ts";
import { REPLY_NO } from "../cold/requests.ts";
import type { PlaneFacts, ShardFacts } from "../facts.ts";
import type { GroupOrder, OrderResult } from "../replication/orders.ts";
import { toReplica } from "./question.ts";
import type { RunningShard } from "../running_shard.ts";
import type { NodeTask } from "../setup.ts";
import type { StreamKey } from "../../stream/mod.ts";
import type { BusyStreamList } from "../../protocol/mod.ts";

const NO_STORE = { failed: "not_found", message: "this node has no store" } as const;

/** A message of another node that only its group can read. */
interface FromPeer {
  readonly from: MemberId;
  readonly bytes: Uint8Array;
}

/** Questions that only the shards of a node ask each other. */
export const NODE_QUESTIONS = {
  /** Bytes of a file in this node's store. */
  stored_file: toReplica((group, part: { key: string; offset: number; length: number }, shard) =>
    shard.backups?.read(group.id, part) ?? NO_STORE
  ),
  /** Objects that a saved state refers to. */
  stored_objects: toReplica((_, { key }: { key: string }, { backups }) =>
    backups?.objects(key) ?? NO_STORE
  ),
  /** An operator's order for this node's replica. */
  order: {
    ...toReplica((group, order: GroupOrder, { orders }): Promise<OrderResult> =>
      orders.run(group, order)
    ),
    changes: true,
  },
  /** A step of a RaftSnapshot's transfer from another node. The answer is sent back. */
  install: toReplica((group, { from, bytes }: FromPeer, shard) =>
    shard.install(group, from, bytes)
  ),
  /** The body of a command that another node is about to send. The answer is sent back. */
  body: toReplica((_, { from, bytes }: FromPeer, shard) =>
    shard.bodies?.receive(from, bytes) ?? REPLY_NO
  ),
  /** Another node's request about objects. The answer is sent back. */
  cold: toReplica(async (group, { from, bytes }: FromPeer, { cold }) =>
    await cold?.handle(group, from, bytes) ?? REPLY_NO
  ),

  /** Status of the whole shard that has the group. */
  report: {
    handle: (running: RunningShard, _: number, _fields: unknown): ShardFacts => running.report(),
  },
  /** Status of the shard's server for clients. `report` has it, too, but takes longer. */
  plane: {
    handle: ({ plane }: RunningShard, _: number, _fields: unknown): PlaneFacts | undefined =>
      plane?.facts(),
  },
  /** See {@linkcode ShardPlane.busy}. */
  busy: {
    handle: ({ plane }: RunningShard, _: number, _fields: unknown): BusyStreamList | undefined =>
      plane?.busy(),
  },
  /** A request of an operator, who asked another node. */
  operate: {
    handle: ({ plane }: RunningShard, _: number, { request }: { request: Uint8Array }) =>
      plane?.operate(request),
  },
  /** See {@linkcode RunningShard.forNode}. */
  for_node: {
    handle: (running: RunningShard, _: number, task: NodeTask): Promise<Uint8Array> =>
      running.forNode(task),
  },
  /** Signals for the shard's clients. */
  signals: {
    handle: ({ signals }: RunningShard, _: number, { batch }: { batch: Uint8Array }): void =>
      signals?.receiveFromShard(batch),
  },
  /** Whether another shard has listeners of a stream, so that it needs its signals. */
  listeners: {
    handle: (
      { signals }: RunningShard,
      _: number,
      { shard, key, listens }: { shard: number; key: StreamKey; listens: boolean },
    ): void => signals?.noteListeners(shard, key, listens),
  },
  /** Makes the whole shard lead as few groups as possible, or ends that; see `Shard.drain()`. */
  drain: {
    handle: (
      { shard }: RunningShard,
      _: number,
      { draining }: { draining: boolean },
    ): Promise<number> => shard.drain(draining),
  },
} as const;
