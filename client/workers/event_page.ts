/**
 * Reads the next events of a stream, each with its exact offset. Ids and acknowledgements depend on
 * these, so they are never guessed.
 *
 * @module
 */

import { messagesIn, toBytes } from "../encoding/content.ts";
import { splitJson } from "../encoding/json_array.ts";
import { alteredResponseError, hasCode, UrsulaError } from "../errors.ts";
import type { Batch } from "../reading/batch.ts";
import { type MessageSpan, RECOVERY_GAP_MIN, StreamCursor } from "../reading/cursor.ts";
import { readParts } from "../reading/locate.ts";
import { ReadSession } from "../reading/session.ts";
import { readBootstrap } from "../reading/snapshots.ts";
import type { StreamRef } from "../resources/stream_ref.ts";

/** Consecutive events, or a snapshot alone. Each append to a byte stream is one message. */
export interface EventPage extends Batch {
  /** The offset of each message. */
  readonly starts: readonly number[];
}

/** Options of {@linkcode readEventPage}. */
export interface EventPageOptions {
  readonly offset: string;
  readonly incarnation: string | undefined;
  readonly maxBytes: number | undefined;
  readonly signal: AbortSignal;
}

type SplitEvents = Pick<EventPage, "messages" | "starts">;

/** Returns the events at an offset. If those are gone, returns a page that only moves past them. */
export async function readEventPage(
  stream: StreamRef,
  { offset, incarnation, maxBytes, signal }: EventPageOptions,
): Promise<EventPage> {
  const { connection, paths: { flat } } = stream;
  const cursor = new StreamCursor(new ReadSession(connection, { signal }), flat, {
    offset,
    incarnation,
  });
  try {
    return await readSplit(cursor, stream, maxBytes);
  } catch (error) {
    if (!hasCode(error, "offset_trimmed")) throw error;
  }
  const batch = await readBootstrap(cursor, stream, 0);
  if (Number(batch.offset) <= Number(offset)) throw alteredResponseError();
  return { ...batch, starts: [], ...!batch.snapshot && { skipped: true } };
}

async function readSplit(
  cursor: StreamCursor,
  stream: StreamRef,
  maxBytes: number | undefined,
): Promise<EventPage> {
  const { paths: { flat: path }, mode } = stream;
  const span = await cursor.next(false, maxBytes);
  const segment = mode ? { ...span, messages: messagesIn(span.payload, mode) } : span;
  const { from, to: offset, upToDate, closed, reply } = segment;
  const isSingle = maxBytes === 1;
  const events = splitLocally(segment, isSingle) ?? await splitOnServer(cursor, path, segment);
  if (events) {
    const truncatedOffset = reply?.header("stream-truncated-offset");
    return {
      ...events,
      offset,
      incarnation: cursor.incarnation,
      truncatedOffset,
      upToDate,
      closed,
    };
  }
  if (isSingle) throw new UrsulaError("offset_trimmed", "the event has just been deleted");
  cursor.offset = from;
  return await readSplit(cursor, stream, 1);
}

/** Returns undefined if the response doesn't show where its messages start. */
function splitLocally(
  { payload, messages, from, to }: MessageSpan,
  isSingle: boolean,
): SplitEvents | undefined {
  const length = Number(to) - Number(from);
  if (messages.length === 0) return { messages, starts: [] };
  if (length > RECOVERY_GAP_MIN || !(payload.isJson || isSingle)) return undefined;
  if (messages.length === 1) return { messages, starts: [Number(from)] };
  // The server stores a comma after each message, and no brackets. A proxy may have rewritten them.
  const bytes = toBytes(payload.data);
  if (bytes.length !== length + 1) return undefined;
  const origin = Number(from) - bytes.byteOffset - 1;
  return { messages, starts: splitJson(bytes).map(({ byteOffset }) => origin + byteOffset) };
}

/** Returns undefined without the first message, which retention or a size limit can leave out. */
async function splitOnServer(
  cursor: StreamCursor,
  path: string,
  { payload, messages, from, to }: MessageSpan,
): Promise<SplitEvents | undefined> {
  const { isJson, data } = payload;
  const parts = await readParts(
    cursor,
    path,
    to,
    isJson ? { last: messages.length } : { max_bytes: data.length },
  );
  const isComplete = isJson
    ? parts.length === messages.length
    : parts.reduce((sum, { body }) => sum + body.length, 0) === data.length;
  const starts = parts.map(({ offset }) => Number(offset));
  if (!isComplete || !starts.every((start) => start >= Number(from))) return undefined;
  return { messages: isJson ? messages : parts.map(({ body }) => body), starts };
}
