/**
 * Lists buckets and streams, and deletes many streams.
 *
 * @module
 */

import { toBytes } from "../encoding/content.ts";
import { toOffset } from "../encoding/offsets.ts";
import { bucketPath } from "../encoding/path.ts";
import { alteredResponseError, hasCode, isRefusal, isUrsulaError, UrsulaError } from "../errors.ts";
import { inParallel } from "../parallel.ts";
import type { Connection } from "../transport/connection.ts";
import type { ServerRequest } from "../transport/request.ts";
import { deleting } from "../writing/known.ts";
import type { DeleteStreamsOptions, Deletion, ListedStream, ListOptions } from "./bucket.ts";
import { streamRef } from "./stream_ref.ts";

/** How many streams to delete at the same time. More would delay the requests of others. */
const DELETIONS_MAX = 16;
/** How often to look for streams that were created meanwhile. */
const ROUNDS_MAX = 10;
/** How long to retry the check for forks. The streams are deleted by then, so it may fail. */
const FORKS_RETRY_MS = 5_000;

/** A page of a listing. */
interface ListPage {
  /** Whether it lists deleted streams. A proxy may have dropped the request for them. */
  readonly deleted?: boolean;
  readonly buckets?: readonly { readonly bucket_id: string }[];
  readonly streams?: readonly {
    readonly stream_id: string;
    readonly status: "Open" | "Closed";
    readonly content_type: string;
    readonly tail_offset: number;
    readonly bytes: number;
    readonly created_at_ms: number;
    readonly last_write_at_ms: number;
    readonly messages_for_later?: number;
  }[];
  readonly next_cursor: string | null;
}

/** Returns a text that sorts like the names on the server: by the bytes of UTF-8. */
function sortable(name: string): string {
  return String.fromCharCode(...toBytes(name));
}

/** Returns all pages of a listing. */
async function* pagesOf(
  connection: Connection,
  path: string,
  items: "buckets" | "streams",
  { prefix, after, signal }: ListOptions,
  { query, retryMs }: ServerRequest = {},
): AsyncGenerator<ListPage, void, void> {
  for (let cursor: string | null | undefined = after; cursor !== null;) {
    const request: ServerRequest = { query: { prefix, after: cursor, ...query }, retryMs, signal };
    const page = await connection.json<ListPage>(path, request, items, "next_cursor");
    if (page.next_cursor === cursor) throw alteredResponseError();
    for (const item of page[items] ?? []) {
      const name = "stream_id" in item ? item.stream_id : item.bucket_id;
      const isAfter = sortable(name) > sortable(cursor ?? "");
      if (!isAfter || !name.startsWith(prefix ?? "")) throw alteredResponseError();
    }
    yield page;
    cursor = page.next_cursor;
  }
}

/** Lists the names of buckets. */
export async function* bucketsOf(
  connection: Connection,
  options: ListOptions,
): AsyncGenerator<string, void, void> {
  for await (const { buckets = [] } of pagesOf(connection, "/", "buckets", options)) {
    for (const { bucket_id } of buckets) yield bucket_id;
  }
}

/** Lists the streams of a bucket. */
export async function* streamsOf(
  connection: Connection,
  bucket: string,
  options: ListOptions,
): AsyncGenerator<ListedStream, void, void> {
  const path = bucketPath(bucket, "streams");
  for await (const { streams = [] } of pagesOf(connection, path, "streams", options)) {
    for (const stream of streams) {
      yield {
        name: `${bucket}/${stream.stream_id}`,
        contentType: stream.content_type,
        offset: toOffset(stream.tail_offset),
        bytes: stream.bytes,
        closed: stream.status === "Closed",
        createdAt: new Date(stream.created_at_ms),
        lastWriteAt: new Date(stream.last_write_at_ms),
        ...stream.messages_for_later && { waiting: stream.messages_for_later },
      };
    }
  }
}

