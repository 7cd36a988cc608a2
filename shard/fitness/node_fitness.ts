import type { LogLine } from "../../io/mod.ts";
import { FITNESS, type Fitness } from "../../peer/mod.ts";
import type { Peers } from "../rpc/peers.ts";
import { TRANSFER_CELLS } from "./node_transfers.ts";

/**
 * The log messages for when a fitness flag is set or cleared. The flags for disks and tables are
 * missing here, because those components log for themselves.
 */
const LINES: readonly (readonly [Fitness, set: string, cleared: string])[] = [
  [
    FITNESS.coldStore,
    "cold storage fails on this node, but works on others; leaving groups and reads to them",
    "cold storage no longer fails on this node alone",
  ],
  [
    FITNESS.network,
    "large packets get lost between this node and the majority; sending clients to other nodes",
    "this node is no longer cut off by the loss of large packets",
  ],
  [
    FITNESS.fileHandles,
    "out of file descriptors or kernel memory; waiting to open files; check ulimit -n",
    "files can be opened again",
  ],
  [
    FITNESS.onProbation,
    "this node has failed repeatedly, so it gets no groups back until it has worked for a while",
    "this node has worked for a while, and gets its groups back",
  ],
];

/** Allocates a node's shared memory: the cells of `NodeTransfers`, and then each shard's flags. */
export function sharedFitness(shards: number): Int32Array {
  const cells = TRANSFER_CELLS + shards;
  return new Int32Array(new SharedArrayBuffer(cells * Int32Array.BYTES_PER_ELEMENT));
}

/**
 * The fitness of the whole node: all flags that any of its shards has set. Every shard tells its peers
 * the same, because any of them can accept a peer's connection.
 */
export class NodeFitness {
  /** The node's flags as of the last {@linkcode NodeFitness.refresh}. */
  flags: Fitness = 0;
  readonly #cells: Int32Array;
  readonly #index: number;
  readonly #peers: Pick<Peers, "fitness">;
  readonly #log: LogLine;

  /** @param index of this shard; only the first one logs */
  constructor(cells: Int32Array, index: number, peers: Pick<Peers, "fitness">, log: LogLine) {
    this.#cells = cells.subarray(TRANSFER_CELLS);
    this.#index = index;
    this.#peers = peers;
    this.#log = log;
  }

  /** Whether any of these flags is set. */
  has(flags: Fitness): boolean {
    return (this.flags & flags) !== 0;
  }

  /** Sets or clears a flag of this shard. It counts from the next refresh on. */
  set(flag: Fitness, isSet: boolean): void {
    if (isSet) Atomics.or(this.#cells, this.#index, flag);
    else Atomics.and(this.#cells, this.#index, ~flag);
  }

  /** Reads the flags of all shards, and tells the peers about changes. */
  refresh(): void {
    let flags = 0;
    for (let at = 0; at < this.#cells.length; at++) flags |= Atomics.load(this.#cells, at);
    const changed = flags ^ this.flags;
    if (changed === 0) return;
    this.#peers.fitness = this.flags = flags;
    for (const [flag, set, cleared] of this.#index === 0 ? LINES : []) {
      if (changed & flag) this.#log(flags & flag ? set : cleared, flags & flag ? "warn" : "info");
    }
  }
}
