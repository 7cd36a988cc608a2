/**
 * Reads streams from any Durable Streams server. Also uses the extensions of the Rust
 * implementation of Ursula, if a stream has their headers.
 *
 * @module
 */

import {
  CONTENT_TYPE,
  formatOffset,
  parseDecimal,
  parseOffset,
  STREAM_CLOSED,
  STREAM_EARLIEST_OFFSET,
  STREAM_EXPIRES_AT,
  STREAM_INCARNATION,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_NEXT_OFFSET,
  STREAM_SNAPSHOT_OFFSET,
  STREAM_TRUNCATED_OFFSET,
  STREAM_TTL,
  STREAM_UP_TO_DATE,
} from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { CliError } from "../../errors.ts";
import {
  ByteGatherer,
  Gatherer,
  isJsonType,
  JsonGatherer,
  type Piece,
  PIECE_BYTES,
} from "./pieces.ts";
import { type Remote, type Reply, unless } from "../remote.ts";
import { Changed, lostMessages, type SourceStream } from "./source.ts";

/**
 * The header in which the Rust implementation of Ursula reports the earliest readable offset. That
 * offset can be before the stream's snapshot.
 */
const RETAINED_OFFSET = "stream-retained-offset";
/** With this header, it says that a snapshot's body is only an index of data that is elsewhere. */
const SNAPSHOT_PACKS = "stream-snapshot-packs";

/**
 * Opens a stream. Returns undefined if the server reports that it doesn't exist.
 *
 * @throws {CliError}
 */
export async function openProtocolStream(
  remote: Remote,
  path: string,
): Promise<SourceStream | undefined> {
  // Caches pass a HEAD on as a GET, which would report the end of the first page as the tail.
  const { headers } =
    await remote.send(uncached(path, { offset: "now" }), { method: "HEAD" }).catch(
      unless(404, 410),
    ) ?? {};
  if (headers === undefined) return undefined;
  const tail = headers.get(STREAM_NEXT_OFFSET);
  if (tail === null) throw new CliError(`${remote.url}${path} is not a stream`);
  const numberIn = (name: string) => parseDecimal(headers.get(name) ?? "");
  const positionIn = (name: string) => {
    const position = parseOffset(headers.get(name) ?? "");
    return typeof position === "number" ? position : undefined;
  };
  const retained = positionIn(STREAM_EARLIEST_OFFSET) ?? positionIn(RETAINED_OFFSET) ?? 0;
  const snapshot = positionIn(STREAM_SNAPSHOT_OFFSET);
  // In the target, a snapshot replaces the messages before it. So if the source still has all
  // messages, copy them instead of the snapshot.
  const needsSnapshot = snapshot !== undefined && (retained > 0 || snapshot === 0);
  const first = needsSnapshot ? snapshot : retained;
  const readSnapshot = async (method: "GET" | "HEAD"): ReturnType<Remote["send"]> => {
    const reply = await remote.send(`${path}/snapshot/${formatOffset(first)}`, { method })
      .catch(asChange);
    if (!reply.headers.has(SNAPSHOT_PACKS)) return reply;
    throw new CliError(
      "its snapshot is stored in packs, which can't be copied; " +
        "publish a snapshot without packs on the source, or leave the stream out",
    );
  };
  const snapshotType = needsSnapshot
    ? (await readSnapshot("HEAD")).headers.get(CONTENT_TYPE)
    : null;
  const description = {
    incarnation: headers.get(STREAM_INCARNATION) ?? "",
    content_type: headers.get(CONTENT_TYPE) ?? "application/octet-stream",
    closed: headers.get(STREAM_CLOSED) === "true",
    first_offset: first === 0 ? "-1" : formatOffset(first),
    first_position: first,
    tail_offset: tail,
    ttl: numberIn(STREAM_TTL),
    expires_at: headers.has(STREAM_TTL) ? undefined : headers.get(STREAM_EXPIRES_AT) ?? undefined,
    max_age: numberIn(STREAM_MAX_AGE),
    max_bytes: numberIn(STREAM_MAX_BYTES),
    messages_for_later: 0,
    base: snapshotType === null
      ? undefined
      : { position: first, offset: formatOffset(first), content_type: snapshotType },
  };
  return {
    description,
    omission: first > retained
      ? "the messages before its snapshot were left out"
      : snapshot !== undefined && !needsSnapshot
      ? "its snapshot was left out, because it still has all messages"
      : undefined,
    read: (offset) =>
      readPieces(
        description,
        offset,
        (next) => remote.open(uncached(path, { offset: next })),
      ),
    base: async () => (await readSnapshot("GET")).bytes,
    module: () => Promise.reject(new CliError("this source has no folds")),
    scheduled: () => Promise.resolve([]),
  };
}

