import type { ColdSetup, ShardHooks, ShardSetup } from "../shard/mod.ts";
import type { Store } from "./formation/store.ts";
import type { Io, ShardRuntime } from "./runtime.ts";

/**
 * What a simulation replaces, tunes and observes in a node, beyond its options. Real nodes have no
 * probe. It only reaches the first shard, so a node with one must have one core.
 */
export interface Probe {
  /** Replaces what would use the real network or another thread. */
  readonly io: Pick<Io, "openCold" | "foldExecutor">;
  /** Journals of a new data directory. Otherwise, it takes many cores to get more than one. */
  readonly journalCount: number;
  /** The newest command version that the node says it supports; undefined for this release's. */
  readonly commandVersion: number | undefined;
  /** Changes the intervals of the cold tier, so that a short run reaches what is rare. */
  readonly tuneCold: (setup: ColdSetup) => ColdSetup;
  /** Changes the sizes of a shard, for the same reason. */
  readonly tuneShard: (setup: ShardSetup) => ShardSetup;
  readonly hooks: Pick<ShardHooks, "onGroup" | "onState" | "onLog">;
  /** The data directory is open. Called again if it turns out to be an old copy. */
  readonly onOpen: (store: Store) => void;
  /** The shard runs, but clients can't reach it yet. */
  readonly onStarted: (runtime: ShardRuntime) => void;
  /** Clients can reach the shard. */
  readonly onServing: (runtime: ShardRuntime) => void;
  /** The node can't continue. Called before it ends its live reads and releases its resources. */
  readonly onFatal: (reason: Error) => void;
}
