import { UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { type Fold, foldOf } from "./fold.ts";
import { deleteStreams, streamsOf } from "./listing.ts";
import { limitText, type Retention, retentionHeaders } from "./retention.ts";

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

/** The settings of a bucket. 0 removes one. */
export interface BucketSettings extends Retention {
  /** The TTL of new streams that are created without a lifetime. */
  readonly defaultTtlSeconds?: number | undefined;
  /** The storage quota of each top-level folder, for all writers: bytes, or a size such as `100MiB`. */
  readonly folderQuota?: number | string | undefined;
}

/** How much a top-level folder stores. */
export interface FolderUsage {
  /** What counts for its quota. */
  readonly bytes: number;
  /** In bytes; undefined if it has none. */
  readonly quota: number | undefined;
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
   * The limits apply to all its streams without their own. Call this again to change settings.
   */
  create(options?: RequestOptions & BucketSettings): Promise<boolean>;
  /** Gives one top-level folder, such as `kim`, another quota. With 0, the bucket's applies again. */
  setQuota(folder: string, quota: number | string, options?: RequestOptions): Promise<void>;
  /** How much a top-level folder stores. The token must be able to read all of it. */
  usage(folder: string, options?: RequestOptions): Promise<FolderUsage>;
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

interface FolderJson {
  readonly folder?: string;
  readonly bytes: number;
  readonly folder_quota?: number;
}

const TTL = "stream-default-ttl";
const QUOTA = "stream-folder-quota";

function unsupported(): UrsulaError {
  return new UrsulaError(
    "upgrade_unfinished",
    "an older server has no default TTL or folder quotas",
  );
}

/** Creates a {@linkcode Bucket} without sending a request. */
export function bucketOf(connection: Connection, name: string): Bucket {
  const path = `/${encodeURIComponent(name)}`;
  const listing = `${path}/streams`;
  const put = async (
    options: RequestOptions & BucketSettings,
    folder?: string,
  ): Promise<boolean> => {
    const { defaultTtlSeconds: ttl, folderQuota: quota, signal } = options;
    const headers = {
      ...retentionHeaders(options),
      [TTL]: limitText(ttl),
      [QUOTA]: limitText(quota),
    };
    const reply = await connection.send(path, {
      method: "PUT",
      headers,
      query: { folder },
      signal,
    });
    // An older server ignores these, and doesn't confirm them.
    if (ttl && !reply.header(TTL) || quota && quota !== "none" && !reply.header(QUOTA)) {
      throw unsupported();
    }
    return reply.status === 201;
  };
  return {
    name,
    fold: foldOf(connection, listing),
    create: (options = {}) => put(options),
    async setQuota(folder, folderQuota, options) {
      // Without a folder, this would change the quota of all folders. The server refuses an empty one.
      await put({ ...options, folderQuota }, folder ?? "");
    },
    async usage(folder, { signal } = {}) {
      const found = await connection.json<FolderJson>(path, {
        query: { folder: folder ?? "" },
        signal,
      }, "bytes");
      if (!found.folder) throw unsupported();
      return { bytes: found.bytes, quota: found.folder_quota };
    },
    delete: (options) => connection.remove(path, options),
    deleteStreams: (options) => deleteStreams(connection, name, options),
    streams: (options = {}) => streamsOf(connection, name, options),
  };
}