/**
 * Returns a URL that no cache has seen. Caches ignore a request's `Cache-Control`, and some answer HEAD
 * from a stored GET, but the protocol makes `cursor` a part of their key.
 */
export function uncached(path: string, query: Readonly<Record<string, string>> = {}): string {
  const cursor = `${parseInt(crypto.randomUUID().slice(-12), 16)}`;
  const pairs = Object.entries({ ...query, cursor });
  return `${path}?${
    pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&")
  }`;
}

type Readable = Pick<SourceStream["description"], "incarnation" | "content_type" | "tail_offset">;

/**
 * Reads from an offset until the end in the description, or a little further.
 *
 * @param gather extracts the messages of a response; by default, the body is split by content type
 */
export async function* readPieces(
  { incarnation, content_type, tail_offset }: Readable,
  offset: string,
  request: (offset: string) => Promise<Reply>,
  gather?: (reply: Reply, into: Gatherer) => Promise<void>,
): AsyncGenerator<Piece> {
  let gatherer: Gatherer | undefined;
  for (let isAtEnd = offset === tail_offset; !isAtEnd;) {
    const reply = await request(offset).catch(asChange);
    const { headers, body } = reply;
    const next = headers.get(STREAM_NEXT_OFFSET);
    const isUpToDate = headers.has(STREAM_UP_TO_DATE);
    const problem = headers.has(STREAM_TRUNCATED_OFFSET)
      ? lostMessages()
      : (headers.get(STREAM_INCARNATION) ?? incarnation) !== incarnation
      ? new Changed("the source has replaced it")
      : next === null || next === offset && !isUpToDate
      ? new CliError("the source doesn't say where to continue")
      : isUpToDate && next < tail_offset
      ? new Changed("the source has sent less than it has, perhaps from a cache")
      : undefined;
    if (problem !== undefined || next === null) {
      await body.next().finally(() => body.return(undefined));
      throw problem;
    }
    gatherer ??= gathererFor(content_type, headers.get(CONTENT_TYPE) ?? "", gather !== undefined);
    if (gather !== undefined) await gather(reply, gatherer);
    else {
      for await (const chunk of body) {
        for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
          if (gatherer.isFull) yield gatherer.take();
          gatherer.add(chunk.subarray(at, at + PIECE_BYTES));
        }
      }
    }
    if (!gatherer.endResponse() || isUpToDate && gatherer.isWithinMessage) {
      throw new CliError("the source has sent JSON that is incomplete");
    }
    const isBetween = !gatherer.isWithinMessage;
    yield gatherer.take(isBetween ? next : undefined);
    // Comparing the offsets as strings is valid, because they sort as text (protocol §8).
    isAtEnd = isUpToDate || isBetween && next >= tail_offset;
    offset = next;
  }
}

function gathererFor(streamType: string, responseType: string, isCut: boolean): Gatherer {
  if (isCut) return new Gatherer();
  if (!isJsonType(streamType)) return new ByteGatherer();
  return new JsonGatherer(responseType.includes("ndjson") ? "lines" : "array");
}

/** A `catch()` handler that throws `Changed` if the stream was deleted or replaced meanwhile. */
export function asChange(error: unknown): never {
  if (!(error instanceof CallError)) throw error;
  if (error.code === "offset_beyond_tail") throw lostMessages();
  throw [404, 410, 412].includes(error.status) ? new Changed(error.message) : error;
}
