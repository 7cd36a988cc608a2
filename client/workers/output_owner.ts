/**
 * An output has one position for each input, which belongs to the subscription that has last moved it.
 *
 * @module
 */

import { subscriptionPath } from "../encoding/path.ts";
import { hasCode, hasStatus } from "../errors.ts";
import type { HeldClaim } from "./claim.ts";

/** Returns the value of `Stream-Input-Owner` for the results of a claim. */
export function ownerOf({ subscription }: HeldClaim): string {
  return `/${encodeURIComponent(subscription)}`;
}

/** Whether a value of that header names the subscription of a claim. Clients encode differently. */
export function isOwner({ subscription }: HeldClaim, owner: string): boolean {
  return decodeURIComponent(owner) === `/${subscription}`;
}

/** Returns the name of an owner, unless the server confirms that its subscription is deleted. */
export async function rivalOf(
  held: HeldClaim,
  owner: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const [bucket = "", id = ""] = owner.split("/").map(decodeURIComponent);
  try {
    const path = subscriptionPath(id, bucket || undefined);
    await held.connection.send(path, { query: { limit: 0 }, signal });
  } catch (error) {
    if (hasCode(error, "SUBSCRIPTION_NOT_FOUND")) return undefined;
    if (!hasStatus(error, 403)) throw error;
  }
  return bucket ? `${bucket}/${id}` : id;
}
