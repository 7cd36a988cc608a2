/**
 * Reads what can stand for the first messages of a stream: its snapshot, its checkpoint, or the
 * state of its fold.
 *
 * @module
 */

import { fromBytes, isJson, type JsonMode } from "../encoding/content.ts";
import { allPartsOf, type Part, partsOf } from "../encoding/multipart.ts";
import { BEGINNING } from "../encoding/offsets.ts";
import { findPathBelow, pathBelow } from "../encoding/path.ts";
import { alteredResponseError, ignoreErrors, malformedResponseError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { knownLengthHeaders } from "../runtime.ts";
import type { Reply } from "../transport/reply.ts";
import type { Batch } from "./batch.ts";
import { RECOVERY_GAP_MIN, type StreamCursor } from "./cursor.ts";
import { download, snapshotLengthOf } from "./download.ts";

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

/** The first batch of a reader that starts with a state, if there is one. */
export interface Loaded extends Batch {
  /** Whether the stream's first messages are deleted. */
  readonly isCut?: boolean;
}

/** Maximum size of the messages from a bootstrap. All others come from normal reads. */
const BOOTSTRAP_BYTES_MAX = 4 * 1024 * 1024;
/** A larger snapshot and its messages have their own requests, which resume and revalidate. */
const INLINE_BYTES_MAX = 64 * 1024;
/** Loading this much twice costs no more than the headers of another request. */
const INLINE_BYTES_MIN = 1024;
/** The errors of a load that a newer snapshot, or retention, has overtaken. */
const OVERTAKEN = ["snapshot_not_found", "offset_trimmed"] as const;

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

/** Reads the checkpoint. Returns undefined if there is none, or if it is deleted meanwhile. */
export async function readCheckpoint(
  cursor: StreamCursor,
  { paths, mode }: StreamRef,
): Promise<Batch | undefined> {
  const path = findPathBelow(paths, "checkpoint");
  // By status, because a missing stream, or a proxy without this route, has another code.
  const reply = path && await ignoreErrors([404], download(cursor, path));
  if (!reply) return undefined;
  const rest = reply.has("stream-up-to-date") ? upTo(reply, []) : noneAt(reply.offset);
  return { snapshot: { state: stateIn(reply, mode) }, incarnation: cursor.incarnation, ...rest };
}

/** Whether an offset is after the first message. After a recovery, the start may not be at 0. */
export function isAfterStart(offset: string): boolean {
  return parseInt(offset) % RECOVERY_GAP_MIN > 0;
}

/** Reads the snapshot, if there is one, and the messages after it if they fit into `maxBytes`. */
export async function readBootstrap(
  cursor: StreamCursor,
  stream: StreamRef,
  maxBytes: number = BOOTSTRAP_BYTES_MAX,
): Promise<Loaded> {
  const path = findPathBelow(stream.paths, "bootstrap");
  const load = { cursor, stream, maxBytes: Math.min(maxBytes, BOOTSTRAP_BYTES_MAX) };
  let limit: number | undefined = Math.min(Math.max(maxBytes, INLINE_BYTES_MIN), INLINE_BYTES_MAX);
  let missing: string | undefined;
  for (;;) {
    const start = await (path ? readInline(load, path, limit) : readHead(load));
    const batch = await complete(load, start);
    if (batch) return batch;
    if (start.snapshotOffset === missing) throw alteredResponseError();
    if (!limit) missing = start.snapshotOffset;
    // Snapshots may follow each other faster than two requests.
    limit = undefined;
  }
}

/** What all steps of a load need. */
interface Load {
  readonly cursor: StreamCursor;
  readonly stream: StreamRef;
  /** More messages than this are left to normal reads. */
  readonly maxBytes: number;
}

/** Messages, and the position after them. */
type Rest = Pick<Batch, "messages" | "offset" | "upToDate" | "closed">;

/** The first response of a load, and what has arrived with it. */
interface Start {
  readonly reply: Reply;
  /** `BEGINNING` if there is no snapshot. */
  readonly snapshotOffset: string;
  readonly snapshot?: Part | undefined;
  readonly rest?: Rest;
  /** Whether the server has left out a body above the limit. */
  readonly isOmitted?: boolean;
}

/** For a stream without a route for bootstraps. */
async function readHead({ cursor, stream }: Load): Promise<Start> {
  const reply = await cursor.get(stream.paths.flat, { method: "HEAD" }, (reply) => reply);
  return { reply, snapshotOffset: reply.header("stream-snapshot-offset") ?? BEGINNING };
}

/** Reads as much of a bootstrap as is useful, or until it breaks off. */
function readInline(load: Load, path: string, limit: number | undefined): Promise<Start> {
  return load.cursor.get(path, { query: { limit }, streams: true }, async (reply) => {
    const snapshotOffset = reply.header("stream-snapshot-offset");
    if (!snapshotOffset) throw alteredResponseError("Stream-Snapshot-Offset");
    const start = { reply, snapshotOffset }, hasSnapshot = snapshotOffset !== BEGINNING;
    if (reply.status === 204) {
      // Only the end of a body stops its timer, and an empty chunk can come first.
      while (await reply.chunks.read());
      return { ...start, isOmitted: true };
    }
    // A normal read joins messages of bytes, and begins with the rows of a compacted stream. So only
    // JSON after a snapshot can be left to it merely because that is faster.
    const isLong = hasSnapshot && bytesAfter(snapshotOffset, reply) > INLINE_BYTES_MAX;
    const messages: unknown[] = [];
    let snapshot: Part | undefined, bytes = 0;
    try {
      for await (const parts of partsOf(reply)) {
        for (const part of parts) {
          if (!snapshot) {
            const { length } = part.body;
            if (length !== (snapshotLengthOf(reply) ?? length)) return start;
            snapshot = part;
            continue;
          }
          bytes += part.body.length + 1;
          const isLeft = bytes > load.maxBytes || (isLong && isJson(part.contentType));
          if (isLeft) return { ...start, snapshot };
          messages.push(fromBytes(part));
        }
      }
      if (!snapshot) throw new SyntaxError("the bootstrap has no parts");
    } catch (error) {
      if (!snapshot && !hasSnapshot) throw error;
      return { ...start, snapshot };
    }
    return { ...start, snapshot, rest: upTo(reply, messages) };
  });
}

/** Fetches what the first response lacks. Returns undefined if that doesn't exist any more. */
async function complete(load: Load, start: Start): Promise<Loaded | undefined> {
  const { cursor, stream: { paths, mode } } = load;
  const { reply, snapshotOffset, isOmitted } = start;
  const hasSnapshot = snapshotOffset !== BEGINNING;
  const earliest = reply.header("stream-earliest-offset") ?? BEGINNING;
  const from = hasSnapshot ? snapshotOffset : earliest;
  const needsRest = isOmitted && bytesAfter(from, reply) <= load.maxBytes;
  const loadSnapshot = () => download(cursor, pathBelow(paths, "snapshot", snapshotOffset));
  // Neither request may outlast the load, even if the other one fails.
  const requests = [
    hasSnapshot ? start.snapshot ?? ignoreErrors(OVERTAKEN, loadSnapshot()) : undefined,
    needsRest ? ignoreErrors(OVERTAKEN, readRest(load, from, reply)) : start.rest,
  ] as const;
  await Promise.allSettled(requests);
  const [body, rest] = await Promise.all(requests);
  if (hasSnapshot ? !body : needsRest && !rest) return undefined;
  // From the beginning, a reader would get the rows of a compacted stream instead of its messages.
  const offset = hasSnapshot || cursor.offset !== BEGINNING ? from : BEGINNING;
  const snapshot = body && { state: stateIn(body, mode) };
  const isCut = isAfterStart(earliest);
  return { snapshot, isCut, incarnation: cursor.incarnation, ...rest ?? noneAt(offset) };
}

/** Reads the messages that a bootstrap has omitted. Returns undefined if the first ones are gone. */
async function readRest(load: Load, from: string, bootstrap: Reply): Promise<Rest | undefined> {
  const { cursor, stream, maxBytes } = load;
  if (from === bootstrap.offset) return upTo(bootstrap, []);
  if (isJson(bootstrap.header("stream-content-type") ?? "")) {
    const { messages, to, upToDate, closed, reply } = await cursor.at(from).next(false, maxBytes);
    // The reader's own request reports what a recovery has lost.
    if (reply?.has("stream-truncated-offset")) return noneAt(from);
    return { messages, offset: to, upToDate, closed };
  }
  // Only parts keep messages of bytes apart.
  const query = { last: Number.MAX_SAFE_INTEGER, until: bootstrap.offset, max_bytes: maxBytes };
  const request = { query, headers: { accept: "multipart/mixed" }, streams: true };
  return await cursor.get(stream.paths.flat, request, async (reply) => {
    const parts = await allPartsOf(reply).catch(() => reply.chunks.cancel());
    // If they break off, normal reads get them in shorter responses.
    if (!parts) return noneAt(from);
    const isWhole = reply.header("stream-first-offset") === from &&
      reply.offset === bootstrap.offset;
    return isWhole ? upTo(bootstrap, parts.map((part) => fromBytes(part))) : undefined;
  });
}

/** Returns the size of the messages from an offset to the end of a bootstrap. */
function bytesAfter(offset: string, bootstrap: Reply): number {
  return (parseInt(bootstrap.offset) - parseInt(offset)) % RECOVERY_GAP_MIN;
}

function upTo(reply: Reply, messages: unknown[]): Rest {
  return { messages, offset: reply.offset, upToDate: true, closed: reply.has("stream-closed") };
}

function noneAt(offset: string): Rest {
  return { messages: [], offset, upToDate: false, closed: false };
}

/** The snapshot is complete, so a retry wouldn't repair its JSON. */
function stateIn(snapshot: Part | Reply, mode: JsonMode): unknown {
  try {
    return fromBytes(snapshot, mode);
  } catch (cause) {
    throw malformedResponseError(cause);
  }
}
