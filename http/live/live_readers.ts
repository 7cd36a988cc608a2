import type { Clock, Timer } from "../../io/mod.ts";
import { STREAMS_PER_READER } from "../../node/memory_budget.ts";
import { Audience, type FanOut, type Feed, type Seat } from "../../shard/mod.ts";
import type { Share } from "../limits/fairness.ts";
import type { Usage } from "../limits/usage.ts";
import type { FileHandleMonitor } from "../transport/handle_monitor.ts";
import { type Cursor, intervalAt } from "./cursor.ts";

/** Minimum time before a client reconnects after an error. */
const RETRY_MS = 1_000;
/** Minimum time before a client reconnects if the server has ended its response because of age. */
const SOON_MS = 50;
/**
 * Clients are told to spread their reconnects so that at most this many arrive per
 * millisecond, because all of them may reconnect to the same node.
 */
const RETURNS_PER_MS = 5;

/** How often live reads are checked. */
const CHECK_MS = 500;
/** How often to poll live reads whose client hasn't consumed its queued data yet. */
const ROOM_MS = 10;

/** Why there is no room for a live read: `--max-live-readers`, memory, file handles or a shutdown. */
export type ReaderLimit = "streams" | "memory" | "handles" | "closed";

/** Returns how much of a limit these readers take, with this many streams in all. */
type Measure = (readers: number, streams: number) => number;
const COUNT: Measure = (_, streams) => streams;
const WEIGHT: Measure = (readers, streams) => readers + (streams - readers) / STREAMS_PER_READER;

/** A live read, as {@linkcode LiveReaders} sees it: the callbacks for timeouts and shutdown. */
export interface LiveReader {
  /** Counts the read against its caller's limits. Undefined at the admin address. */
  readonly usage: Usage | undefined;
  /** The number of streams that this reader follows. @default 1 */
  readonly streamCount?: number;
  /** Called regularly with the monotonic time in ms. */
  onTime(nowMs: number): void;
  /**
   * Called shortly after the reader has called {@linkcode LiveReaders.whenRoom}, so that it
   * can check whether its client's buffer has room again.
   */
  onRoom(): void;
  /**
   * Ends the read so that the client reconnects. Called on shutdown, or if the caller has too
   * many live reads.
   */
  onShutdown(reason: "shutting_down" | "overloaded"): void;
}

/** All live reads of a shard. Limits their number, and drives their timeouts with one timer. */
export class LiveReaders {
  readonly #fanOut: FanOut;
  readonly #clock: Clock;
  readonly #countMax: number;
  readonly #weightMax: () => number;
  readonly #handles: FileHandleMonitor | undefined;
  /** All live readers. Calling `publish()` on it runs the periodic check of each reader. */
  readonly #readers: Audience<LiveReader, undefined>;
  /** The total number of streams that the readers follow. */
  #streams = 0;
  #waitingForRoom = new Set<LiveReader>();
  #timer: Timer | undefined;
  #roomTimer: Timer | undefined;
  #nowMs = 0;
  #cursor: Cursor = 0;
  #closed = false;
  #refused = 0;
  readonly #refusedFor = { memory: 0, handles: 0 };
  /**
   * How much of a limit each caller takes. Only computed when the shard has reached its limit
   * of live reads, and then cached until the next periodic check.
   */
  readonly #shares = new Map<Measure, Shares>();

