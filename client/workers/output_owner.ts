/**
 * An output has one position for each input, which belongs to the subscription that has last moved it.
 *
 * @module
 */

import { subscriptionPath } from "../encoding/path.ts";
import { hasCode, hasStatus, UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { HeldClaim } from "./claim.ts";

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

/** The results that an output has for an input, in the input's present offsets. */
export interface Coverage {
  readonly input: string;
  readonly output: string;
  /** Where they begin. Empty for the input's start, or if that is unknown. */
  readonly since: string;
  /** Where they end. Empty if there are none. */
  readonly end: string;
  /** Set if another subscription has stored the last of them. */
  readonly otherOwner: Owner | undefined;
}

/**
 * Checks that a subscription may skip its events from `offset` to the end of the results.
 *
 * @throws {UrsulaError} `output_in_use` if the results begin later, or their owner still exists
 */
export async function checkSkip(
  { connection, subscription }: HeldClaim,
  { input, output, since, otherOwner }: Coverage,
  offset: string,
  signal: AbortSignal,
): Promise<void> {
  if (offset < since) {
    throw new UrsulaError(
      "output_in_use",
      `${output} only has all results for ${input} from offset ${since} on, and can't ` +
        `take earlier ones: give ${subscription} its own output, which runs all its waiting events`,
    );
  }
  if (!otherOwner || await isDeleted(connection, otherOwner, signal)) return;
  const name = [otherOwner.bucket, otherOwner.id].filter(Boolean).join("/");
  throw new UrsulaError(
    "output_in_use",
    `${output} has the results of the subscription ${name} for ${input}: ` +
      `give ${subscription} its own output, or if it replaces ${name}, delete that when its jobs are done`,
  );
}

/** Whether the server confirms that an owner's subscription no longer exists. */
async function isDeleted(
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
