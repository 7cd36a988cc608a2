import type { EarlyBodies } from "../rpc/early_bodies.ts";
import type { Heartbeats } from "./heartbeats.ts";
import type { LeaderBalancer } from "./leader_balancer.ts";
import type { ShardHooks } from "../setup.ts";
import type { RaftSnapshotReceiver, RaftSnapshotSender } from "./raft_snapshot_transfer.ts";
import type { Removals } from "./removals.ts";
import type { StalledFollowers } from "./stalled_followers.ts";

/** Parts of a shard that work with other nodes. */
export interface ClusterParts {
  readonly heartbeats: Heartbeats;
  readonly bodies: EarlyBodies;
  readonly sender: RaftSnapshotSender;
  readonly receiver: RaftSnapshotReceiver;
  readonly balancer: LeaderBalancer;
  readonly removals: Removals;
  readonly stalled: StalledFollowers;
  /** See {@linkcode ShardHooks.forNode}. */
  readonly forNode: ShardHooks["forNode"];
}
