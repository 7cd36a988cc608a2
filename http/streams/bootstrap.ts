import { Buffer } from "node:buffer";
import type { PublishedSnapshot } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { Bootstrap } from "../../node/streams/streams.ts";
import {
  CACHE_CONTROL,
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  type Query,
  type Route,
  STREAM_EARLIEST_OFFSET,
  STREAM_SNAPSHOT_OFFSET,
  STREAM_UP_TO_DATE,
} from "../../protocol/mod.ts";
import { DEFAULT_CONTENT_TYPE, type ReadPlan, type StreamKey } from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { offsetText } from "../offsets.ts";
import {
  CLIENT_DATA_CSP,
  type HeaderMap,
  type Reply,
  respond,
  respondError,
  respondFailure,
  tailHeaders,
} from "../reply.ts";
import type { Outgoing } from "../transport/outgoing.ts";
import type { BodySource, StalledClients } from "../transport/stalled_clients.ts";
import type { SnapshotsContext } from "./context.ts";
import { CHUNK_BYTES, MultipartMessages } from "./multipart.ts";
import { parseRead } from "./read_request.ts";

/** Length of the line break before each boundary except the first. */
const LINE_BREAK_BYTES = 2;
/**
 * The number of random bytes in a multipart boundary. If the boundary could be guessed, a message
 * could contain it.
 */
const BOUNDARY_BYTES = 16;

const NOT_LIVE = "a bootstrap cannot be live: leave live out, then read on from Stream-Next-Offset";

/** `GET …/bootstrap`: returns the StreamSnapshot and the messages after it, each as a part. */
export async function bootstrap(
  context: SnapshotsContext,
  { request }: Exchange,
  { key }: Route,
  query: Query,
): Promise<Reply> {
  if (query.live !== undefined) return respondError("invalid_live", {}, { message: NOT_LIVE });
  const params = parseRead(query, request.headers);
  if (typeof params === "string") return respondError(params);
  const { incarnation } = params;
  const isHead = request.method === "HEAD";
  const begun = await context.streams.bootstrap({ key, incarnation, touch: !isHead });
  if (!(begun instanceof Bootstrap)) return respondFailure(begun);
  const boundary = Buffer.from(context.random.bytes(BOUNDARY_BYTES)).toString("hex");
  const headers = bootstrapHeaders(begun, boundary);
  if (isHead) {
    begun.end();
    return respond(200, headers);
  }
  // Fetch the first piece now, while a failure can still be reported with an error status.
  const beginning = await snapshotBeginning(begun);
  if (beginning !== undefined && "unavailable" in beginning) {
    begun.end();
    return respondFailure(beginning);
  }
  const chunks = chunksOf(context.outgoing, begun, boundary, beginning);
  return respond(200, headers, new BootstrapBody(begun, chunks, context).stream);
}

/** Content type of a response with a part for each message. */
export const PARTS_TYPE = "multipart/mixed";

/** Returns the messages of a plan, each in a part of its own. Undefined if they no longer exist. */
export async function respondParts(
  context: SharedContext,
  key: StreamKey,
  { facts: { incarnation }, from, next: to }: ReadPlan,
  headers: HeaderMap,
): Promise<Reply | undefined> {
  const part = { from, to };
  const begun = await context.streams.bootstrap({ key, incarnation, part, touch: false });
  if (!(begun instanceof Bootstrap)) {
    return "unavailable" in begun ? respondFailure(begun) : undefined;
  }
  const boundary = Buffer.from(context.random.bytes(BOUNDARY_BYTES)).toString("hex");
  headers[CONTENT_TYPE] = `${PARTS_TYPE}; boundary=${boundary}`;
  headers[CACHE_CONTROL] = "no-store";
  const { facts } = begun;
  const { contentType, json } = facts;
  const offsets = { from, textOf: (position: number) => offsetText(facts, position) };
  const parts = new MultipartMessages(boundary, contentType, json, offsets);
  const chunks = messagesOf(context.outgoing, begun, parts, to > from);
  return respond(200, headers, new BootstrapBody(begun, asBody(chunks), context).stream);
}

/** Removes the line break before the first boundary. */
async function* asBody(
  chunks: AsyncGenerator<Uint8Array, void, void>,
): AsyncGenerator<Uint8Array, void, void> {
  const { done, value } = await chunks.next();
  if (!done) yield value.subarray(LINE_BREAK_BYTES);
  yield* chunks;
}

function snapshotBeginning(bootstrap: Bootstrap): ReturnType<Bootstrap["fetch"]> | undefined {
  const { snapshot } = bootstrap;
  if (snapshot === undefined || snapshot.object.length === 0) return undefined;
  return bootstrap.fetch(snapshot, 0, pieceBytes(snapshot, 0));
}

function bootstrapHeaders({ facts, snapshot }: Bootstrap, boundary: string): HeaderMap {
  const headers = tailHeaders(facts);
  headers[CONTENT_TYPE] = `${PARTS_TYPE}; boundary=${boundary}`;
  headers[CONTENT_SECURITY_POLICY] = CLIENT_DATA_CSP;
  headers[STREAM_SNAPSHOT_OFFSET] = snapshot === undefined
    ? "-1"
    : offsetText(facts, snapshot.offset);
  if (facts.earliest > 0) headers[STREAM_EARLIEST_OFFSET] = offsetText(facts, facts.earliest);
  headers[STREAM_UP_TO_DATE] = "true";
  headers[CACHE_CONTROL] = "no-store";
  return headers;
}

