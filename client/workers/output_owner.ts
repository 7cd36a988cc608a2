/**
 * An output has one position for each input, which belongs to the subscription that has last moved it.
 *
 * @module
 */

import { subscriptionPath } from "../encoding/path.ts";
import { hasCode, hasStatus } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";

/** The value of `Stream-Input-Owner`. */
export interface Owner {
  /** Empty unless the subscription belongs to one bucket. */
  readonly bucket: string;
  readonly id: string;
  /** The offset in the input where the results begin. Empty for its start, or if that is unknown. */
  readonly since: string;
}

export function formatOwner({ bucket, id, since }: Owner): string {
  return [bucket, id, ...Number(since) > 0 ? [since] : []].map(encodeURIComponent).join("/");
}

export function parseOwner(header: string): Owner {
  const [bucket = "", id = "", since = ""] = header.split("/").map(decodeURIComponent);
  return { bucket, id, since };
}

/** Whether the server confirms that an owner's subscription no longer exists. */
export async function isDeleted(
  connection: Connection,
  { bucket, id }: Owner,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const path = subscriptionPath(id, bucket || undefined);
    await connection.send(path, { query: { limit: 0 }, signal });
  } catch (error) {
    if (hasCode(error, "SUBSCRIPTION_NOT_FOUND")) return true;
    if (!hasStatus(error, 403)) throw error;
  }
  return false;
}
