/**
 * Stores objects in an S3 bucket.
 *
 * @module
 */

import type {
  GetObjectCommandOutput,
  ListObjectsV2CommandInput,
  ListObjectsV2CommandOutput,
  PutObjectCommandInput,
  S3Client,
} from "@aws-sdk/client-s3";
import { createHash } from "node:crypto";
import { type Clock, pause } from "../../io/mod.ts";
import { isFolderName, isStoreKey } from "../../protocol/mod.ts";
import { checkedKey, checkedPrefix } from "./keys.ts";
import { incompleteListing } from "./listing.ts";
import {
  type AskOptions,
  isBare,
  isBareNotFound,
  isUploadOver,
  mayWantSum,
  type S3Requests,
} from "./s3_requests.ts";
import { type ByteParts, ColdError, type ColdStore, exactly, type ObjectStat } from "./store.ts";

type Sdk = typeof import("@aws-sdk/client-s3");

export interface S3ColdStoreParts {
  /** Name of the store in messages. */
  readonly name: string;
  readonly bucket: string;
  /** Prefix of all keys. Empty, or ends with `/`. */
  readonly root: string;
  readonly clock: Clock;
  readonly requests: S3Requests;
  /** Encryption settings of all uploads. */
  readonly uploads: Pick<PutObjectCommandInput, "ServerSideEncryption" | "SSEKMSKeyId">;
}

/**
 * Larger objects are uploaded in parts. By default, flushed objects are smaller. A single request
 * is better, because it succeeds completely or not at all.
 */
const SINGLE_BYTES_MAX = 9 << 20;
/**
 * Size of a part. S3 requires at least 5 MiB and allows 10,000 parts.
 *
 * Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/qfacts.html
 */
export const PART_BYTES = 8 << 20;
/** Timeout of a read's first attempt. A slower read is retried, as its connection may be broken. */
const GET_MS_MAX = 5_000;
/** Bytes to copy before yielding to the event loop. This takes about a millisecond. */
const TURN_BYTES = 1 << 20;
/** Bytes to hash before yielding to the event loop. This takes a few milliseconds. */
const HASH_BYTES = 1 << 20;

/** Stores objects in a bucket. `s3.ts` opens it. */
export class S3ColdStore implements ColdStore {
  readonly sdk: Sdk;
  readonly client: S3Client;
  readonly options: S3ColdStoreParts;
  readonly name: string;
  readonly isShared = true;
  warning: string | undefined;
  /** Whether the bucket requires a checksum for each upload. */
  #wantsSums = false;

  constructor(
    sdk: Sdk,
    client: S3Client,
    options: S3ColdStoreParts,
  ) {
    this.sdk = sdk;
    this.client = client;
    this.options = options;
    this.name = options.name;
  }

