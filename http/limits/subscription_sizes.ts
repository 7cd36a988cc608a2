/**
 * Subscriptions belong to no folder, so each caller has a separate quota for their settings and
 * links. It equals the caller's `bucket_bytes`, or else the quota of the caller's folders.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import { countSubscriptions } from "../../node/subscriptions/creators.ts";
import { bucketOf } from "../../protocol/mod.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import { folderOf, FREE_OVERHEAD_BYTES } from "../../stream/mod.ts";
import type { Identity } from "./callers.ts";

/** The bytes that a request adds to a subscription. */
export interface Addition {
  readonly id: string;
  readonly bytes: number;
  /** Whether this is a create request, which adds nothing if the subscription already exists. */
  readonly isCreation?: boolean;
}

/** Enforces each caller's quota for the total size of its subscriptions. */
export class SubscriptionSizes {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  /** The bytes of in-flight requests, by creator. The groups may not have counted them yet. */
  readonly #open = new Map<string, number>();

  constructor(access: GroupAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
  }

  /** Calls `change` if the addition fits into the quota. Otherwise, returns undefined. */
  async add<T>(
    identity: Identity,
    creator: string,
    { id, bytes, isCreation }: Addition,
    change: () => Promise<T>,
  ): Promise<T | undefined> {
    const most = bytes === 0
      ? Infinity
      : identity.limits.bucketBytes ?? await this.#folderQuotaOf(identity);
    if (most === Infinity) return await change();
    const open = this.#countOpen(creator, bytes);
    try {
      const found = await countSubscriptions(this.#access, this.#clock, id, creator, true);
      const fits = isCreation && found.exists ||
        found.bytes + open <= most + FREE_OVERHEAD_BYTES;
      return fits ? await change() : undefined;
    } finally {
      this.#countOpen(creator, -bytes);
    }
  }

  #countOpen(creator: string, bytes: number): number {
    const open = (this.#open.get(creator) ?? 0) + bytes;
    if (open === 0) this.#open.delete(creator);
    else this.#open.set(creator, open);
    return open;
  }

  /** Returns the sum of the caller's folder quotas, or `Infinity` if no quota is known. */
  async #folderQuotaOf({ folders }: Identity): Promise<number> {
    let sum = 0;
    for (const folder of new Set(folders.flatMap((own) => folderOf(own) ?? []))) {
      const bucket = bucketOf(folder);
      const home = await this.#access.ask(groupOf(bucket, this.#access.groupCount), "bucket", {
        bucket,
        folder,
      });
      if (!("unavailable" in home)) sum += home.quota ?? home.view?.policy?.folderBytes ?? 0;
    }
    return sum || Infinity;
  }
}
