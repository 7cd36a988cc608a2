/**
 * Lets go of the held messages for later of one bucket. The cluster's `resume` can only do that for all
 * buckets, and with their webhooks. So each message is sent again with its key, which replaces it.
 *
 * @module
 */

import { inParallel } from "../../client/parallel.ts";
import { pathsOf } from "../../client/encoding/path.ts";
import {
  CONTENT_TYPE,
  STREAM_DELIVER_AT,
  STREAM_INCARNATION,
  STREAM_MESSAGE_KEY,
  type StreamDescription,
} from "../../protocol/mod.ts";
import { STREAMS_AT_A_TIME } from "./job.ts";
import { streamsIn } from "./listing.ts";
import type { Place } from "./place.ts";
import type { Remote } from "./remote.ts";
import { describePath, ursulaStream, waitingPage } from "./ursula_reader.ts";

/** Numbers of held messages. */
export interface Released {
  released: number;
  /** These stay held. All that were restored or copied have a key, but not all after a recovery. */
  withoutKey: number;
}

/**
 * Can be repeated after a failure. It repeats no message by itself, since that may have appeared.
 *
 * @param isDry only counts them
 * @throws {CallError | Changed}
 */
export async function releaseMessages(
  remote: Remote,
  bucket: Place,
  isDry: boolean,
  onProgress: (counts: Released) => void,
): Promise<Released> {
  const counts = { released: 0, withoutKey: 0 };
  const releaseAll = async (name: string) => {
    const { stream } = await describePath(remote, name);
    if (stream === null) return;
    // One after another, which keeps the order of those with the same time.
    for (const { id, key, isHeld } of await ursulaStream(remote, name, stream).waiting()) {
      if (!isHeld) continue;
      if (key === undefined) counts.withoutKey++;
      else if (isDry || await release(remote, name, stream, { id, key })) counts.released++;
      onProgress(counts);
    }
  };
  // A list of streams doesn't say whether their bucket exists.
  await remote.atAnyNode(() => remote.send(`/${encodeURIComponent(bucket.bucket ?? "")}`));
  for await (const page of streamsIn(remote, bucket)) {
    const names = page.filter(({ hasWaiting }) => hasWaiting).map(({ name }) => name);
    await inParallel(names, STREAMS_AT_A_TIME, releaseAll);
  }
  return counts;
}

/** Returns false if somebody has cancelled or replaced the message since it was listed. */
async function release(
  remote: Remote,
  name: string,
  { incarnation, content_type }: StreamDescription,
  { id, key }: { readonly id: string; readonly key: string },
): Promise<boolean> {
  const { messages: [message] } = await waitingPage(remote, name, { incarnation, key });
  if (message?.id !== id) return false;
  const headers = {
    [CONTENT_TYPE]: content_type,
    [STREAM_INCARNATION]: incarnation,
    [STREAM_DELIVER_AT]: message.deliverAt,
    [STREAM_MESSAGE_KEY]: key,
  };
  const call = { method: "POST", headers, body: message.body };
  await remote.send(`${pathsOf(name).bucketed}/later`, call);
  return true;
}
