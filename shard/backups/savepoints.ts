import type { Group } from "../../group/mod.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import { CursorSavepoint, type GroupState } from "../../stream/mod.ts";

/** A savepoint ends after this time unless it is renewed, since the node that asked for it can fail. */
export const SAVEPOINT_LEASE_MS = 60_000;

/** What the node that makes a backup does with a savepoint. */
export type SavepointAction = "begin" | "renew" | "end";

/** The cursors of a replica at the beginning of a backup. */
export interface Savepoint {
  readonly cursors: CursorSavepoint;
  /** The last entry that the replica had applied then. */
  readonly index: number;
}

interface Lease extends Savepoint {
  readonly state: GroupState;
  readonly timer: Timer;
}

/** The savepoints of a shard's replicas, see `stream/subscriptions/savepoint.ts`. */
export class Savepoints {
  readonly #clock: Clock;
  /** By name and group. */
  readonly #leases = new Map<string, Lease>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Only `begin` creates a savepoint, because a later one would come after other groups' states. */
  change(group: Group, name: string, action: SavepointAction): void {
    const id = `${name}/${group.id}`, known = this.#leases.get(id), { state } = group;
    if (action === "end") return this.#end(id);
    if (known === undefined && action === "renew") return;
    known?.timer.cancel();
    this.#leases.set(id, {
      ...known ?? { state, cursors: new CursorSavepoint(state.cursorSets), index: state.index },
      timer: this.#clock.setTimer(SAVEPOINT_LEASE_MS, () => this.#end(id)),
    });
  }

  /**
   * Undefined if the replica never had it, or has installed a RaftSnapshot since.
   *
   * @param indexMax a savepoint after this entry has begun too late, from a delayed request
   */
  get(group: Group, name: string, indexMax: number): Savepoint | undefined {
    const lease = this.#leases.get(`${name}/${group.id}`);
    return lease?.state === group.state && lease.index <= indexMax ? lease : undefined;
  }

  stop(): void {
    for (const id of this.#leases.keys()) this.#end(id);
  }

  #end(id: string): void {
    const lease = this.#leases.get(id);
    lease?.timer.cancel();
    lease?.cursors[Symbol.dispose]();
    this.#leases.delete(id);
  }
}