/** Size of the pieces in which a snapshot is fetched. */
const PIECE_BYTES = 1024 * 1024;
/** Rendering the headers of a part takes about as long as sending this many bytes. */
const PART_COST = 1024;
/** How often to tell the stream's group that the client is still reading the bootstrap response. */
const KEEP_ALIVE_MS = 10_000;

/** The streamed body of a `GET …/bootstrap` response. Only a few chunks are in memory at a time. */
class BootstrapBody implements BodySource {
  /** Body of the response. */
  readonly stream: ReadableStream<Uint8Array<ArrayBuffer>>;
  readonly #bootstrap: Bootstrap;
  readonly #clock: Clock;
  readonly #stalled: StalledClients;
  readonly #chunks: AsyncGenerator<Uint8Array, void, void>;
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  #isFetching = false;
  /** Whether the runtime has taken a chunk since the last check. */
  #hasMoved = true;
  #keptAliveMs: number;

  constructor(
    bootstrap: Bootstrap,
    chunks: AsyncGenerator<Uint8Array, void, void>,
    { clock, stalled }: Pick<SharedContext, "clock" | "stalled">,
  ) {
    this.#bootstrap = bootstrap;
    this.#clock = clock;
    this.#stalled = stalled;
    this.#chunks = chunks;
    this.#keptAliveMs = clock.monotonicMs();
    // The queue has room for one chunk, so `pull` runs each time the client has read one.
    this.stream = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start: (controller) => {
        this.#controller = controller;
      },
      pull: () => this.#pull(),
      cancel: () => this.#end(),
    });
    stalled.watch(this.stream, this);
  }

  isBlocked(): boolean {
    // A slow client may not ask for a chunk before the group would give up on the bootstrap.
    this.#keepAlive();
    const isBlocked = !this.#hasMoved && !this.#isFetching;
    this.#hasMoved = false;
    return isBlocked;
  }

  onStall(): void {
    this.#end();
    const fail = () => this.#controller.error(new Error("the client stopped reading"));
    this.#stalled.cutOff(this.stream, fail);
  }

  /** Enqueues the next chunk. Called when the client has read the previous one. */
  async #pull(): Promise<void> {
    this.#keepAlive();
    this.#isFetching = true;
    try {
      const { done, value } = await this.#chunks.next();
      if (!done) return this.#controller.enqueue(value);
      this.#end();
      this.#controller.close();
      this.#stalled.handedOver(this.stream);
    } catch (reason) {
      // Abort the body. It then lacks the last boundary, so clients notice that it is incomplete.
      this.#end();
      this.#controller.error(reason);
    } finally {
      this.#isFetching = false;
      this.#hasMoved = true;
    }
  }

  #keepAlive(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#keptAliveMs < KEEP_ALIVE_MS) return;
    this.#keptAliveMs = nowMs;
    this.#bootstrap.renew();
  }

  #end(): void {
    this.#stalled.forget(this.stream);
    this.#bootstrap.end();
  }
}

/** Yields a bootstrap's body. @param beginning the snapshot's first piece, if there is one */
async function* chunksOf(
  outgoing: Outgoing,
  bootstrap: Bootstrap,
  boundary: string,
  beginning: Uint8Array | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  const { snapshot, facts } = bootstrap;
  const parts = new MultipartMessages(boundary, facts.contentType, facts.json);
  yield parts.first(snapshot?.contentType ?? DEFAULT_CONTENT_TYPE);
  if (snapshot !== undefined) yield* snapshotOf(outgoing, bootstrap, snapshot, beginning);
  yield* messagesOf(outgoing, bootstrap, parts, facts.tail > facts.earliest);
}

async function* snapshotOf(
  outgoing: Outgoing,
  bootstrap: Bootstrap,
  snapshot: PublishedSnapshot,
  beginning: Uint8Array | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  const { length } = snapshot.object;
  let piece = beginning;
  for (let at = 0; at < length;) {
    piece ??= await piecedFrom(bootstrap, snapshot, at);
    for (let sent = 0; sent < piece.length; sent += CHUNK_BYTES) {
      const chunk = piece.subarray(sent, sent + CHUNK_BYTES);
      await outgoing.turn(chunk.length);
      yield chunk;
    }
    at += piece.length;
    piece = undefined;
  }
}

async function piecedFrom(
  bootstrap: Bootstrap,
  snapshot: PublishedSnapshot,
  at: number,
): Promise<Uint8Array> {
  const found = await bootstrap.fetch(snapshot, at, pieceBytes(snapshot, at));
  if ("unavailable" in found) throw new Error(`cannot read the snapshot: ${found.unavailable}`);
  return found;
}

/** Returns the length of the snapshot's piece that begins at byte `at`. */
function pieceBytes({ object }: PublishedSnapshot, at: number): number {
  return Math.min(PIECE_BYTES, object.length - at);
}

/** Yields a multipart part for each message, and then the closing boundary. */
async function* messagesOf(
  outgoing: Outgoing,
  bootstrap: Bootstrap,
  parts: MultipartMessages,
  hasMessages: boolean,
): AsyncGenerator<Uint8Array, void, void> {
  let next = hasMessages ? await bootstrap.next() : undefined;
  while (next !== undefined) {
    if (!("bytes" in next)) {
      throw new Error(
        "broken" in next ? next.broken : `cannot read the messages: ${next.unavailable}`,
      );
    }
    parts.setStretch(next);
    // Prefetch the next messages while the client reads these.
    const ahead = next.isLast ? undefined : bootstrap.next();
    for (let chunk = parts.render(); chunk !== undefined; chunk = parts.render()) {
      await outgoing.turn(chunk.length + parts.partsInChunk * PART_COST);
      yield chunk;
    }
    next = await ahead;
  }
  yield parts.last();
}
