import type { Unavailable } from "../../group/mod.ts";
import type { SharedContext } from "../context.ts";
import { COMPRESSED_BYTES_MIN } from "../transport/compress.ts";
import { compresses, saves, type Segment, segmentOf } from "../transport/gzip_segments.ts";
import type { Holding, Outgoing } from "../transport/outgoing.ts";
import { isWholePiece, PIECE_BYTES, type SnapshotSource, unreadable } from "./snapshot_pieces.ts";

/** Larger snapshots aren't compressed: each would push all others out of the cache. */
const COMPRESSED_BYTES_MAX = 16 * 1024 * 1024;

type Context = Pick<SharedContext, "outgoing" | "replyCache">;

/** Whether a snapshot of this length is compressed if its content and the client allow it. */
export function isCompressible(length: number): boolean {
  return length >= COMPRESSED_BYTES_MIN && length <= COMPRESSED_BYTES_MAX;
}

/** Whether memory for responses allows a body of this length to begin compressed. */
export function hasRoomToCompress(outgoing: Outgoing, length: number): boolean {
  return !outgoing.isFullOfUnread && outgoing.replyBytesMax >= Math.min(length, PIECE_BYTES);
}

/**
 * Fetches a snapshot as gzip segments, at a client's pace. Each piece is compressed once for all
 * readers, and counts as memory for responses. The first one is all of a small snapshot, which can
 * then be replaced unnoticed. If memory gets short later, the pieces are short and uncompressed.
 */
export class SnapshotSegments {
  readonly #context: Context;
  readonly #source: SnapshotSource;
  readonly #holding: Holding;
  #first: Segment | undefined;
  /** Where the next segment begins. */
  #at = 0;

  private constructor(context: Context, source: SnapshotSource, first: Segment) {
    this.#context = context;
    this.#source = source;
    this.#first = first;
    this.#holding = context.outgoing.holding();
    this.#holding.share(first.deflated);
  }

  /** Fetches the first segment. Returns undefined if the snapshot should be sent as it is. */
  static async begin(
    context: Context,
    source: SnapshotSource,
  ): Promise<SnapshotSegments | Unavailable | undefined> {
    const { outgoing } = context, { length } = source;
    if (!isCompressible(length) || !hasRoomToCompress(outgoing, length)) return undefined;
    const first = await sharedSegment(context, source, 0, async (bytes) => {
      if (!compresses(bytes)) return undefined;
      const segment = await segmentOf(outgoing, bytes);
      return saves(segment.deflated.length, bytes.length) ? segment : undefined;
    });
    if (first === undefined || "unavailable" in first) return first;
    return new SnapshotSegments(context, source, first);
  }

  /** The snapshot's only segment, if it has no other and that hasn't been taken. */
  get only(): Segment | undefined {
    return this.#first?.length === this.#source.length ? this.#first : undefined;
  }

  /** Whether all segments have been taken. */
  get isDone(): boolean {
    return this.#at === this.#source.length;
  }

  /** Returns the next segment. @throws Error if it can't be fetched */
  async next(): Promise<Segment> {
    const segment = this.#first ?? await this.#fetch();
    this.#first = undefined;
    if ("unavailable" in segment) throw unreadable(segment);
    this.#holding.share(segment.deflated);
    this.#at += segment.length;
    return segment;
  }

  /** Stops counting the current segment. Can be called more than once. */
  release(): void {
    this.#holding.release();
  }

  #fetch(): Promise<Segment | Unavailable> {
    const context = this.#context, { outgoing } = context, source = this.#source, at = this.#at;
    // A client only asks for more when the previous segment is sent.
    this.#holding.set(0);
    // Stop where the next shared segment begins.
    const left = Math.min(PIECE_BYTES - at % PIECE_BYTES, source.length - at);
    const length = Math.min(left, outgoing.replyBytesMax);
    return isWholePiece(source, at, length)
      ? sharedSegment(context, source, at, (bytes) => segmentOf(outgoing, bytes))
      : fetchAs(outgoing, source, at, length, (bytes) => segmentOf(outgoing, bytes, true));
  }
}

/** Returns what `compress` makes of the piece at `at`, for this reader or an earlier one. */
function sharedSegment<T extends Segment | undefined>(
  { outgoing, replyCache }: Context,
  source: SnapshotSource,
  at: number,
  compress: (bytes: Uint8Array) => Promise<T>,
): Promise<T | Unavailable> {
  return replyCache.get(
    `${source.name} ${at} gzip`,
    () => fetchAs(outgoing, source, at, Math.min(PIECE_BYTES, source.length - at), compress),
    (found: Segment | Unavailable | undefined) =>
      found && "unavailable" in found ? undefined : found?.deflated.length ?? 0,
  ) as Promise<T | Unavailable>;
}

/** Fetches and converts bytes, which count as memory for responses meanwhile. */
function fetchAs<T>(
  outgoing: Outgoing,
  source: SnapshotSource,
  at: number,
  length: number,
  convert: (bytes: Uint8Array) => Promise<T>,
): Promise<T | Unavailable> {
  const converting = source.fetch(at, length)
    .then<T | Unavailable>((found) => "unavailable" in found ? found : convert(found));
  return outgoing.reserveDuring(length, converting);
}
