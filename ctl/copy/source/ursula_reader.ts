/**
 * Reads streams and buckets of an Ursula, with everything that belongs to them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { WaitingPage } from "../../../client/writing/scheduled.ts";
import { timedBodiesOf } from "../../../client/encoding/multipart.ts";
import { bucketPath, pathBelow, pathsOf, subscriptionPath } from "../../../client/encoding/path.ts";
import { chunksOf } from "../../../client/transport/body.ts";
import {
  bucketOf,
  type CapturedPath,
  type CopiedMessage,
  type CopiedQuotas,
  type CopiedSubscriptions,
  COPY_DRAFT,
  COPY_PATHS,
  type FoldJson,
  type PathDescription,
  streamIdOf,
} from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { type Gatherer, isJsonType, type Piece, PIECE_BYTES } from "./pieces.ts";
import { asChange, readPieces, uncached } from "./protocol_reader.ts";
import { type Call, type Remote, type Reply, unless } from "../remote.ts";
import { Changed, type SourceBucket, type SourceDescription, type SourceStream } from "./source.ts";
import { idOf, without } from "../target/state.ts";

const AS_MODULE = { headers: { accept: "application/wasm" } };

const COMMA = Uint8Array.of(0x2c);

/**
 * Gets JSON from a copy route, bypassing caches.
 *
 * @throws {CallError} if the request fails, or the response isn't from Ursula
 */
export async function jsonFor<T extends { readonly cluster: string }>(
  remote: Remote,
  path: string,
  query?: Readonly<Record<string, string>>,
  call?: Call,
): Promise<T> {
  const found = await remote.json<T | null>(uncached(path, query), call);
  if (typeof found?.cluster === "string") return found;
  throw new CallError(`${remote.url} is not an Ursula`, 200);
}

/** Describes a stream without its state, which {@linkcode capturePath} adds. @throws {CallError} */
export function describePath(remote: Remote, name: string): Promise<PathDescription> {
  return jsonFor(remote, pathBelow(pathsOf(name), "copy"));
}

/**
 * Fetches the description and state of a stream, or of its hidden draft.
 *
 * @throws {CallError}
 */
export function capturePath(
  remote: Remote,
  name: string,
  query: Readonly<Record<string, string>>,
  isDraft: boolean = false,
): Promise<CapturedPath> {
  const headers = { [COPY_DRAFT]: isDraft ? "true" : undefined };
  return jsonFor(remote, pathBelow(pathsOf(name), "copy-state"), query, { headers });
}

/** Fetches the subscriptions that can match streams with a prefix. @throws {CallError} */
export function subscriptionsIn(remote: Remote, prefix: string): Promise<CopiedSubscriptions> {
  return jsonFor(remote, COPY_PATHS.subscriptions, { prefix });
}

/** Returns an object that reads the data of a stream on an Ursula server. */
export function ursulaStream(
  remote: Remote,
  name: string,
  description: SourceDescription,
): SourceStream {
  const paths = pathsOf(name), { incarnation, content_type } = description;
  const bytesAt = async (path: string, call?: Call): Promise<Uint8Array> =>
    (await remote.send(uncached(path, { incarnation }), call).catch(asChange))
      .bytes;
  // Read through the `copy` route instead of a normal read. Only its multipart responses have the
  // times of the messages, and it doesn't extend the stream's TTL.
  const request = (offset: string): Promise<Reply> =>
    remote.open(
      uncached(pathBelow(paths, "copy", offset), { incarnation, max_bytes: `${PIECE_BYTES}` }),
    );
  const gather = (reply: Reply, into: Gatherer): Promise<void> =>
    gatherParts(reply, into, isJsonType(content_type));
  async function* read(from: string): AsyncGenerator<Piece> {
    let offset = from;
    try {
      yield* readPieces(description, from, (next) => request(offset = next), gather);
    } catch (error) {
      if (!(error instanceof CallError) || error.status !== 0 || error.isLate) throw error;
      // A multipart response just breaks off if cold data is missing. A normal read says why.
      const query = { offset, incarnation, max_bytes: `${PIECE_BYTES}` };
      const why = await remote.send(uncached(paths.flat, query)).catch((reason) => reason);
      throw why instanceof CallError && why.code === "cold_damaged" ? why : error;
    }
  }
  return {
    description,
    read,
    base: () => bytesAt(pathBelow(paths, "copy-base", description.base?.offset)),
    module: () => bytesAt(foldSourceOf(name), AS_MODULE),
    scheduled: () => scheduledOf(remote, name, description, false),
  };
}

/**
 * Returns the path from which to read a stream's fold. For a stream named `streams`, that is the
 * path of its bucket's fold.
 */