  async put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    const to = this.#object(key);
    const whole = inTurns(this.options.clock, exactly(size, parts, signal));
    if (size > SINGLE_BYTES_MAX) return await this.#putInParts(key, size, whole, signal);
    for await (const Body of gathered(whole, size, size)) {
      const input = { ...to, ...this.options.uploads, Body, ContentLength: size };
      await this.#upload(key, { signal }, Body, async (sum, abortSignal) => {
        const command = new this.sdk.PutObjectCommand({ ...input, ...sum });
        const { ETag, ServerSideEncryption } = await this.client.send(command, { abortSignal });
        if (ETag === undefined) throw this.#noStore(key);
        this.#checkEncryption(ServerSideEncryption);
      });
    }
  }

  async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    const to = this.#object(key);
    signal?.throwIfAborted();
    if (length === 0) return new Uint8Array(0);
    const Range = `bytes=${start}-${start + length - 1}`;
    const command = new this.sdk.GetObjectCommand({ ...to, Range });
    const options = { signal, firstMsMax: GET_MS_MAX };
    return await this.options.requests.ask(key, options, async (abortSignal) => {
      const response = await this.client.send(command, { abortSignal });
      return await this.#body(key, start, length, response);
    });
  }

  async stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    const command = new this.sdk.HeadObjectCommand(this.#object(key));
    return await this.options.requests.ask(key, { signal }, async (abortSignal) => {
      let refusal: unknown;
      try {
        const found = await this.client.send(command, { abortSignal });
        return { size: found.ContentLength ?? 0, modifiedMs: found.LastModified?.getTime() };
      } catch (error) {
        if (!isBare(error)) throw error;
        refusal = error;
      }
      // An error response to `HEAD` has no body that explains it. So send a list request, which
      // fails with an explanation if something is wrong with the bucket or the access to it.
      const Prefix = this.options.root + key;
      await this.#page(key, { Prefix, MaxKeys: 1 }, abortSignal);
      if (isBareNotFound(refusal)) return undefined;
      throw refusal;
    });
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const command = new this.sdk.DeleteObjectCommand(this.#object(key));
    try {
      await this.options.requests.ask(
        key,
        { signal, isTimely: true },
        (abortSignal) => this.client.send(command, { abortSignal }),
      );
    } catch (error) {
      if (!(error instanceof ColdError) || error.kind !== "not_found") throw error;
    }
  }

  async *list(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    for await (const [key] of this.listSizes(prefix, signal)) yield key;
  }

  listSizes(prefix: string, signal?: AbortSignal): AsyncGenerator<[string, number]> {
    return this.#objects(prefix, undefined, signal);
  }

  async *listShallow(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    for await (const [key] of this.#objects(prefix, "/", signal)) yield key;
  }

  async *#objects(
    prefix: string,
    Delimiter: string | undefined,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<[string, number]> {
    const Prefix = this.options.root + checkedPrefix(prefix);
    for await (const page of this.#pages(prefix, { Prefix, Delimiter }, signal)) {
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        signal?.throwIfAborted();
        const key = Key.slice(this.options.root.length);
        // Skip keys that Ursula can't have written.
        if (Key.startsWith(Prefix) && isStoreKey(key)) yield [key, Size];
      }
    }
  }

  async *folders(signal?: AbortSignal): AsyncGenerator<string> {
    const Prefix = this.options.root;
    for await (const page of this.#pages("", { Prefix, Delimiter: "/" }, signal)) {
      for (const found of page.CommonPrefixes ?? []) {
        const name = found.Prefix?.slice(Prefix.length, -1) ?? "";
        if (isFolderName(name)) yield name;
      }
    }
  }

  close(): void {
    this.client.destroy();
  }

  async *#pages(
    key: string,
    asked: Pick<ListObjectsV2CommandInput, "Prefix" | "Delimiter">,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<ListObjectsV2CommandOutput> {
    let ContinuationToken: string | undefined;
    for (;;) {
      const input = { ...asked, ContinuationToken };
      const page = await this.options.requests.ask(
        key,
        { signal },
        (abortSignal) => this.#page(key, input, abortSignal),
      );
      yield page;
      if (!page.IsTruncated) return;
      const next = page.NextContinuationToken;
      if (!next || next === ContinuationToken) {
        throw incompleteListing(this.name, key, "a truncated page has no new continuation token");
      }
      ContinuationToken = next;
    }
  }

  async #page(
    key: string,
    asked: Omit<ListObjectsV2CommandInput, "Bucket">,
    abortSignal: AbortSignal,
  ): Promise<ListObjectsV2CommandOutput> {
    const command = new this.sdk.ListObjectsV2Command({ ...this.#bucket(), ...asked });
    const page = await this.client.send(command, { abortSignal });
    if (page.IsTruncated === undefined) throw this.#noStore(key);
    return page;
  }

  /** Only warns, because a refusal would stop clusters that have always used such a store. */
  #checkEncryption(confirmed: string | undefined): void {
    const asked = this.options.uploads.ServerSideEncryption;
    if (asked === undefined || confirmed === asked) return;
    this.warning = `${this.name} ignores the encryption ${asked} that this node asks for, and ` +
      `confirms ${confirmed ?? "none"}; set up encryption in the store, or encrypt its disks`;
  }

  /** Returns the error for a 200 that isn't from S3, such as one from a proxy or login page. */
  #noStore(key: string): ColdError {
    return new ColdError("unavailable", this.name, key, "the response is not that of an S3 store");
  }

  async #putInParts(
    key: string,
    size: number,
    parts: AsyncIterable<Uint8Array>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { client, sdk } = this;
    const to = this.#object(key);
    const begin = new sdk.CreateMultipartUploadCommand({ ...to, ...this.options.uploads });
    const { UploadId } = await this.options.requests.ask(
      key,
      { signal },
      (abortSignal) => client.send(begin, { abortSignal }),
    );
    try {
      const Parts: { PartNumber: number; ETag: string | undefined }[] = [];
      for await (const Body of gathered(parts, size, PART_BYTES)) {
        const PartNumber = Parts.length + 1;
        const ContentLength = Body.length;
        const input = { ...to, UploadId, PartNumber, Body, ContentLength };
        const ETag = await this.#upload(key, { signal }, Body, async (sum, abortSignal) => {
          const command = new sdk.UploadPartCommand({ ...input, ...sum });
          const { ETag } = await client.send(command, { abortSignal });
          if (ETag === undefined) throw this.#noStore(key);
          return ETag;
        });
        Parts.push({ PartNumber, ETag });
      }
      const MultipartUpload = { Parts };
      const end = new sdk.CompleteMultipartUploadCommand({ ...to, UploadId, MultipartUpload });
      await this.options.requests.ask(
        key,
        { signal },
        (abortSignal) => client.send(end, { abortSignal }),
      ).catch(async (reason) => {
        // An earlier attempt may have succeeded. A key always has the same data.
        if (!isUploadOver(reason) || (await this.stat(key, signal))?.size !== size) throw reason;
      });
    } catch (error) {
      const abort = new sdk.AbortMultipartUploadCommand({ ...to, UploadId });
      // Parts cost money until they are deleted. If this fails, a lifecycle rule of the bucket can
      // delete them.
      await this.options.requests.ask(key, {}, (abortSignal) => client.send(abort, { abortSignal }))
        .catch(() => {});
      throw error;
    }
  }

  /**
   * Uploads data, with its MD5 if the bucket requires that. Buckets with Object Lock do; for
   * others, it would only cost time. All S3 stores know this header, unlike the newer
   * `x-amz-checksum-*`.
   *
   * Source:
   * https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html#object-lock-put-object
   */
  async #upload<T>(
    key: string,
    options: AskOptions,
    body: Uint8Array,
    send: (sum: { ContentMD5?: string }, abortSignal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock, requests } = this.options;
    if (!this.#wantsSums) {
      try {
        return await requests.ask(key, options, (abortSignal) => send({}, abortSignal));
      } catch (reason) {
        if (!mayWantSum(reason)) throw reason;
      }
    }
    const sum = { ContentMD5: await md5Of(body, clock) };
    const sent = await requests.ask(key, options, (abortSignal) => send(sum, abortSignal));
    this.#wantsSums = true;
    return sent;
  }

  async #body(
    key: string,
    start: number,
    length: number,
    response: GetObjectCommandOutput,
  ): Promise<Uint8Array> {
    const range = /^bytes (\d+)-(\d+)\//.exec(response.ContentRange ?? "");
    const from = range === null ? 0 : Number(range[1]);
    const announced = range === null
      ? response.ContentLength ?? length
      : Number(range[2]) - from + 1;
    // Treat a response with the wrong range as a failure of the store, not as a damaged object.
    // That includes a short response without `Content-Range`, which may not be the object at all.
    if (from !== start || announced > length || range === null && announced < length) {
      cancel(response);
      throw new ColdError(
        "unavailable",
        this.name,
        key,
        "the store returned another range than requested",
      );
    }
    if (announced < length) {
      cancel(response);
      const detail = `the object ends here, but should have at least ${start + length} bytes`;
      throw new ColdError("corrupt", this.name, key, detail, { offset: start + announced });
    }
    const into = new Uint8Array(length);
    let filled = 0;
    // The SDK's type includes the streams of all platforms, which can all be iterated.
    for await (const chunk of (response.Body ?? []) as AsyncIterable<Uint8Array>) {
      if (filled + chunk.length <= length) into.set(chunk, filled);
      filled += chunk.length;
    }
    if (filled === length) return into;
    const detail = `the response ended after ${filled} of ${length} bytes`;
    throw new ColdError("unavailable", this.name, key, detail);
  }

  #bucket(): { Bucket: string } {
    return { Bucket: this.options.bucket };
  }

  #object(key: string): { Bucket: string; Key: string } {
    return { ...this.#bucket(), Key: this.options.root + checkedKey(key) };
  }
}

