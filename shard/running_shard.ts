import type { Group, Unavailable } from "../group/mod.ts";
import type { ShardFacts, ShardPlane } from "./facts.ts";
import type { FoldedState, FoldQuestion } from "./folds/fields.ts";
import type { UsageLedger } from "./load/usage.ts";
import type { NodeTask } from "./setup.ts";
import type { Shard } from "./shard.ts";
import type { ShardSignals } from "./signals.ts";

/** A shard and what runs on it. Together, they handle all questions. */
export interface RunningShard {
  readonly shard: Shard;
  /** Zone of the node; undefined on a single one. */
  readonly zone?: string | undefined;
  /** The server for clients and operators; undefined while the shard doesn't serve them. */
  readonly plane: ShardPlane | undefined;
  /** What senders have used in the cluster, while this shard leads group 0. */
  readonly usage: UsageLedger;
  /** Signals for its clients; undefined while it starts. */
  readonly signals?: ShardSignals;
  /** How far the fold of a stream is, and its state. Only the leader of its group knows. */
  stateOf(group: Group, question: FoldQuestion): Promise<FoldedState | Unavailable>;
  /** Has the first shard's thread do something for the whole node. */
  forNode(task: NodeTask): Promise<Uint8Array>;
  /** Status of all of this. */
  report(): ShardFacts;
}
