/**
 * Creates streams, and reads their settings.
 *
 * @module
 */

import { BYTES_TYPE, CONTENT_TYPE, JSON_TYPE } from "../encoding/content.ts";
import { documentPath, pathsOf } from "../encoding/path.ts";
import { ignoreErrors, isRefusal } from "../errors.ts";
import type { Reply } from "../transport/reply.ts";
import type { RequestOptions, ServerRequest } from "../transport/request.ts";
import { type Retention, retentionHeaders } from "./retention.ts";
import type { StreamRef } from "./stream_ref.ts";

/** Options of `Stream.create()`, for messages `M`. */
export interface CreateOptions<M = never> extends RequestOptions, Retention {
  /**
   * The first messages, which are stored together with the stream in one request. If the stream
   * exists, none of them are stored. A byte stream takes only one.
   */
  readonly messages?: readonly M[] | undefined;
  /** The content type of all messages. @default "application/json" */
  readonly contentType?: string | undefined;
  /** Delete the stream after this many seconds without a read or an append. */
  readonly ttlSeconds?: number | undefined;
  /** Delete the stream at this time. */
  readonly expiresAt?: Date | undefined;
  /**
   * Fork another stream, such as `demo/events`. The new stream starts with that stream's data,
   * without copying it.
   */
  readonly forkOf?: string | undefined;
  /** Fork at this offset. @default the end of the other stream */
  readonly forkOffset?: string | undefined;
  /**
   * Create a Yjs document. The stream gets the `yjs` fold, even if the token has no permission to
   * manage folds.
   */
  readonly yjs?: boolean | undefined;
}

/** Information about a stream. */
export interface StreamInfo {
  /** The stream's content type, such as `application/json`. */
  readonly contentType: string;
  /** The offset of the end of the stream. */
  readonly offset: string;
  /** Whether the stream accepts no more appends. */
  readonly closed: boolean;
  /** The stream's incarnation, which changes if the stream is deleted and recreated. */
  readonly incarnation: string;
  /** The most recent `seq` that an append has set. */
  readonly seq: string | undefined;
  /** The offset of the snapshot that replaces the first messages, if any. */
  readonly snapshotOffset: string | undefined;
  /**
   * The offset of a snapshot that waits until subscriptions have processed the messages before it,
   * if any. Until then, readers get those messages, and they count for quotas.
   */
  readonly pendingSnapshotOffset?: string | undefined;
  /** The stream is deleted after this many seconds without a read or an append. */
  readonly ttlSeconds: number | undefined;
  /** The stream is deleted at this time. */
  readonly expiresAt: Date | undefined;
  /** Messages are deleted after this many seconds. */
  readonly maxAgeSeconds?: number | undefined;
  /** The oldest messages above this size are deleted. */
  readonly maxBytes?: number | undefined;
}

/** The PUT that creates a stream. */
export interface Creation {
  readonly path: string;
  readonly request: ServerRequest;
  /** Undefined if a fork inherits it. */
  readonly contentType: string | undefined;
}

/** Returns the request for `Stream.create()`, without its messages. */
export function creationOf({ paths }: StreamRef, options: CreateOptions<unknown>): Creation {
  const { ttlSeconds, expiresAt, forkOf, forkOffset, yjs, signal } = options;
  const usualType = yjs ? BYTES_TYPE : JSON_TYPE;
  const contentType = options.contentType ?? (forkOf ? undefined : usualType);
  const headers = {
    [CONTENT_TYPE]: contentType,
    "stream-ttl": ttlSeconds,
    "stream-expires-at": expiresAt?.toISOString(),
    "stream-forked-from": forkOf && pathsOf(forkOf).flat,
    "stream-fork-offset": forkOffset,
    ...retentionHeaders(options),
  };
  const path = yjs ? documentPath(paths) : paths.flat;
  return { path, request: { method: "PUT", headers, signal, collect: !yjs }, contentType };
}

/** Returns the headers of a stream, or undefined if it doesn't exist. */
export async function headOf(
  { connection, paths: { flat } }: StreamRef,
  request: Pick<ServerRequest, "signal" | "collect" | "author">,
): Promise<Reply | undefined> {
  const { signal, author } = request;
  try {
    return await ignoreErrors([404], connection.send(flat, { ...request, method: "HEAD" }));
  } catch (error) {
    if (!isRefusal(error) || author?.isWaiting) throw error;
    // Only the response to a GET has a body with the reason.
    return await ignoreErrors([404], connection.send(flat, { query: { offset: "now" }, signal }));
  }
}

/** Returns what the headers of a stream say. */
export function streamInfoOf(head: Reply): StreamInfo {
  const expiresAt = head.header("stream-expires-at");
  return {
    contentType: head.contentType,
    // Every stream has one.
    incarnation: head.incarnation as string,
    offset: head.offset,
    closed: head.has("stream-closed"),
    seq: head.header("stream-seq"),
    snapshotOffset: head.header("stream-snapshot-offset"),
    pendingSnapshotOffset: head.header("stream-pending-snapshot-offset"),
    ttlSeconds: Number(head.header("stream-ttl")) || undefined,
    maxAgeSeconds: Number(head.header("stream-max-age")) || undefined,
    maxBytes: Number(head.header("stream-max-bytes")) || undefined,
    expiresAt: expiresAt ? new Date(expiresAt) : undefined,
  };
}
