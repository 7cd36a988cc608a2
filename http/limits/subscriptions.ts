/**
 * The limit of subscriptions for each sender, and its share of those that a group can have.
 *
 * @module
 */

import type { SubscriptionCounts } from "../../node/subscriptions/creators.ts";
import { SUBSCRIPTIONS_MAX } from "../../stream/subscriptions/subscriptions.ts";
import { hasPlace } from "./places.ts";

/** The creations of one sender on this shard. Groups may not have counted those under way. */
interface Creations {
  /** Resolve when they are over. */
  readonly running: Set<Promise<unknown>>;
  /** How many have begun so far. */
  begun: number;
  /** Requests that use this record. */
  users: number;
}

/** Why a subscription isn't created: its sender's own limit, or its share. */
export type NoPlace = "subscriptions" | "fair_share";

/** See `countSubscriptions()`. */
type Count = (id: string, creator: string, isEverywhere: boolean) => Promise<SubscriptionCounts>;

/** Decides whether senders can have another subscription. */
export class SubscriptionPlaces {
  readonly #count: Count;
  /** By creator. */
  readonly #creations = new Map<string, Creations>();

  constructor(count: Count) {
    this.#count = count;
  }

  /**
   * Calls `create` if the subscription exists already, or there is a place for it.
   *
   * @param most how many the creator can have in the cluster
   */
  async take<T extends object>(
    id: string,
    creator: string,
    most: number,
    create: () => Promise<T>,
  ): Promise<T | NoPlace> {
    const creations = this.#creations.get(creator) ?? { running: new Set(), begun: 0, users: 0 };
    this.#creations.set(creator, creations);
    creations.users++;
    try {
      for (;;) {
        const ended = creations.begun - creations.running.size;
        const { exists, own, home } = await this.#count(id, creator, most < Infinity);
        if (exists) return await create();
        const refusalWith = (more: number): NoPlace | undefined => {
          if (own + more >= most) return "subscriptions";
          if (!hasPlace(home.own + more, home.all + more, SUBSCRIPTIONS_MAX)) return "fair_share";
        };
        const refusal = refusalWith(0);
        if (refusal !== undefined) return refusal;
        if (refusalWith(creations.begun - ended) === undefined) return await run(creations, create);
        // It depends on whether the others succeed.
        await Promise.allSettled(creations.running);
      }
    } finally {
      if (--creations.users === 0) this.#creations.delete(creator);
    }
  }
}

function run<T>(creations: Creations, create: () => Promise<T>): Promise<T> {
  const created: Promise<T> = create().finally(() => creations.running.delete(created));
  creations.running.add(created);
  creations.begun++;
  return created;
}