  /**
   * @param countMax the limit for {@linkcode LiveReaders.count}
   * @param handles used to reject new reads while file handles are scarce
   * @param weightMax returns the {@linkcode LiveReaders.weight} that there is memory for
   */
  constructor(
    clock: Clock,
    fanOut: FanOut,
    countMax: number,
    handles?: FileHandleMonitor,
    weightMax = (): number => Infinity,
  ) {
    this.#weightMax = weightMax;
    this.#fanOut = fanOut;
    this.#readers = new Audience(fanOut, {
      serve: (reader) => reader.onTime(this.#nowMs),
      bytesOf: () => 0,
    });
    this.#clock = clock;
    this.#countMax = countMax;
    this.#handles = handles;
  }

  /** A cached monotonic time in ms, up to half a second old. Saves each reader a clock call. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Cursor of the current interval (protocol §10.1), up to half a second old. */
  get cursor(): Cursor {
    return this.#cursor;
  }

  /** The total number of streams that the readers follow. */
  get count(): number {
    return this.#streams;
  }

  /** The memory of the readers and their streams, in readers of a single stream. */
  get weight(): number {
    return WEIGHT(this.#readers.size, this.#streams);
  }

  /** The `count` at which a limit is reached, if further readers are like the present ones. */
  get max(): number {
    const streamsPerWeight = this.count === 0 ? 1 : this.count / this.weight;
    return Math.min(this.#countMax, Math.floor(this.#weightMax() * streamsPerWeight));
  }

  /**
   * Returns how long a client should wait before it reconnects after this node fails. The more
   * clients there are, the wider the jitter. @param random a number from 0 to 1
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

  /** How many of the refusals were for lack of memory or file handles, and not for their count. */
  get refusedFor(): { readonly memory: number; readonly handles: number } {
    return this.#refusedFor;
  }

  /**
   * Whether there is capacity for another live read. Call again with the feed once it is open,
   * as other reads may have started meanwhile. At capacity, this evicts reads of a caller that has
   * many more. If that fails, it cancels `feed`.
   */
  admits(usage: Usage | undefined, feed?: Feed): boolean {
    if (this.limitFor(usage, 1, 1) === undefined) return true;
    feed?.cancel();
    return false;
  }

  /**
   * Like {@linkcode LiveReaders.admits}, for many streams. Returns the limit that refuses them.
   *
   * @param readers 0 if a registered reader adds the streams
   */
  limitFor(usage: Usage | undefined, readers: 0 | 1, streams: number): ReaderLimit | undefined {
    if (this.#closed) return "closed";
    const share = usage?.share, { count } = this;
    const weight = WEIGHT(readers, streams);
    let limit: ReaderLimit | undefined;
    if (!this.#makeRoom(share, COUNT, streams, this.#countMax)) limit = "streams";
    else if (!this.#makeRoom(share, WEIGHT, weight, this.#weightMax())) limit = "memory";
    // While handles are scarce, a read can only replace another one.
    else if (this.#handles?.scarce && !this.#makeRoom(share, COUNT, 1, count)) limit = "handles";
    else return undefined;
    this.#refused++;
    if (limit !== "streams") this.#refusedFor[limit]++;
    return limit;
  }

  /** Tells a client which limit has refused its streams, and what the operator can do. */
  explain(limit: ReaderLimit): string {
    const reasons: Record<ReaderLimit, string> = {
      streams: `each shard follows at most ${this.#countMax}, its part of --max-live-readers`,
      memory: `each shard has memory for ${this.#weightMax()} live readers, and ` +
        `${STREAMS_PER_READER} streams count as one; its limit is --max-memory`,
      handles: "it is near its limit of file descriptors (ulimit -n)",
      closed: "it is shutting down",
    };
    return `the server has no room to follow these streams: ${reasons[limit]}`;
  }

  /** Registers a reader. @param streams the number of streams that it follows */
  add(reader: LiveReader, streams = 1): Seat<LiveReader> {
    this.#streams += streams;
    const { usage } = reader;
    if (usage !== undefined) usage.isCountedByReader = true;
    usage?.retain();
    if (this.#timer === undefined) this.#schedule();
    return this.#readers.add(reader);
  }

  /**
   * Calls the reader's `onRoom` after a short delay, because its queue is full. The stream's `pull`
   * would signal exactly when there is room, but at a cost for every event of every reader.
   */
  whenRoom(reader: LiveReader): void {
    this.#waitingForRoom.add(reader);
    this.#roomTimer ??= this.#clock.setTimer(ROOM_MS, () => {
      this.#roomTimer = undefined;
      const crowded = this.#waitingForRoom;
      this.#waitingForRoom = new Set();
      for (const waiting of crowded) waiting.onRoom();
    });
  }

  /** Adjusts the stream count when a reader adds streams, or drops them (negative). */
  grow(streams: number): void {
    this.#streams += streams;
  }

  /** Unregisters a reader. @param streams the number of streams that it currently follows */
  remove(seat: Seat<LiveReader>, streams = 1): void {
    if (this.#readers.remove(seat)) {
      this.#streams -= streams;
      seat.item.reader.usage?.release();
    }
    if (this.#waitingForRoom.size > 0) this.#waitingForRoom.delete(seat.item.reader);
  }

  /** Checks all live reads now, because tokens may have been removed. */
  checkAll(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const { index, item } of this.#readers.seats()) if (index >= 0) item.reader.onTime(nowMs);
  }

  /** Finishes the deliveries in progress, ends all live reads, and rejects new ones. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#roomTimer?.cancel();
    this.#fanOut.close();
    for (const { index, item } of this.#readers.seats()) {
      if (index >= 0) item.reader.onShutdown("shutting_down");
    }
  }

  /**
   * Whether the caller `share` can add `size` without exceeding `max`. If necessary, this ends reads
   * of the caller that has the most, but only if that one keeps at least twice as much.
   */
  #makeRoom(share: Share | undefined, measure: Measure, size: number, max: number): boolean {
    const excess = () => measure(this.#readers.size, this.#streams) + size - max;
    const lacking = excess();
    if (lacking <= 0) return true;
    if (share === undefined) return false;
    const shares = this.#shares.get(measure) ?? sharesOf(this.#readers.seats(), measure);
    this.#shares.set(measure, shares);
    const { counts, largest, seats } = shares;
    const own = (counts.get(share) ?? 0) + Math.max(size, lacking);
    let most = counts.get(largest) ?? 0;
    if (most - lacking < 2 * own) return false;
    while (excess() > 0) {
      const seat = seats.pop();
      if (seat === undefined) break;
      most -= measure(1, seat.item.reader.streamCount ?? 1);
      if (seat.index >= 0) seat.item.reader.onShutdown("overloaded");
    }
    counts.set(largest, most).set(share, own);
    return excess() <= 0;
  }

  #schedule(): void {
    this.#shares.clear();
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
  /** How much each caller has. */
  readonly counts: Map<Share | undefined, number>;
  /** The caller that has the most. The field `seats` lists its live reads. */
  readonly largest: Share | undefined;
  readonly seats: Seat<LiveReader>[];
}

function sharesOf(all: readonly Seat<LiveReader>[], measure: Measure): Shares {
  const counts = new Map<Share | undefined, number>();
  let largest: Share | undefined, most = 0;
  for (const { item } of all) {
    const { usage, streamCount = 1 } = item.reader;
    const share = usage?.share;
    if (share === undefined) continue;
    const count = (counts.get(share) ?? 0) + measure(1, streamCount);
    counts.set(share, count);
    if (count > most) [largest, most] = [share, count];
  }
  return { counts, largest, seats: all.filter(({ item }) => item.reader.usage?.share === largest) };
}
