import type { Versions } from "../peer/mod.ts";
import type { ColdSetup, ShardHooks, ShardSetup } from "../shard/mod.ts";
import type { NodeData } from "./formation/node_data.ts";
import type { Io, ShardRuntime } from "./runtime.ts";

/**
 * What a simulation replaces, tunes and observes in a node, beyond its options. Real nodes have no
 * probe. It only reaches the first shard, so a node with one must have one core.
 */
export interface Probe {
  /** Replaces what would use the real network or another thread. */
  readonly io: Pick<Io, "openCold" | "foldExecutor">;
  /** Number of journals that the node wants. By default, only many cores get several. */
  readonly journalCount: number;
  /** Size of the segments that are written when the node gets more journals. */
  readonly segmentBytes: number;
  /** The command versions that the node says it supports; undefined for this release's. */
  readonly commandVersions: Versions | undefined;
  /** Changes the intervals of the cold tier, so that a short run reaches rare code paths. */
  readonly tuneCold: (setup: ColdSetup) => ColdSetup;
  /** Changes the size limits of a shard, so that a short run reaches rare code paths. */
  readonly tuneShard: (setup: ShardSetup) => ShardSetup;
  readonly hooks: Pick<ShardHooks, "onGroup" | "onState" | "onLog">;
  /** Called once the data directory is open, and again if it is an old copy or gets more journals. */
  readonly onOpen: (nodeData: NodeData) => void;
  /** Called once the shard runs, before clients can reach it. */
  readonly onStarted: (runtime: ShardRuntime) => void;
  /** Called once clients can reach the shard. */
  readonly onServing: (runtime: ShardRuntime) => void;
  /** The node can't continue. Called before it ends its live reads and releases its resources. */
  readonly onFatal: (reason: Error) => void;
}