/** Stops reading a body. */
function cancel({ Body }: GetObjectCommandOutput): void {
  (Body as { destroy?: () => void } | undefined)?.destroy?.();
}

/** Regroups parts into newly allocated pieces of `length` bytes. The last one can be shorter. */
export async function* gathered(
  parts: AsyncIterable<Uint8Array>,
  size: number,
  length: number,
): AsyncGenerator<Uint8Array> {
  let left = size;
  let piece = new Uint8Array(Math.min(left, length));
  let filled = 0;
  for await (const part of parts) {
    for (let at = 0; at < part.length;) {
      const taken = part.subarray(at, at + piece.length - filled);
      piece.set(taken, filled);
      filled += taken.length;
      at += taken.length;
      left -= taken.length;
      if (filled < piece.length || left === 0) continue;
      yield piece;
      piece = new Uint8Array(Math.min(left, length));
      filled = 0;
    }
  }
  yield piece;
}

/**
 * Passes the parts through unchanged, but pauses regularly. If all parts are in memory already,
 * consuming them would otherwise block the event loop.
 */
async function* inTurns(
  clock: Clock,
  parts: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const part of parts) {
    yield part;
    bytes += part.length;
    if (bytes < TURN_BYTES) continue;
    bytes = 0;
    await pause(clock, 0);
  }
}

/** Calculates `Content-MD5`, yielding to the event loop between chunks. */
async function md5Of(bytes: Uint8Array, clock: Clock): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < bytes.length; at += HASH_BYTES) {
    if (at > 0) await pause(clock, 0);
    hash.update(bytes.subarray(at, at + HASH_BYTES));
  }
  return hash.digest("base64");
}
