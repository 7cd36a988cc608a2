/**
 * Divides a node's limits among its owners.
 *
 * A stream's work stays on its owner, so an even part would give one busy stream less room with each
 * further owner. Instead, an owner may use as much as if there were only `busyOwnersOf()` of them,
 * and counters in shared memory hold all owners together to the node's limit.
 *
 * @module
 */

import { HOST_PART, type WebhookLimits } from "../io/egress/mod.ts";
import { type SharedLimit, sharedLimit } from "../io/shared_limit.ts";
import { type ShardSetup, sharedHotPool } from "../shard/mod.ts";
import type { MemoryBudget } from "./memory_budget.ts";
import { busyOwnersOf, ownersOf, type RolesConfig } from "./shard_roles.ts";

/** Maximum number of concurrent webhooks of a node. */
export const WEBHOOKS_MAX = 512;
/** A hash selects a host's counter. Hosts with the same one can borrow less from other owners. */
const HOST_COUNTERS = 1_024;

/** How a node's limits are divided. */
export class OwnerLimits {
  readonly owners: number;
  readonly #divisor: number;

  constructor(config: RolesConfig, journalCount: number) {
    this.owners = ownersOf(config, journalCount);
    this.#divisor = Math.min(this.owners, busyOwnersOf(config));
  }

  /** Returns each owner's part of something that can't be borrowed, such as a cache. */
  evenPartOf(total: number): number {
    return Math.floor(total / this.owners);
  }

  /** Returns the most that one owner may use. It isn't rounded. */
  mostOf(total: number): number {
    return total / this.#divisor;
  }

  /**
   * Returns the limit for all owners together; undefined if their own limits already keep it.
   *
   * @param assured what each owner may use, whatever the others do
   */
  sharedLimitOf(
    total: number,
    counters: number = 1,
    assured: number = Math.max(1, this.evenPartOf(total)),
  ): SharedLimit | undefined {
    return this.#canBorrow ? sharedLimit(total, assured, counters) : undefined;
  }

  /** Returns the owners' limits for memory. Call this once, because the counters are new. */
  memoryOf({ hotBytes, foldBytes, keptBytes, replayBytes }: MemoryBudget): OwnerMemory {
    return {
      hotBytesMax: Math.floor(this.mostOf(hotBytes)),
      hotPool: this.#canBorrow ? sharedHotPool(hotBytes, this.owners) : undefined,
      // A backup needs all groups, so an assured part would be of no use.
      rescueLimit: this.sharedLimitOf(hotBytes, 1, 0),
      keptBytesMax: Math.floor(this.mostOf(keptBytes)),
      keptLimit: this.sharedLimitOf(keptBytes),
      // A worker's heap is fixed when it starts, so no counter can hold these together.
      foldBytesMax: Math.floor(this.mostOf(foldBytes)),
      replayBytesMax: this.evenPartOf(replayBytes),
    };
  }

  /** Returns the owners' limits for concurrent webhooks. Call this once, too. */
  webhooks(): WebhookLimits {
    return {
      most: Math.ceil(this.mostOf(WEBHOOKS_MAX)),
      all: this.sharedLimitOf(WEBHOOKS_MAX),
      hosts: this.sharedLimitOf(WEBHOOKS_MAX * HOST_PART, HOST_COUNTERS),
    };
  }

  get #canBorrow(): boolean {
    return this.owners > this.#divisor;
  }
}

/** The part of a shard's setup that {@linkcode OwnerLimits.memoryOf} decides. */
export type OwnerMemory = Pick<
  ShardSetup,
  | "hotBytesMax"
  | "hotPool"
  | "rescueLimit"
  | "keptBytesMax"
  | "keptLimit"
  | "foldBytesMax"
  | "replayBytesMax"
>;
