import type { Clock, Timer } from "../../io/mod.ts";
import { Audience, type FanOut, type Feed, type Seat } from "../../shard/mod.ts";
import type { Share } from "../limits/task_queue.ts";
import type { Usage } from "../limits/usage.ts";
import type { FileHandleMonitor } from "../transport/handle_monitor.ts";
import { type Cursor, intervalAt } from "./cursor.ts";

/** Minimum time before a client reconnects after an error. */
const RETRY_MS = 1_000;
/** Minimum time before a client reconnects if the server has ended its response because of age. */
const SOON_MS = 50;
/** Maximum number of clients that reconnect per millisecond, maybe all to the same node. */
const RETURNS_PER_MS = 5;

/** How often live reads are checked. */
const CHECK_MS = 500;
/** How often to check live reads whose client hasn't taken its data yet. */
const ROOM_MS = 10;

/** A live read with timers. */
export interface LiveReader {
  /** Counts for its sender. Undefined at the admin address. */
  readonly usage: Usage | undefined;
  /** How many streams it reads. @default 1 */
  readonly streamCount?: number;
  /** Called regularly with the monotonic time in ms. */
  onTime(nowMs: number): void;
  /** Called shortly after {@linkcode LiveReaders.whenRoom}. */
  onRoom(): void;
  /** Ends the read so that the client comes back: the node stops, or its sender has too much. */
  onShutdown(reason: "shutting_down" | "overloaded"): void;
}

/** All live reads of a shard. Limits their number, and runs all their timers with a single one. */
export class LiveReaders {
  readonly #fanOut: FanOut;
  readonly #clock: Clock;
  readonly #max: number;
  readonly #part: () => number;
  readonly #handles: FileHandleMonitor | undefined;
  /** Each published item starts a check of all readers. */
  readonly #readers: Audience<LiveReader, undefined>;
  /** Streams of all readers. */
  #streams = 0;
  #crowded = new Set<LiveReader>();
  #timer: Timer | undefined;
  #roomTimer: Timer | undefined;
  #nowMs = 0;
  #cursor: Cursor = 0;
  #closed = false;
  #refused = 0;
  /** Who has how many streams. Only known while there is no room, until the next check. */
  #shares: Shares | undefined;

