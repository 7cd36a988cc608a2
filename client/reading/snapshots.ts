/**
 * Reads what can replace the first messages of a stream: its snapshot, or the state of its fold.
 *
 * @module
 */

import { fromBytes, isJson, type JsonMode } from "../encoding/content.ts";
import { type Part, partsOf } from "../encoding/multipart.ts";
import { BEGINNING } from "../encoding/offsets.ts";
import { findPathBelow, pathBelow } from "../encoding/path.ts";
import { alteredResponseError, malformedResponseError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { knownLengthHeaders } from "../runtime.ts";
import type { Reply } from "../transport/reply.ts";
import type { Batch } from "./batch.ts";
import type { StreamCursor } from "./cursor.ts";

/** The state that results from all messages before an offset. */
export interface State<S = unknown> {
  /** The state, as JSON or a `Uint8Array`. */
  readonly state: S;
  /** The offset after the last message in the state. */
  readonly offset: string;
  /** With `lenient`: why the next message can't be folded. */
  readonly error: string | undefined;
  /** The stream's incarnation, which changes if the stream is deleted and recreated. */
  readonly incarnation: string | undefined;
}

/** Maximum size of the messages from a bootstrap. All others come from normal reads. */
const BOOTSTRAP_BYTES_MAX = 4 * 1024 * 1024;
/** With more JSON messages or bytes than these, a normal read is worth its round trip. */
const JSON_PARTS_MAX = 256;
const JSON_BYTES_MAX = 256 * 1024;

/**
 * Reads the state of the server's fold.
 *
 * @param isLenient whether the last good state will do if the fold has failed
 */
export function readState(
  cursor: StreamCursor,
  { paths, mode }: StreamRef,
  isLenient: boolean,
): Promise<State> {
  const headers = { ...knownLengthHeaders(), prefer: isLenient ? "handling=lenient" : undefined };
  return cursor.get(pathBelow(paths, "state"), { headers }, (reply) => {
    // Parsing also shows whether an exact text is complete.
    const value = fromBytes(reply);
    return {
      state: mode ? fromBytes(reply, mode) : value,
      offset: reply.offset,
      error: reply.header("stream-fold-error"),
      incarnation: cursor.incarnation,
    };
  });
}

/** Reads the snapshot, if there is one, and the messages after it if they fit into `maxBytes`. */
export async function readBootstrap(
  cursor: StreamCursor,
  stream: StreamRef,
  maxBytes: number = BOOTSTRAP_BYTES_MAX,
): Promise<Batch> {
  const { paths, mode } = stream;
  const parse = (reply: Reply) => parseBootstrap(reply, Math.min(maxBytes, BOOTSTRAP_BYTES_MAX));
  const path = findPathBelow(paths, "bootstrap");
  if (!path) return await readStart(cursor, stream);
  const { reply, first, messages } = await cursor.get(path, { streams: true }, parse);
  const { incarnation } = cursor;
  let offset = reply.header("stream-snapshot-offset");
  if (!offset) throw alteredResponseError("Stream-Snapshot-Offset");
  const snapshot = offset === BEGINNING ? undefined : { state: stateIn(first, mode) };
  if (messages) {
    const closed = reply.has("stream-closed");
    return { snapshot, messages, offset: reply.offset, incarnation, upToDate: true, closed };
  }
  // From the beginning, a reader would get the rows of a compacted stream instead of its messages.
  if (!snapshot && cursor.offset !== BEGINNING) {
    offset = reply.header("stream-earliest-offset") ?? offset;
  }
  return { snapshot, messages: [], offset, incarnation, upToDate: false, closed: false };
}

/** For a stream without a route for bootstraps: reads its snapshot, or where its messages begin. */
async function readStart(cursor: StreamCursor, { paths, mode }: StreamRef): Promise<Batch> {
  const head = await cursor.get(paths.flat, { method: "HEAD" }, (reply) => reply);
  const batch = { messages: [], incarnation: cursor.incarnation, upToDate: false, closed: false };
  const offset = head.header("stream-snapshot-offset");
  if (offset) {
    const path = pathBelow(paths, "snapshot", offset);
    const request = { headers: knownLengthHeaders() };
    const state = await cursor.get(path, request, (reply) => fromBytes(reply, mode));
    return { ...batch, snapshot: { state }, offset };
  }
  const earliest = cursor.offset !== BEGINNING && head.header("stream-earliest-offset");
  return { ...batch, offset: earliest || BEGINNING };
}

/** A bootstrap whose first part, the place of the snapshot, is complete. */
interface Bootstrap {
  readonly reply: Reply;
  readonly first: Part;
  /** Undefined if they are too many or broke off. Normal reads get them then. */
  readonly messages: unknown[] | undefined;
}

async function parseBootstrap(reply: Reply, maxBytes: number): Promise<Bootstrap> {
  // A normal read joins messages of bytes, and begins with the rows of a compacted stream. So only
  // JSON after a snapshot can be left to it merely because that is faster.
  const hasSnapshot = reply.header("stream-snapshot-offset") !== BEGINNING;
  const messages: unknown[] = [];
  let first: Part | undefined, bytes = 0;
  try {
    for await (const parts of partsOf(reply)) {
      for (const part of parts) {
        if (!first) {
          first = part;
          continue;
        }
        bytes += part.body.length + 1;
        const isLong = messages.length >= JSON_PARTS_MAX || bytes > JSON_BYTES_MAX;
        if (bytes > maxBytes || (isLong && hasSnapshot && isJson(part.contentType))) {
          return { reply, first, messages: undefined };
        }
        messages.push(fromBytes(part));
      }
    }
  } catch (error) {
    if (!first) throw error;
    return { reply, first, messages: undefined };
  }
  if (!first) throw new SyntaxError("the bootstrap has no parts");
  return { reply, first, messages };
}

/** The part is complete, so a retry wouldn't repair its JSON. */
function stateIn(part: Part, mode: JsonMode): unknown {
  try {
    return fromBytes(part, mode);
  } catch (cause) {
    throw malformedResponseError(cause);
  }
}
