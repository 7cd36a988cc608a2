/**
 * Pairs each shard with its _counterpart_ on a peer: the shard that owns the same groups, or for a
 * shard without groups, another such shard. Raft messages then need no relay between threads, and
 * the owners are spared the sockets of forwarded requests.
 *
 * The shards of a node share one port, and the kernel decides which of them accepts a connection.
 * Neither runtime can move a socket to another thread. So a link uses the shard that it gets, and
 * keeps dialling in the background until its counterpart answers.
 *
 * @module
 */

import { type Backoff, backoffMs, type Clock, type Connection, pause } from "../io/mod.ts";
import type { Hello } from "./handshake.ts";
import type { PeerSelf, ShardPlace } from "./types.ts";

/** The place of a node's only shard, or of the only one that accepts connections. */
export const ONLY_SHARD: ShardPlace = { index: 0, count: 1, owners: 1 };

/** Applies while attempts fail or keep reaching the same shard, as they do while the peer starts. */
const BACKOFF: Backoff = { minMs: 20, maxMs: 1_000 };

/** A connection after its handshake. */
export interface Greeted {
  readonly connection: Connection;
  /** From the peer. */
  readonly hello: Hello;
  /** As this node has sent it. */
  readonly self: PeerSelf;
}

/**
 * Whether `theirs` is the counterpart of `own`. If the nodes have different numbers of owners, an
 * owner's counterpart has only some of its groups, and relays the messages of the others.
 */
export function isCounterpart(own: ShardPlace, theirs: ShardPlace = ONLY_SHARD): boolean {
  const { index, count, owners } = theirs;
  return own.index < own.owners || count === owners
    ? index === own.index % owners
    : index === owners + (own.index - own.owners) % (count - owners);
}

/**
 * Dials until the counterpart of `own` answers. Returns undefined if `signal` aborts first.
 *
 * @param dial makes one attempt, and resolves with undefined if it fails
 */
export async function findCounterpart(
  own: ShardPlace,
  dial: () => Promise<Greeted | undefined>,
  clock: Clock,
  signal: AbortSignal,
): Promise<Greeted | undefined> {
  let last: number | undefined, repeats = 1;
  for (;;) {
    await pause(clock, backoffMs(BACKOFF, repeats), signal);
    if (signal.aborted) return undefined;
    const found = await dial(), shard = found?.hello.shard;
    if (found !== undefined && isCounterpart(own, shard)) return found;
    found?.connection.close();
    repeats = shard?.index === last ? repeats + 1 : 1;
    last = shard?.index;
  }
}
