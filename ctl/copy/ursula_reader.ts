/**
 * Reads streams and buckets of an Ursula, with everything that belongs to them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { WaitingPage } from "../../client/writing/scheduled.ts";
import { readMultipart } from "../../client/encoding/multipart.ts";
import { pathsOf } from "../../client/encoding/path.ts";
import type {
  CopiedSettings,
  FoldJson,
  PathDescription,
  StreamDescription,
} from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { type Gatherer, isJsonType, PIECE_BYTES } from "./pieces.ts";
import { asChange, readPieces } from "./protocol_reader.ts";
import { type Remote, type Reply, unless } from "./remote.ts";
import type { SourceBucket, SourceStream, WaitingMessage } from "./source.ts";

const AS_MODULE = { headers: { accept: "application/wasm" } };

/** @throws {CallError} with `not_found` if the node runs an older release */
export async function describePath(remote: Remote, name: string): Promise<PathDescription> {
  const found = await remote.json<PathDescription | null>(`${pathsOf(name).bucketed}/copy`);
  if (typeof found?.cluster === "string" && found.stream !== undefined) return found;
  throw new CallError(`${remote.url} is not an Ursula`, 200);
}

/** Gives access to the data of a stream that was just described. */
export function ursulaStream(
  remote: Remote,
  name: string,
  description: StreamDescription,
): SourceStream {
  const { flat, bucketed } = pathsOf(name);
  const { incarnation } = description, same = `incarnation=${incarnation}`;
  const bytesAt = async (path: string, call = {}) =>
    (await remote.send(`${bucketed}/${path}?${same}`, call).catch(asChange)).bytes;
  const isJson = isJsonType(description.content_type);
  const query = `${same}&max_bytes=${PIECE_BYTES}`;
  // JSON shows by itself where its messages end, and is compressed then.
  const request = (offset: string) =>
    remote.open(
      isJson ? `${flat}?offset=${offset}&${query}` : `${bucketed}/copy/${offset}?${query}`,
    );
  return {
    description,
    read: (offset) => readPieces(description, offset, request, isJson ? undefined : gatherParts),
    base: () => bytesAt(`copy-base/${description.base?.offset}`),
    module: () => bytesAt("fold", AS_MODULE),
    async waiting() {
      const found: WaitingMessage[] = [];
      let after: string | null = description.messages_for_later > 0 ? "" : null;
      while (after !== null) {
        const page = await waitingPage(remote, name, { incarnation, ...after && { after } });
        found.push(...page.messages);
        after = page.next;
      }
      return found;
    },
  };
}

/** Lists some messages for later. @throws {CallError | Changed} */
export async function waitingPage(
  remote: Remote,
  name: string,
  query: { readonly incarnation: string; readonly after?: string; readonly key?: string },
): Promise<{ readonly messages: WaitingMessage[]; readonly next: string | null }> {
  const search = Object.entries(query).map(([name, value]) =>
    `${name}=${encodeURIComponent(value)}`
  );
  const path = `${pathsOf(name).bucketed}/later?${search.join("&")}`;
  const { messages, next } = await remote.json<WaitingPage>(path).catch(asChange);
  return {
    messages: messages.map(({ id, key, deliver_at, held, body, body_base64 = "" }) => ({
      id,
      key: key ?? undefined,
      deliverAt: deliver_at,
      isHeld: held,
      body: body === undefined ? Buffer.from(body_base64, "base64") : Buffer.from(body),
    })),
    next,
  };
}

async function gatherParts({ headers, body }: Reply, into: Gatherer): Promise<void> {
  const response = new Response(ReadableStream.from(body), { headers });
  try {
    for await (const part of readMultipart(response)) {
      into.add(part.body);
      into.endMessage();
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
  const path = `/${encodeURIComponent(id)}`;
  const found = await remote.json<CopiedSettings & { streams: number }>(path).catch(unless(404));
  if (found === undefined) return undefined;
  const { streams, max_age, max_bytes } = found;
  const fold = await remote.json<FoldJson>(`${path}/streams/fold`).catch(unless(404));
  const module = async () => (await remote.send(`${path}/streams/fold`, AS_MODULE)).bytes;
  return { streams, max_age, max_bytes, fold, module };
}
