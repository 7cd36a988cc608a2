import { type BootstrapStretch, STRETCH_BYTES } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { Bootstrap } from "../../node/streams/streams.ts";
import type { SharedContext } from "../context.ts";
import type { Holding, Outgoing, Piece } from "../transport/outgoing.ts";
import { CHUNK_BYTES, type MultipartMessages } from "./multipart.ts";
import type { SnapshotPieces } from "./snapshot_pieces.ts";

/** Length of the line break before each boundary except the first. */
const LINE_BREAK_BYTES = 2;
/** Rendering the headers of a part takes about as long as sending this many bytes. */
const PART_COST = 1024;
/** How often to tell the stream's group that the client is still reading the bootstrap response. */
const KEEP_ALIVE_MS = 10_000;

/** The part of a bootstrap's response before the messages. */
export interface SnapshotPart {
  /** Its boundary and headers. */
  readonly opening: Uint8Array;
  /** Undefined if the stream has no snapshot. */
  readonly pieces: SnapshotPieces | undefined;
}

/**
 * Produces the multipart body of a bootstrap, and counts what that holds: a piece of the snapshot, or
 * up to two stretches of messages and a chunk. After a failure, the body lacks the last boundary, so
 * clients notice that it is incomplete.
 */
export class BootstrapChunks {
  readonly #clock: Clock;
  readonly #outgoing: Outgoing;
  readonly #bootstrap: Bootstrap;
  readonly #parts: MultipartMessages;
  readonly #snapshot: SnapshotPart | undefined;
  /** Counts the stretch that is being sent, and its chunk. */
  readonly #current: Holding;
  /** Counts the stretch after that. */
  readonly #fetched: Holding;
  /** The bytes of messages after the stretch that is being sent. */
  #bytesLeft: number;
  #ahead: Promise<Awaited<ReturnType<Bootstrap["next"]>>> | undefined;
  #hasBegun = false;
  #renewedMs: number;

  /** @param snapshot undefined if the body only has messages */
  constructor(
    { clock, outgoing }: Pick<SharedContext, "clock" | "outgoing">,
    bootstrap: Bootstrap,
    parts: MultipartMessages,
    messageBytes: number,
    snapshot?: SnapshotPart,
  ) {
    this.#clock = clock;
    this.#outgoing = outgoing;
    this.#bootstrap = bootstrap;
    this.#parts = parts;
    this.#snapshot = snapshot;
    this.#current = outgoing.holding();
    this.#fetched = outgoing.holding();
    this.#bytesLeft = messageBytes;
    this.#renewedMs = clock.monotonicMs();
  }

  /** Creates the body, which renews the bootstrap until it ends. Call this once. */
  body(): ReadableStream<Uint8Array> {
    if (this.#snapshot?.pieces === undefined) this.#prefetch();
    // The cost of a chunk is only known once it is rendered.
    return this.#outgoing.stream(0, () => this.#next(), 0, {
      // A slow client may not ask for a chunk before the group would give up on the bootstrap.
      onCheck: () => this.#renew(),
      onEnd: () => this.#end(),
    });
  }

  async #next(): Promise<Piece> {
    this.#renew();
    const isFirst = !this.#hasBegun, snapshot = this.#snapshot;
    this.#hasBegun = true;
    if (isFirst && snapshot !== undefined) return { piece: snapshot.opening, isLast: false };
    if (snapshot?.pieces?.isDone === false) {
      const piece = await snapshot.pieces.next(CHUNK_BYTES);
      await this.#outgoing.turn(piece.length);
      return { piece, isLast: false };
    }
    snapshot?.pieces?.release();
    const chunk = await this.#nextMessages(), piece = chunk ?? this.#parts.last();
    return { piece: piece.subarray(isFirst ? LINE_BREAK_BYTES : 0), isLast: chunk === undefined };
  }

  /** Returns undefined after the last message. */
  async #nextMessages(): Promise<Uint8Array | undefined> {
    const parts = this.#parts;
    let chunk = parts.render();
    while (chunk === undefined) {
      if (this.#bytesLeft === 0) return undefined;
      await this.#nextStretch();
      chunk = parts.render();
    }
    await this.#outgoing.turn(chunk.length + parts.partsInChunk * PART_COST);
    return chunk;
  }

  async #nextStretch(): Promise<void> {
    const next = await (this.#ahead ?? this.#fetch());
    this.#ahead = undefined;
    if (!("bytes" in next)) {
      throw new Error(
        "broken" in next ? next.broken : `cannot read the messages: ${next.unavailable}`,
      );
    }
    this.#parts.setStretch(next);
    this.#fetched.set(0);
    this.#current.set(footprintOf(next) + CHUNK_BYTES);
    this.#bytesLeft -= next.bytes.length;
    this.#prefetch();
  }

  /** Fetches the next messages while the client reads others, unless memory is short. */
  #prefetch(): void {
    const outgoing = this.#outgoing;
    if (this.#bytesLeft === 0 || outgoing.isFullOfUnread) return;
    if (!outgoing.hasRoomFor(STRETCH_BYTES)) return;
    this.#ahead = this.#fetch();
    // A failure ends the body once the client gets there, which it may never do.
    this.#ahead.catch(() => {});
  }

  async #fetch(): Promise<Awaited<ReturnType<Bootstrap["next"]>>> {
    const bytes = Math.min(STRETCH_BYTES, this.#bytesLeft);
    const fetching = Promise.resolve(this.#bootstrap.next());
    const next = await this.#outgoing.reserveDuring(bytes, fetching);
    if ("bytes" in next) this.#fetched.set(footprintOf(next));
    return next;
  }

  #renew(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#renewedMs < KEEP_ALIVE_MS) return;
    this.#renewedMs = nowMs;
    this.#bootstrap.renew();
  }

  #end(): void {
    this.#snapshot?.pieces?.release();
    this.#current.release();
    this.#fetched.release();
    this.#bootstrap.end();
  }
}

/** The memory of a stretch. For tiny messages, their ends take more than their bytes. */
function footprintOf({ bytes, ends, times }: BootstrapStretch): number {
  return bytes.length + ends.byteLength + times.length * Float64Array.BYTES_PER_ELEMENT;
}
