import type { Clock, Timer } from "../../io/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import type { Slice } from "../../stream/mod.ts";
import { PIECE_BYTES, PiecePool } from "./piece_pool.ts";
import { type BodySource, type SentBody, StalledClients } from "./stalled_clients.ts";

/**
 * A response may always be this long, however little memory is left. Most of it fits into the
 * kernel's socket buffers.
 */
export const REPLY_BYTES_MIN: number = 64 * 1024;
/** The fraction of the free memory for responses that a single response may use. */
const REPLY_PART = 1 / 8;
/** The bytes that may always be read, and queued, for a client, however little memory is left. */
export const SHARE_BYTES_MIN: number = 8 * 1024;
/** The fraction of the free memory for responses that one read for a streamed response may use. */
const SHARE_PART = 1 / 64;
/** The fraction of the memory for responses that unused buffers may take up in the pool. */
const POOL_PART = 1 / 8;
/** Unread responses can use this fraction of the memory. The rest is for compressing pages. */
const UNREAD_PART = 7 / 8;
/** Pages of any length are buffered while unread responses need less than this fraction. */
const BUFFERED_PART = 1 / 2;
/** From this multiple of the memory on, responses that can't be read in pieces are refused. */
export const REFUSED_FROM = 3;
/** Shorter slices of a response are joined, which is cheaper than a write for each. */
const SENDABLE_BYTES_MIN = 16 * 1024;
/** How often to check whether the pool is still needed. */
const POOL_CHECK_MS = 12_000;

/** Bytes that exist only as a whole, such as the state of a fold. Their readers share them. */
export interface NamedBytes {
  /** The same for all copies of these bytes, and for no others. */
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** One response's claim on a shared buffer. */
export interface HeldBytes {
  readonly bytes: Uint8Array;
  /** Call this once. */
  readonly release: () => void;
}

/** The memory of a response that holds more at some times than at others. */
export interface Holding {
  /** Counts this many bytes from now on. Does nothing after `release()`. */
  set(bytes: number): void;
  /** Like `set()`, for a buffer that counts only once if other responses have it, too. */
  share(bytes: Uint8Array): void;
  release(): void;
}

/** What the producer of a streamed body can ask to be told. */
export interface BodyHooks {
  /** Called at each check for a stall, until the runtime has taken the last part. */
  readonly onCheck?: (() => void) | undefined;
  /** Called once when the body is sent, or has ended early. */
  readonly onEnd?: (() => void) | undefined;
}

/**
 * Tracks large responses that clients haven't finished reading. Limits their total size, and how
 * long they may stall.
 */
export class Outgoing {
  /** The total bytes currently buffered for clients. */
  bytes = 0;
  readonly bytesMax: number;
  /** The part of `bytes` that is still being fetched or compressed, so that no client holds it. */
  #preparingBytes = 0;
  readonly #clock: Clock;
  readonly #stalled: StalledClients;
  /**
   * Spreads the work of producing large responses over several turns of the event loop, so that
   * other requests run in between.
   */
  readonly #turns: LargeReplies;
  readonly #pool: PiecePool;
  readonly #underWay = new Set<OutgoingBody>();
  /** Reference counts of buffers. A buffer that several responses share is only counted once. */
  readonly #refCounts = new Map<Uint8Array | ArrayBufferLike, number>();
  readonly #named = new Map<string, { readonly bytes: Uint8Array; holders: number }>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    clock: Clock,
    bytesMax: number,
    stalled: StalledClients = new StalledClients(clock),
  ) {
    this.#stalled = stalled;
    this.#clock = clock;
    this.#turns = new LargeReplies(clock);
    this.bytesMax = bytesMax;
    this.#pool = new PiecePool(bytesMax * POOL_PART);
  }

  /** The remaining memory. Negative if responses that are always allowed have exceeded it. */
  get freeBytes(): number {
    return this.bytesMax - this.bytes;
  }

  /** Whether responses that clients haven't read yet leave no room for another large one. */
  get isFullOfUnread(): boolean {
    return this.#unreadBytes >= this.bytesMax * UNREAD_PART;
  }

  /** The longest uncompressed page that may stay in memory until its client has read it. */
  get bufferedBytesMax(): number {
    return Math.max(this.replyBytesMax, this.bytesMax * BUFFERED_PART - this.#unreadBytes);
  }

  get #unreadBytes(): number {
    return this.bytes - this.#preparingBytes;
  }

