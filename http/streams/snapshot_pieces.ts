import { isSuperseded, isUnavailable, type Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { retryWhile } from "../../node/routing/retry.ts";
import type { ObjectName, StreamFacts, StreamKey } from "../../stream/mod.ts";
import { type Reply, respondFailure } from "../reply.ts";
import { ownBytes } from "../transport/client_bytes.ts";
import type { Holding, Outgoing } from "../transport/outgoing.ts";
import type { ReplyCache } from "../transport/reply_cache.ts";

/** Size of the pieces that are fetched, unless memory for responses is short. */
export const PIECE_BYTES = 1024 * 1024;
const EMPTY = new Uint8Array(0);

/** Returns `length` bytes, beginning at `offset`. */
export type FetchBytes = (offset: number, length: number) => Promise<Uint8Array | Unavailable>;

/** The bytes of a snapshot that a lookup has found. */
export interface SnapshotSource {
  /** The same for all readers of these bytes, and for no others. */
  readonly name: string;
  readonly length: number;
  readonly fetch: FetchBytes;
}

/** Names the bytes of a stream's object. A copy of the stream can have the same incarnation. */
export function sourceOf(
  key: StreamKey,
  { incarnation }: StreamFacts,
  { number, term, length }: ObjectName,
  fetch: FetchBytes,
): SnapshotSource {
  return { name: `${key} ${incarnation} ${term} ${number}`, length, fetch };
}

/** Whether this range is one that all readers fetch while memory is ample. */
export function isWholePiece(source: SnapshotSource, at: number, length: number): boolean {
  return at % PIECE_BYTES === 0 && length === Math.min(PIECE_BYTES, source.length - at);
}

/**
 * Fetches whole pieces once for all readers. They are only cached in free room, so that they evict
 * neither compressed ones, which cost far more, nor each other before anybody has used them again.
 */
export function sharedFetch(cache: ReplyCache, source: SnapshotSource): FetchBytes {
  return (at, length) => {
    if (!isWholePiece(source, at, length)) return source.fetch(at, length);
    return cache.get(
      `${source.name} ${at}`,
      () => source.fetch(at, length).then((got) => "unavailable" in got ? got : ownBytes(got)),
      (got) =>
        "unavailable" in got || !cache.hasRoomFor(got.buffer.byteLength)
          ? undefined
          : got.buffer.byteLength,
    );
  };
}

/** The error that ends a response which has already begun. */
export function unreadable({ unavailable }: Unavailable): Error {
  return new Error(`cannot read the snapshot: ${unavailable}`);
}

/**
 * Responds with data that can vanish between its lookup and its first piece, and repeats `attempt`
 * if it does. For example, a small snapshot is gone as soon as a newer one replaces it.
 */
export async function respondCurrent<R extends Reply | undefined>(
  clock: Clock,
  attempt: () => Promise<R | Unavailable>,
): Promise<R | Reply> {
  const result = await retryWhile(clock, attempt, (found) => isSuperseded(found ?? {}));
  return result !== undefined && isUnavailable(result) ? respondFailure(result) : result;
}

/**
 * Fetches a range of a snapshot at a client's pace. The current piece counts as memory for
 * responses, and each is as long as the free memory allows, so no download has to be refused. With
 * ample memory, the first piece is all of a small snapshot, which can then be replaced unnoticed.
 */
export class SnapshotPieces {
  readonly #outgoing: Outgoing;
  readonly #holding: Holding;
  readonly #fetch: FetchBytes;
  readonly #to: number;
  /** Where the next piece begins. */
  #at: number;
  /** The part of the current piece that hasn't been taken yet. */
  #rest: Uint8Array = EMPTY;

  constructor(outgoing: Outgoing, fetch: FetchBytes, from: number, to: number) {
    this.#outgoing = outgoing;
    this.#holding = outgoing.holding();
    this.#fetch = fetch;
    this.#at = from;
    this.#to = to;
  }

  /** Whether the last piece has been fetched. */
  get isFetched(): boolean {
    return this.#at === this.#to;
  }

  /** Whether all bytes have been taken. */
  get isDone(): boolean {
    return this.isFetched && this.#rest.length === 0;
  }

  /** Call this before responding, while a failure can still have an error status. */
  async fetchFirst(): Promise<Unavailable | undefined> {
    return this.isFetched ? undefined : await this.#fetchPiece();
  }

  /** Returns the next bytes. @throws Error if they can't be fetched */
  async next(bytesMax = Infinity): Promise<Uint8Array> {
    const failure = this.#rest.length > 0 ? undefined : await this.#fetchPiece();
    if (failure !== undefined) throw unreadable(failure);
    const rest = this.#rest;
    // Even an empty view would keep the piece in memory.
    this.#rest = rest.length > bytesMax ? rest.subarray(bytesMax) : EMPTY;
    return rest.subarray(0, bytesMax);
  }

  /** Stops counting the current piece. Can be called more than once. */
  release(): void {
    this.#holding.release();
  }

  async #fetchPiece(): Promise<Unavailable | undefined> {
    const outgoing = this.#outgoing;
    // A client only asks for more when the previous piece is sent.
    this.#holding.set(0);
    const length = Math.min(PIECE_BYTES, outgoing.replyBytesMax, this.#to - this.#at);
    const found = await outgoing.reserveDuring(length, this.#fetch(this.#at, length));
    if ("unavailable" in found) return found;
    this.#rest = ownBytes(found);
    this.#at += found.length;
    this.#holding.share(this.#rest);
  }
}
