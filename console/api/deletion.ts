import type { DeleteStreamsOptions, Deletion, ListedStream } from "../../client/mod.ts";
import { ignoreErrors } from "../../client/errors.ts";
import { inParallel } from "../../client/parallel.ts";
import { deleteStreams, partialDeletionOf } from "../../client/resources/listing.ts";
import { streamRef } from "../../client/resources/stream_ref.ts";
import { headOf } from "../../client/resources/stream_settings.ts";
import { server, ursula } from "./server.ts";

/** As many as a browser has connections to a server. */
const STREAMS_AT_ONCE = 6;

/** What a deletion has done. */
export interface Outcome extends Deletion {
  readonly isCancelled: boolean;
  readonly isBucketGone: boolean;
}

interface Options extends Pick<DeleteStreamsOptions, "onProgress" | "signal"> {
  /** Unlike `signal`, lets the requests finish that were sent, so the count stays exact. */
  readonly stop: AbortSignal;
}

/** Deletes the streams of a listing, and no others. Without a prefix, also the bucket if it is empty. */
export async function deleteCounted(
  bucket: string,
  prefix: string,
  counted: readonly ListedStream[],
  { stop, ...options }: Options,
): Promise<Outcome> {
  // A stream that was created again under its name hasn't been counted.
  const createdMs = new Map(counted.map(({ name, createdAt }) => [name, createdAt.getTime()]));
  const mayDelete = ({ name, createdAt }: ListedStream): boolean =>
    !stop.aborted && createdMs.get(name) === createdAt.getTime();
  // A listing has no incarnations. These come first, so that each belongs to the counted stream if
  // the deletion then lists that stream with its old time of creation.
  const incarnations = new Map<string, string | undefined>();
  await inParallel(counted, STREAMS_AT_ONCE, async ({ name }) => {
    if (stop.aborted) return;
    const reading = headOf(streamRef(server, name), { signal: options.signal });
    incarnations.set(name, (await ignoreErrors([403, 410], reading))?.incarnation);
  });
  const done = await deleteStreams(
    server.forWrites(),
    bucket,
    { prefix, ...options },
    mayDelete,
    incarnations,
  ).catch(partialDeletionOf);
  const isCancelled = stop.aborted;
  // The server refuses this while forks keep streams of the bucket.
  const expected = done.keptForForks ?? done.forksUnchecked ? ["bucket_not_empty" as const] : [];
  const isBucketGone = prefix === "" && done.left.length === 0 && !isCancelled &&
    await ignoreErrors(expected, ursula.bucket(bucket).delete()) !== undefined;
  return { ...done, isCancelled, isBucketGone };
}
