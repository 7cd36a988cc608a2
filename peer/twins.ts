/**
 * Detects two processes that run with the same node id, but with different data. A connection from
 * either one ends the connections of the other, because it looks like a restart with another disk.
 *
 * @module
 */

import type { PeerInfo } from "./types.ts";

/**
 * How often the store id must flip back before twins are reported. One flip is normal: a node can
 * be started without its disk, and then with it.
 */
const RETURNS_MIN = 2;
/**
 * How long a change of a node's store id is remembered. If two processes run with the same node id,
 * the disconnected one reconnects within a second or two, which changes the store id back.
 */
const REMEMBERED_MS = 5_000;

type Sighting = Pick<PeerInfo, "storeId" | "remote">;

/** The last two store ids with which a node has connected. */
interface StoreHistory {
  readonly last: Sighting;
  readonly before: Sighting | undefined;
  /** How many times in a row the node has switched back to its previous store id. */
  readonly returns: number;
  /** When the store id changed last, on the monotonic clock. */
  readonly changedMs: number;
}

/** Detects two processes that run with the same node id, by their alternating store ids. */
export class Twins {
  readonly #turns = new Map<number, StoreHistory>();

  /** Call this for each new connection with a peer. */
  seen({ nodeId, storeId, remote }: PeerInfo, nowMs: number): void {
    const { last: before, before: earlier, returns = 0, changedMs = 0 } = this.#turns.get(nodeId) ??
      {};
    if (before?.storeId === storeId) return;
    const isBack = earlier?.storeId === storeId && nowMs - changedMs < REMEMBERED_MS;
    const last = { storeId, remote };
    this.#turns.set(nodeId, { last, before, returns: isBack ? returns + 1 : 0, changedMs: nowMs });
  }

  /** The addresses of two processes that both run with this node id; undefined if only one does. */
  of(nodeId: number, nowMs: number): string[] | undefined {
    const { last, before, returns = 0, changedMs = 0 } = this.#turns.get(nodeId) ?? {};
    if (!last || !before || returns < RETURNS_MIN || nowMs - changedMs >= REMEMBERED_MS) return;
    return [before.remote, last.remote].sort();
  }
}
