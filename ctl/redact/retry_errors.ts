/**
 * Looks for a secret in the errors of failed retries. The server shows them with dead letters, but
 * keeps them outside the dead-letter stream, where no mask reaches them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  bucketOf,
  type CapturedStream,
  type CopiedSubscription,
  type DeadLetterList,
} from "../../protocol/mod.ts";
import { type Remote, unless } from "../copy/remote.ts";
import { uncached } from "../copy/source/protocol_reader.ts";
import { subscriptionsIn } from "../copy/source/ursula_reader.ts";
import { CliError } from "../errors.ts";
import type { Secret } from "./secret.ts";

/**
 * Checks the subscriptions that include a stream, or have it as their dead-letter stream.
 *
 * @throws {CliError} if the error of a retry quotes the secret
 */
export async function checkRetryErrors(
  remote: Remote,
  name: string,
  { work }: CapturedStream,
  secret: Secret,
): Promise<void> {
  for (const { id, dead_letter_stream } of await subscriptionsAround(remote, name)) {
    if (dead_letter_stream === undefined) continue;
    const includes = work?.cursors.some(({ subscription }) => subscription === id);
    if (dead_letter_stream !== name && !includes) continue;
    const letter = await letterQuoting(remote, id, secret);
    if (letter === undefined) continue;
    throw new CliError(
      `the error of a failed retry quotes the secret; discard the dead letter ${letter} of the ` +
        `subscription ${id.replace(/^\//, "")} first, or retry it successfully`,
    );
  }
}

/** A dead-letter stream can be anywhere, so this asks as widely as the token allows. */
async function subscriptionsAround(
  remote: Remote,
  name: string,
): Promise<readonly CopiedSubscription[]> {
  for (const prefix of ["", `${bucketOf(name)}/`, name]) {
    const found = await subscriptionsIn(remote, prefix).catch(unless(403));
    if (found !== undefined) return found.subscriptions;
  }
  return [];
}

/** Returns the id of the first dead letter whose last retry quotes the secret. */
async function letterQuoting(
  remote: Remote,
  subscription: string,
  secret: Secret,
): Promise<string | undefined> {
  const bucket = bucketOf(subscription);
  const id = encodeURIComponent(subscription.slice(bucket.length + 1));
  const path = `/${bucket || "v1/stream"}/__ds/subscriptions/${id}/failed`;
  for (let from = "-1";;) {
    const page = await remote.json<DeadLetterList>(uncached(path, { from })).catch(unless(404));
    const found = page?.letters.find(({ retry_error = "" }) =>
      secret.findIn(Buffer.from(retry_error)).length > 0
    );
    if (found !== undefined || !page?.more) return found?.id;
    from = page.next_offset;
  }
}
