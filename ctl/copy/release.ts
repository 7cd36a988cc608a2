/**
 * Releases what is held in one bucket. The cluster does that for copies. The scheduled messages of a
 * recovery, or of a copy by an older release, are sent again with their keys, which replaces them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { inParallel } from "../../client/parallel.ts";
import { bucketPath, pathBelow, pathsOf } from "../../client/encoding/path.ts";
import {
  CONTENT_TYPE,
  COPY_PATHS,
  type CopyHolds,
  STREAM_DELIVER_AT,
  STREAM_INCARNATION,
  STREAM_MESSAGE_KEY,
  type StreamDescription,
} from "../../protocol/mod.ts";
import { STREAMS_AT_A_TIME } from "./job.ts";
import { streamsIn } from "./listing.ts";
import type { Place } from "./place.ts";
import { type Remote, unless } from "./remote.ts";
import { idOf } from "./state.ts";
import { capturePath, describePath, listScheduled } from "./ursula_reader.ts";

/** What was held. */
export interface Released extends Omit<CopyHolds, "messages"> {
  /** Scheduled messages. */
  released: number;
  /** These stay held. */
  withoutKey: number;
}

/**
 * Can be repeated after a failure. It repeats no message by itself, since that may have appeared.
 *
 * @param isDry only counts them
 * @throws {CallError | Changed}
 */
export async function releaseBucket(
  remote: Remote,
  bucket: Place,
  isDry: boolean,
  onProgress: (counts: Released) => void,
): Promise<Released> {
  const path = `${COPY_PATHS.resume}?prefix=${encodeURIComponent(bucket.text)}`;
  const holds = await remote.atAnyNode(() =>
    remote.json<CopyHolds>(path, { method: isDry ? "GET" : "POST" })
  )
    .catch(unless("not_found", "upgrade_unfinished"));
  const { subscriptions = 0, streams = 0, messages: released = 0 } = holds ?? {};
  const counts = { subscriptions, streams, released, withoutKey: 0 };
  const releaseAll = async (name: string) => {
    if (holds && (await capturePath(remote, name, {})).stream?.revision) return;
    const { stream } = await describePath(remote, name);
    if (stream === null) return;
    // One after another, which keeps the order of those with the same time.
    for (const message of await listScheduled(remote, name, { incarnation: stream.incarnation })) {
      const { key, held } = message, id = idOf(message);
      if (!held) continue;
      if (key === undefined) counts.withoutKey++;
      else if (isDry || await release(remote, name, stream, { id, key })) counts.released++;
      onProgress(counts);
    }
  };
  // A list of streams doesn't say whether their bucket exists.
  await remote.atAnyNode(() => remote.send(bucketPath(bucket.bucket ?? "")));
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