function foldSourceOf(name: string): string {
  const paths = pathsOf(name);
  return paths.id === "streams"
    ? bucketPath(decodeURIComponent(paths.bucket), "streams/fold")
    : pathBelow(paths, "fold");
}

/** Returns all scheduled messages, fetching the remaining pages. @throws {CallError | Changed} */
export async function scheduledOf(
  remote: Remote,
  name: string,
  { scheduled: first = [], messages_for_later: count, incarnation }: SourceDescription,
  isDraft: boolean,
): Promise<CopiedMessage[]> {
  const all = [...first];
  if (all.length >= count) return all;
  const pageAfter = async (last?: CopiedMessage): Promise<readonly CopiedMessage[]> => {
    const { stream } = await capturePath(remote, name, last ? { after: idOf(last) } : {}, isDraft);
    if (stream?.incarnation !== incarnation) throw new Changed("it was replaced meanwhile");
    return stream.scheduled;
  };
  for (let page; (page = await pageAfter(all.at(-1))).length > 0;) all.push(...page);
  // A message that was delivered while we fetched pages could be missing from `all`. Messages are
  // delivered in order, so that can't have happened if one from the first page still waits.
  if (without(first, await pageAfter()).length === first.length) {
    throw new Changed("its scheduled messages keep changing");
  }
  return all;
}

/**
 * Lists a stream's scheduled messages through the `later` route of the client API.
 *
 * @throws {CallError | Changed}
 */
export async function listScheduled(
  remote: Remote,
  name: string,
  query: { readonly incarnation: string; readonly key?: string },
): Promise<CopiedMessage[]> {
  const found: CopiedMessage[] = [];
  for (let after: string | null = ""; after !== null;) {
    const path = uncached(pathBelow(pathsOf(name), "later"), { ...query, ...after && { after } });
    const { messages, next }: WaitingPage = await remote.json<WaitingPage>(path).catch(asChange);
    for (const { id, key, held, body, body_base64 } of messages) {
      const [at_ms = 0, index = 0] = id.split("-").map((digits) => parseInt(digits, 36));
      const encoded = body_base64 ?? Buffer.from(body ?? "").toString("base64");
      found.push({ at_ms, index, key: key ?? undefined, held, body: encoded });
    }
    after = next;
  }
  return found;
}

async function gatherParts(
  { headers, body }: Reply,
  into: Gatherer,
  isJson: boolean,
): Promise<void> {
  const contentType = headers.get("content-type") ?? "";
  const chunks = chunksOf(new Response(ReadableStream.from(body)));
  try {
    for await (const parts of timedBodiesOf({ contentType, chunks })) {
      for (const part of parts) {
        into.add(part.body);
        if (isJson) into.add(COMMA);
        into.endMessageAt(part.timeMs);
      }
    }
  } catch (error) {
    if (error instanceof CallError) throw error;
    throw new CallError("a response was cut off", 0);
  }
}

/** The settings of a bucket, and the number of its streams; undefined if there is no such bucket. */
export async function ursulaBucket(
  remote: Remote,
  id: string,
): Promise<SourceBucket & { readonly streams: number } | undefined> {
  const path = bucketPath(id);
  const found = await remote.json<SourceBucket & { streams: number }>(path).catch(unless(404));
  if (found === undefined) return undefined;
  const { streams, max_age, max_bytes, default_ttl, folder_quota } = found;
  const fold = await remote.json<FoldJson>(`${path}/streams/fold`).catch(unless(404));
  const module = async () => (await remote.send(`${path}/streams/fold`, AS_MODULE)).bytes;
  const quotas = async (): Promise<CopiedQuotas["quotas"]> => {
    const listed = jsonFor<CopiedQuotas>(remote, COPY_PATHS.quotas, { prefix: `${id}/` });
    return (await listed.catch(unless(403, 404)))?.quotas ?? [];
  };
  return { streams, max_age, max_bytes, default_ttl, folder_quota, fold, module, quotas };
}

/**
 * Returns the URL path of a subscription.
 *
 * @param id `bucket/id`; the bucket is empty for a subscription that covers all buckets
 */
export function pathOfSubscription(id: string): string {
  return subscriptionPath(streamIdOf(id), bucketOf(id) || undefined);
}

/** Whether a server confirms that it has no subscription with this id. */
export async function lacksSubscription(remote: Remote, id: string): Promise<boolean> {
  try {
    await remote.send(uncached(pathOfSubscription(id))).catch(unless(403));
    return false;
  } catch (error) {
    // Only a 404 with an error code proves that the subscription doesn't exist. A 404 without a
    // code can come from a proxy.
    if (error instanceof CallError && error.status === 404) return error.code !== undefined;
    throw error;
  }
}