  /**
   * Current maximum length of a long-poll's response. This is a power of two, so that many clients
   * get the same part of a stream and share its memory.
   */
  get replyBytesMax(): number {
    const bytes = this.freeBytes * REPLY_PART;
    return bytes <= REPLY_BYTES_MIN ? REPLY_BYTES_MIN : 2 ** Math.floor(Math.log2(bytes));
  }

  /** How much to read at once for a streamed response. Small, because its client may stall. */
  get shareBytes(): number {
    const bytes = Math.floor(this.freeBytes * SHARE_PART);
    return Math.max(SHARE_BYTES_MIN, Math.min(bytes, PIECE_BYTES));
  }

  /** Whether this many bytes fit into the remaining memory. */
  hasRoomFor(bytes: number): boolean {
    return bytes <= this.freeBytes;
  }

  /**
   * Accounts for a buffer that clients may share. Call the returned function to release it.
   *
   * @param ownBytes this client's own overhead, which counts even if the buffer is shared
   */
  reserveShared(bytes: Uint8Array, ownBytes = 0): () => void {
    // A view keeps its whole buffer in memory.
    const held = bytes.length > REPLY_BYTES_MIN ? bytes.buffer : bytes;
    const refCount = this.#refCounts.get(held) ?? 0;
    this.#refCounts.set(held, refCount + 1);
    this.bytes += ownBytes + (refCount === 0 ? held.byteLength : 0);
    return () => {
      this.bytes -= ownBytes;
      const left = (this.#refCounts.get(held) ?? 0) - 1;
      if (left > 0) return void this.#refCounts.set(held, left);
      this.#refCounts.delete(held);
      this.bytes -= held.byteLength;
    };
  }

  /** Whether a response holds the bytes with this name. */
  isHeld(name: string): boolean {
    return this.#named.has(name);
  }

  /**
   * Whether a response may hold these bytes. If so, hold them before the next `await`, or a crowd
   * would be admitted before any of it counts. Nothing waits instead, because only clients can
   * free this memory.
   */
  admits({ name, bytes }: NamedBytes): boolean {
    return bytes.length <= REPLY_BYTES_MIN || this.isHeld(name) ||
      this.#unreadBytes < this.bytesMax * REFUSED_FROM;
  }

  /**
   * Counts bytes until they are released. Send the returned ones, and drop the given ones: they are
   * another copy if a response already holds this name.
   */
  hold({ name, bytes }: NamedBytes): HeldBytes {
    const named = this.#named.get(name) ?? { bytes, holders: 0 };
    this.#named.set(name, named);
    named.holders++;
    const uncount = this.reserveShared(named.bytes);
    const release = (): void => {
      uncount();
      if (--named.holders === 0) this.#named.delete(name);
    };
    return { bytes: named.bytes, release };
  }

  /** Begins to count the memory of one response, at 0 bytes. */
  holding(): Holding {
    let counted = 0, isReleased = false, unshare: (() => void) | undefined;
    const set = (bytes: number): void => {
      if (isReleased) return;
      unshare?.();
      unshare = undefined;
      this.bytes += bytes - counted;
      counted = bytes;
    };
    const share = (bytes: Uint8Array): void => {
      set(0);
      if (!isReleased) unshare = this.reserveShared(bytes);
    };
    const release = (): void => {
      set(0);
      isReleased = true;
    };
    return { set, share, release };
  }

  /** Counts `bytes` for a response that is being prepared, until the returned function is called. */
  reserve(bytes: number): () => void {
    this.bytes += bytes;
    this.#preparingBytes += bytes;
    return () => {
      this.bytes -= bytes;
      this.#preparingBytes -= bytes;
    };
  }

  /** Reserves `bytes` until `work` settles. */
  reserveDuring<T>(bytes: number, work: Promise<T>): Promise<T> {
    return work.finally(this.reserve(bytes));
  }

  /** Creates a response body. Its bytes count as used memory until the client has read them. */
  body(bytes: Uint8Array): ReadableStream<Uint8Array> {
    return this.heldBody({ bytes, release: this.reserveShared(bytes) });
  }

  /**
   * Creates a response body from bytes that already count, and releases them when it ends.
   *
   * @param prefix a few bytes to send before them
   */
  heldBody({ bytes, release }: HeldBytes, prefix?: Uint8Array): ReadableStream<Uint8Array> {
    let at = 0;
    return this.#stream(release, () => {
      const piece = prefix ?? bytes.subarray(at, at + PIECE_BYTES);
      if (prefix === undefined) at += piece.length;
      prefix = undefined;
      return { piece, isLast: at === bytes.length };
    }, Math.min(bytes.length, PIECE_BYTES));
  }

  /**
   * Creates a response body from the slices' bytes, which count as used memory until the body ends.
   * Long slices are sent as they are, and the others are joined. The slices must not be empty.
   */
  slicesBody(slices: readonly Slice[]): ReadableStream<Uint8Array> {
    const pieces: Uint8Array[] = [];
    let from = 0;
    for (const [at, slice] of slices.entries()) {
      if (!isSendable(slice)) continue;
      pieces.push(...this.#pool.copy(slices.slice(from, at)));
      const { slab, start, end } = slice;
      for (let next = start; next < end; next += PIECE_BYTES) {
        pieces.push(slab.bytes.subarray(next, Math.min(end, next + PIECE_BYTES)));
      }
      from = at + 1;
    }
    pieces.push(...this.#pool.copy(slices.slice(from)));
    const buffers = new Set(pieces.map(({ buffer }) => buffer));
    const reservedBytes = buffers.values().reduce((sum, { byteLength }) => sum + byteLength, 0);
    // The stream ends with the last piece, so `shift()` never returns undefined.
    return this.stream(
      reservedBytes,
      () => ({ piece: pieces.shift() as Uint8Array, isLast: pieces.length === 0 }),
      Math.max(LARGE_BYTES_MIN, reservedBytes / pieces.length),
    );
  }

  /**
   * Creates a body whose parts are generated while the client takes them.
   *
   * @param reservedBytes the bytes to reserve until the body ends
   * @param next returns the next part; if it throws, the connection is closed
   * @param cost the work for each part, see {@linkcode Outgoing.turn}. The default suits a copy
   */
  stream(
    reservedBytes: number,
    next: () => MaybePromise<Piece>,
    cost?: number,
    { onCheck, onEnd }: BodyHooks = {},
  ): ReadableStream<Uint8Array> {
    this.bytes += reservedBytes;
    const release = (): void => {
      this.bytes -= reservedBytes;
      onEnd?.();
    };
    return this.#stream(release, next, cost, onCheck);
  }

  /**
   * Returns a promise if a response has to wait before it continues. Every long body must call this,
   * because a client that reads fast enough never makes it yield to the event loop.
   *
   * @param cost the work, as the number of bytes that could be copied and sent in the same time
   */
  turn(cost: number): Promise<void> | undefined {
    return this.#isClosed ? undefined : this.#turns.turn(cost);
  }

  /**
   * Call this when the runtime has taken the last piece of a body. It keeps that piece, and the
   * whole buffer that it is a view of, until the client makes room for it.
   *
   * @param release called once: when the runtime has sent the body, or its client has left or stalled.
   * Where nothing reports that, it is called immediately
   */
  handOver(body: SentBody, release: () => void): void {
    const stalled = this.#stalled, sent = stalled.sent(body);
    stalled.handedOver(body);
    if (sent === undefined) return release();
    let isReleased = false;
    const end = (): void => {
      if (isReleased) return;
      isReleased = true;
      stalled.forget(body);
      release();
    };
    // `handedOver()` already sees to it that a stalled client is disconnected.
    stalled.watch(body, { isBlocked: () => true, onStall: end });
    void sent.then(end);
  }

  #stream(
    release: () => void,
    next: () => MaybePromise<Piece>,
    cost = PIECE_BYTES,
    onCheck?: () => void,
  ): ReadableStream<Uint8Array> {
    const inTurn = () => {
      const turn = this.turn(cost);
      return turn === undefined ? next() : turn.then(next);
    };
    const end = (): void => {
      this.#stalled.forget(body.stream);
      if (this.#underWay.delete(body)) release();
    };
    const body: OutgoingBody = new OutgoingBody(inTurn, this.#stalled, end, () => {
      if (this.#underWay.delete(body)) this.handOver(body.stream, release);
    }, onCheck);
    this.#underWay.add(body);
    this.#stalled.watch(body.stream, body);
    if (this.#timer === undefined) this.#schedule();
    return body.stream;
  }

  /** Breaks off the bodies that still need the node. An app can go on reading those in memory. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const body of this.#underWay) body.stop();
  }

  #schedule(): void {
    this.#timer = this.#clock.setTimer(POOL_CHECK_MS, () => {
      this.#timer = undefined;
      if (this.#underWay.size > 0) this.#schedule();
      else this.#pool.clear();
    });
  }
}

/** Returns how many bytes {@linkcode Outgoing.slicesBody} would copy. */
export function copiedBytes(slices: readonly Slice[]): number {
  return slices.reduce((sum, slice) => isSendable(slice) ? sum : sum + slice.end - slice.start, 0);
}

/** Whether a slice is worth a write of its own, and keeps little else in memory. */
function isSendable({ slab, start, end }: Slice): boolean {
  return end - start >= SENDABLE_BYTES_MIN && slab.bytes.buffer.byteLength <= 2 * (end - start);
}

/** A part of a body. */
export interface Piece {
  readonly piece: Uint8Array;
  readonly isLast: boolean;
}

class OutgoingBody implements BodySource {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #next: () => MaybePromise<Piece>;
  readonly #stalled: StalledClients;
  readonly #onEnd: () => void;
  readonly #onTaken: () => void;
  readonly #onCheck: (() => void) | undefined;
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  /** Whether the runtime has taken a part since the last check. */
  #hasMoved = true;
  #isFetching = false;
  #isStopped = false;
  #isCancelled = false;

  /**
   * @param onEnd called if the body ends early
   * @param onTaken called when the runtime has taken the last part
   */
  constructor(
    next: () => MaybePromise<Piece>,
    stalled: StalledClients,
    onEnd: () => void,
    onTaken: () => void,
    onCheck: (() => void) | undefined,
  ) {
    this.#onCheck = onCheck;
    this.#onTaken = onTaken;
    this.#next = next;
    this.#stalled = stalled;
    this.#onEnd = onEnd;
    // Don't generate anything before the client asks for it.
    this.stream = new ReadableStream(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#pull(),
        cancel: () => {
          this.#isCancelled = true;
          this.#onEnd();
        },
      },
      { highWaterMark: 0 },
    );
  }

  isBlocked(): boolean {
    this.#onCheck?.();
    const isBlocked = !this.#hasMoved && !this.#isFetching;
    this.#hasMoved = false;
    return isBlocked;
  }

  onStall(): void {
    this.#break(new Error("the client stopped reading"));
  }

  /** From now on, the body fails instead of waiting for a part, which might never come. */
  stop(): void {
    this.#isStopped = true;
    if (this.#isFetching) this.#break(new Error("the server stops"));
  }

  #pull(): Promise<void> | void {
    const next = this.#next();
    if (!(next instanceof Promise)) return this.#give(next);
    this.#isFetching = true;
    if (this.#isStopped) this.stop();
    return next.then((piece) => this.#give(piece), (reason) => this.#break(reason));
  }

  #give({ piece, isLast }: Piece): void {
    this.#isFetching = false;
    this.#hasMoved = true;
    this.#controller.enqueue(piece);
    if (!isLast) return;
    this.#onTaken();
    this.#controller.close();
  }

  #break(reason: unknown): void {
    // The connection of a cancelled body may already carry another response.
    if (this.#isCancelled) return;
    this.#onEnd();
    this.#stalled.cutOff(this.stream, () => this.#controller.error(reason));
  }
}

/** Responses below this size are never delayed. */
const LARGE_BYTES_MIN = 64 * 1024;
/** Bytes of large responses that can start in one turn of the event loop. */
const TURN_BYTES_MAX = 3 * 1024 * 1024;

/**
 * Distributes large responses over several turns of the event loop. If hundreds of clients request
 * the same data, all responses would otherwise start before the first byte is sent. Copies of their
 * bodies would also need a lot of new memory at once.
 */
export class LargeReplies {
  readonly #clock: Clock;
  readonly #waiting: { readonly bytes: number; readonly go: () => void }[] = [];
  #bytesLeft = TURN_BYTES_MAX;
  #scheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns undefined if a response of this length can start. Otherwise, resolves when it can. */
  turn(bytes: number): Promise<void> | undefined {
    if (bytes < LARGE_BYTES_MIN) return undefined;
    if (!this.#scheduled) this.#schedule();
    if (this.#bytesLeft > 0 && this.#waiting.length === 0) {
      this.#bytesLeft -= bytes;
      return undefined;
    }
    return new Promise((go) => this.#waiting.push({ bytes, go }));
  }

  #schedule(): void {
    this.#scheduled = true;
    this.#clock.defer(() => this.#next());
  }

  #next(): void {
    this.#scheduled = false;
    this.#bytesLeft = TURN_BYTES_MAX;
    let going = 0;
    for (const { bytes } of this.#waiting) {
      if (this.#bytesLeft <= 0) break;
      this.#bytesLeft -= bytes;
      going++;
    }
    if (going === 0) return;
    this.#scheduled = true;
    // A timer would already be due after this batch, and Deno would run it without polling for I/O.
    this.#clock.afterIo(() => this.#next());
    for (const { go } of this.#waiting.splice(0, going)) go();
  }
}
