import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { type Fold, foldOf } from "./fold.ts";
import { deleteStreams, streamsOf } from "./listing.ts";
import { type Retention, retentionHeaders } from "./retention.ts";

/** Which names to list. */
export interface ListOptions extends RequestOptions {
  /** Only names that start with this. */
  readonly prefix?: string | undefined;
  /** Only names after this one. */
  readonly after?: string | undefined;
}

/** A stream in a listing. */
export interface ListedStream {
  /** For `Ursula.stream()`, such as `demo/events`. */
  readonly name: string;
  /** `application/json` for a stream of JSON messages. */
  readonly contentType: string;
  /** The end of the stream. */
  readonly offset: string;
  /** Size of the messages that it keeps. */
  readonly bytes: number;
  /** Whether the stream accepts no more appends. */
  readonly closed: boolean;
  /** When it was created. */
  readonly createdAt: Date;
  /** When it was last appended to. */
  readonly lastWriteAt: Date;
  /** How many messages wait for their time. Missing if none do. */
  readonly waiting?: number;
}

/** Which streams to delete. */
export interface DeleteStreamsOptions extends RequestOptions {
  /** Those whose names in the bucket start with this. `""` means all. */
  readonly prefix: string;
  /** Only the stream that has exactly this name. */
  readonly exact?: boolean;
  /** Only find them. They are `left` in the result. */
  readonly dryRun?: boolean;
  /** Called with the number of deleted streams. */
  readonly onProgress?: (deleted: number) => void;
}

/** What was deleted. */
export interface Deletion {
  /** Number of deleted streams. */
  readonly deleted: number;
  /** Streams that are still there. Without an error, they were created meanwhile. */
  readonly left: readonly (ListedStream & { readonly error?: Error | undefined })[];
  /**
   * When the servers will have erased the last copy. Undefined unless all have `--erase-interval`, and
   * while there is `oldData`.
   */
  readonly erasedBy: Date | undefined;
  /** Sentences about copies that stay until an operator removes them, such as after a recovery. */
  readonly oldData?: readonly string[];
}

/** A bucket: the first part of a stream's name. */
export interface Bucket {
  /** The bucket's name, such as `demo`. */
  readonly name: string;
  /** The fold for all streams of this bucket that have no own fold. */
  readonly fold: Fold;
  /**
   * Creates the bucket. Returns false if it already exists. `Stream.create()` also creates it.
   *
   * The limits apply to all its streams without their own. Call this again to change them.
   */
  create(options?: RequestOptions & Retention): Promise<boolean>;
  /**
   * Deletes the bucket. Returns false if it doesn't exist.
   *
   * @throws {UrsulaError} `bucket_not_empty` if it has streams
   */
  delete(options?: RequestOptions): Promise<boolean>;
  /**
   * Deletes many streams, also those that are created meanwhile. It goes on after a stream that it
   * may not delete. If it is interrupted, call it again.
   */
  deleteStreams(options: DeleteStreamsOptions): Promise<Deletion>;
  /** Lists its streams, sorted by name. */
  streams(options?: ListOptions): AsyncGenerator<ListedStream, void, void>;
}

/** Creates a {@linkcode Bucket} without sending a request. */
export function bucketOf(connection: Connection, name: string): Bucket {
  const path = `/${encodeURIComponent(name)}`;
  const listing = `${path}/streams`;
  return {
    name,
    fold: foldOf(connection, listing),
    create: ({ signal, ...limits } = {}) =>
      connection.put(path, { headers: retentionHeaders(limits), signal }),
    delete: (options) => connection.remove(path, options),
    deleteStreams: (options) => deleteStreams(connection, name, options),
    streams: (options = {}) => streamsOf(connection, name, options),
  };
}