/** Finds the deleted streams that forks keep, or the reason why that isn't possible. */
async function checkForks(
  connection: Connection,
  bucket: string,
  { prefix, exact, signal }: DeleteStreamsOptions,
): Promise<Pick<Deletion, "keptForForks" | "forksUnchecked">> {
  const path = bucketPath(bucket, "streams");
  const retryMs = Math.min(connection.options.retryMs ?? Infinity, FORKS_RETRY_MS);
  const request = { query: { deleted: true }, retryMs };
  const kept: string[] = [];
  try {
    for await (const page of pagesOf(connection, path, "streams", { prefix, signal }, request)) {
      if (!page.deleted) throw new Error("the server doesn't list deleted streams");
      for (const { stream_id } of page.streams ?? []) {
        if (!exact || stream_id === prefix) kept.push(`${bucket}/${stream_id}`);
      }
      if (exact) break;
    }
  } catch (error) {
    return { forksUnchecked: error as Error };
  }
  return kept.length > 0 ? { keptForForks: kept } : {};
}

/**
 * Deletes streams of a bucket until it lists no more that can be deleted. See `Bucket`.
 *
 * @param mayDelete asked right before each deletion; a stream that it spares ends up in `left`
 * @param incarnations by name; spares a stream that was created again after it was listed
 */
export async function deleteStreams(
  connection: Connection,
  bucket: string,
  { prefix, exact, dryRun, onProgress, signal }: DeleteStreamsOptions,
  mayDelete: (stream: ListedStream) => boolean = () => true,
  incarnations?: ReadonlyMap<string, string | undefined>,
): Promise<Deletion> {
  if (typeof prefix !== "string") {
    throw new TypeError('deleteStreams() needs a prefix; "" means all');
  }
  async function find(): Promise<ListedStream[]> {
    const found: ListedStream[] = [];
    for await (const stream of streamsOf(connection, bucket, { prefix, signal })) {
      // An exact name sorts first under its prefix.
      if (exact) return stream.name === `${bucket}/${prefix}` ? [stream] : [];
      found.push(stream);
    }
    return found;
  }

  let left = await find();
  let deleted = 0;
  const errors = new Map<string, UrsulaError>();
  for (let round = 0; !dryRun && round < ROUNDS_MAX; round++) {
    if (left.filter(mayDelete).length <= errors.size) break;
    errors.clear();
    await inParallel(left, DELETIONS_MAX, async (listed) => {
      if (!mayDelete(listed)) return;
      const { name } = listed;
      try {
        const stream = streamRef(connection, name);
        const headers = { "stream-incarnation": incarnations?.get(name) };
        const removal = connection.remove(stream.paths.flat, { signal }, headers);
        if (await deleting(stream, removal)) deleted++;
      } catch (error) {
        if (hasCode(error, "incarnation_mismatch")) return;
        // A retry gets this error if the stream has forks.
        if (hasCode(error, "stream_gone")) deleted++;
        else if (isRefusal(error)) errors.set(name, error as UrsulaError);
        else throw error;
      } finally {
        onProgress?.(deleted);
      }
    });
    left = await find();
  }
  // Only check at the end: a source that is deleted before its fork stays until the fork is deleted.
  const forks = await checkForks(connection, bucket, { prefix, exact: exact ?? false, signal });
  const mayBeKept = forks.keptForForks ?? forks.forksUnchecked;
  // A token for some of the streams may not read the bucket.
  const about: { erased_within_ms?: number; old_data?: string[] } = await connection
    .json(bucketPath(bucket), { signal }).catch(() => ({}));
  const { erased_within_ms: ms, old_data: oldData } = about;
  const deletion = {
    deleted,
    left: left.map((stream) => ({ ...stream, error: errors.get(stream.name) })),
    erasedBy: ms === undefined || mayBeKept ? undefined : new Date(Date.now() + ms),
    ...ms !== undefined && { erasedWithinMs: ms },
    ...forks,
    ...oldData && { oldData },
  };
  const { name, error } = deletion.left.find(({ error }) => error) ?? {};
  if (!error) return deletion;
  const message = `${name} wasn't deleted (${deleted} deleted, ${left.length} left): ` +
    error.message;
  const maybeApplied = deleted > 0 || [...errors.values()].some((one) => one.maybeApplied);
  throw new UrsulaError(error.code, message, { ...deletion, status: error.status, maybeApplied });
}

/** Returns what `deleteStreams()` has done, although it was refused streams. Throws other errors. */
export function partialDeletionOf(error: unknown): Deletion {
  if (!isUrsulaError(error) || !error.left) throw error;
  return error as UrsulaError & Deletion;
}
