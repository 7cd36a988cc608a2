/**
 * Releases the held work of one bucket. For copies, the cluster does this itself. Scheduled
 * messages from a recovery, or from an older release's copy, are replaced by resending their keys.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { inParallel } from "../../../client/parallel.ts";
import { bucketPath, pathBelow, pathsOf } from "../../../client/encoding/path.ts";
import {
  CONTENT_TYPE,
  COPY_PATHS,
  type CopyHolds,
  STREAM_DELIVER_AT,
  STREAM_INCARNATION,
  STREAM_MESSAGE_KEY,
  type StreamDescription,
} from "../../../protocol/mod.ts";
import { STREAMS_AT_A_TIME } from "../job.ts";
import { streamsIn } from "../source/listing.ts";
import type { StreamSelection } from "../stream_selection.ts";
import { type Remote } from "../remote.ts";
import { idOf } from "./state.ts";
import { capturePath, describePath, listScheduled } from "../source/ursula_reader.ts";

/** Counts of the subscriptions, jobs and scheduled messages that were held for an operator. */
export interface Released extends Omit<CopyHolds, "messages"> {
  /** The number of scheduled messages released. */
  released: number;
  /**
   * The number of scheduled messages that stay held because they have no key. This command releases
   * a message by sending it again with the same key.
   */
  withoutKey: number;
}

/**
 * Releases a bucket's held work. Safe to run again after a failure. It doesn't retry a failed
 * request for a message, because that message may already have been delivered.
 *
 * @param isDry only count the held work
 * @throws {CallError | Changed}
 */
export async function releaseBucket(
  remote: Remote,
  bucket: StreamSelection,
  isDry: boolean,
  onProgress: (counts: Released) => void,
): Promise<Released> {
  const path = `${COPY_PATHS.resume}?prefix=${encodeURIComponent(bucket.text)}`;
  const holds = await remote.atAnyNode(() =>
    remote.json<CopyHolds>(path, { method: isDry ? "GET" : "POST" })
  );
  const { subscriptions, streams, messages: released } = holds;
  const counts = { subscriptions, streams, released, withoutKey: 0 };
  const releaseAll = async (name: string) => {
    if ((await capturePath(remote, name, {})).stream?.revision) return;
    const { stream } = await describePath(remote, name);
    if (stream === null) return;
    // Release sequentially, to keep the order of messages with the same delivery time.
    for (const message of await listScheduled(remote, name, { incarnation: stream.incarnation })) {
      const { key, held } = message, id = idOf(message);
      if (!held) continue;
      if (key === undefined) counts.withoutKey++;
      else if (isDry || await release(remote, name, stream, { id, key })) counts.released++;
      onProgress(counts);
    }
  };
  // Check that the bucket exists, which listing its streams wouldn't reveal.
  await remote.atAnyNode(() => remote.send(bucketPath(bucket.bucket ?? "")));
  for await (const page of streamsIn(remote, bucket)) {
    const names = page.filter(({ hasWaiting }) => hasWaiting).map(({ name }) => name);
    await inParallel(names, STREAMS_AT_A_TIME, releaseAll);
  }
  return counts;
}

/** Releases one message. Returns false if it was cancelled or replaced since it was listed. */
async function release(
  remote: Remote,
  name: string,
  { incarnation, content_type }: StreamDescription,
  { id, key }: { readonly id: string; readonly key: string },
): Promise<boolean> {
  const [message] = await listScheduled(remote, name, { incarnation, key });
  if (message === undefined || idOf(message) !== id) return false;
  const headers = {
    [CONTENT_TYPE]: content_type,
    [STREAM_INCARNATION]: incarnation,
    [STREAM_DELIVER_AT]: new Date(message.at_ms).toISOString(),
    [STREAM_MESSAGE_KEY]: key,
  };
  const call = { method: "POST", headers, body: Buffer.from(message.body, "base64") };
  await remote.send(pathBelow(pathsOf(name), "later"), call);
  return true;
}