  /**
   * @param handles refuses new reads while file handles are scarce, as each needs a connection
   * @param part returns how much of `max` there is memory for, from 0 to 1
   */
  constructor(
    clock: Clock,
    fanOut: FanOut,
    max: number,
    handles?: FileHandleMonitor,
    part = (): number => 1,
  ) {
    this.#part = part;
    this.#fanOut = fanOut;
    this.#readers = new Audience(fanOut, {
      serve: (reader) => reader.onTime(this.#nowMs),
      bytesOf: () => 0,
    });
    this.#clock = clock;
    this.#max = max;
    this.#handles = handles;
  }

  /** The monotonic clock in ms, up to half a second old. Saves reading it for each live read. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Cursor of the current interval (protocol §10.1), up to half a second old. */
  get cursor(): Cursor {
    return this.#cursor;
  }

  /** Number of streams that they read. */
  get count(): number {
    return this.#streams;
  }

  get max(): number {
    return Math.ceil(this.#max * this.#part());
  }

  /**
   * How long a client should wait before it reconnects after a failure of this node, in ms. With
   * more clients, the reconnects take longer. @param random 0 to 1
   */
  retryMs(random: number): number {
    return RETRY_MS + random * Math.max(2 * RETRY_MS, this.count / RETURNS_PER_MS);
  }

  /** How long a client waits before it reconnects after a response has ended normally. */
  soonMs(random: number): number {
    return SOON_MS + random * SOON_MS;
  }

  get refused(): number {
    return this.#refused;
  }

  /**
   * Whether there is room for another live read. Check again with its feed once you have it,
   * because others may have started in the meantime. Without room, this ends reads of a sender that
   * has many more, or cancels the feed.
   */
  admits(usage: Usage | undefined, feed?: Feed, streams = 1): boolean {
    const lacking = this.#streams + streams - this.max;
    const hasRoom = lacking <= 0 && this.#handles?.scarce !== true;
    if (!this.#closed && (hasRoom || this.#makeRoom(usage?.share, Math.max(1, lacking)))) {
      return true;
    }
    if (!this.#closed) this.#refused++;
    feed?.cancel();
    return false;
  }

  /** @param streams how many it reads */
  add(reader: LiveReader, streams = 1): Seat<LiveReader> {
    this.#streams += streams;
    const { usage } = reader;
    if (usage !== undefined) usage.isFollowed = true;
    usage?.hold();
    if (this.#timer === undefined) this.#schedule();
    return this.#readers.add(reader);
  }

  /**
   * Calls `onRoom` soon, because the reader has more data than fits. The `pull` of a stream would
   * tell exactly when there is room, but it would also cost time for each event of all other
   * readers.
   */
  whenRoom(reader: LiveReader): void {
    this.#crowded.add(reader);
    this.#roomTimer ??= this.#clock.setTimer(ROOM_MS, () => {
      this.#roomTimer = undefined;
      const crowded = this.#crowded;
      this.#crowded = new Set();
      for (const waiting of crowded) waiting.onRoom();
    });
  }

  /** Counts more streams of a reader, or fewer. */
  grow(streams: number): void {
    this.#streams += streams;
  }

  /** @param streams how many it reads now */
  remove(seat: Seat<LiveReader>, streams = 1): void {
    if (this.#readers.remove(seat)) {
      this.#streams -= streams;
      seat.item.reader.usage?.release();
    }
    if (this.#crowded.size > 0) this.#crowded.delete(seat.item.reader);
  }

  /** Checks all live reads now, because tokens may have been removed. */
  checkAll(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const { index, item } of this.#readers.seats()) if (index >= 0) item.reader.onTime(nowMs);
  }

  /** Finishes the deliveries in progress, ends all live reads, and refuses new ones. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#roomTimer?.cancel();
    this.#fanOut.close();
    for (const { index, item } of this.#readers.seats()) {
      if (index >= 0) item.reader.onShutdown("shutting_down");
    }
  }

  /** Ends reads of the sender with the most streams, as long as it keeps twice as many as this one. */
  #makeRoom(share: Share | undefined, streams: number): boolean {
    if (share === undefined) return false;
    const { counts, largest, seats } = this.#shares ??= sharesOf(this.#readers.seats());
    const own = (counts.get(share) ?? 0) + streams;
    let most = counts.get(largest) ?? 0;
    if (most - streams < 2 * own) return false;
    const wanted = this.#streams - streams;
    for (let seat; this.#streams > wanted && (seat = seats.pop()) !== undefined;) {
      most -= seat.item.reader.streamCount ?? 1;
      if (seat.index >= 0) seat.item.reader.onShutdown("overloaded");
    }
    counts.set(largest, most).set(share, own);
    return this.#streams <= wanted;
  }

  #schedule(): void {
    this.#shares = undefined;
    this.#nowMs = this.#clock.monotonicMs();
    this.#cursor = intervalAt(this.#clock.wallMs());
    this.#timer = this.#clock.setTimer(CHECK_MS, () => {
      this.#timer = undefined;
      if (this.#readers.size === 0) return;
      this.#schedule();
      this.#readers.publish(undefined);
    });
  }
}

interface Shares {
  /** Streams of each sender. */
  readonly counts: Map<Share | undefined, number>;
  /** The sender with the most, and its reads. */
  readonly largest: Share | undefined;
  readonly seats: Seat<LiveReader>[];
}

function sharesOf(all: readonly Seat<LiveReader>[]): Shares {
  const counts = new Map<Share | undefined, number>();
  let largest: Share | undefined, most = 0;
  for (const { item } of all) {
    const { usage, streamCount = 1 } = item.reader;
    const share = usage?.share;
    if (share === undefined) continue;
    const count = (counts.get(share) ?? 0) + streamCount;
    counts.set(share, count);
    if (count > most) [largest, most] = [share, count];
  }
  return { counts, largest, seats: all.filter(({ item }) => item.reader.usage?.share === largest) };
}
