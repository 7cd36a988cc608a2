import type { Clock, Timer } from "../../io/mod.ts";
import { DenseList, type Feed, type Slot } from "../../shard/mod.ts";
import { type Share, TaskQueue } from "../limits/task_queue.ts";
import type { Usage } from "../limits/usage.ts";
import type { FileHandleMonitor } from "../transport/handle_monitor.ts";
import { type Cursor, cursorAfter } from "./cursor.ts";

/** Minimum time before a client reconnects after an error. */
const RETRY_MS = 1_000;
/** Minimum time before a client reconnects if the server has ended its response because of age. */
const SOON_MS = 50;
/** Maximum number of clients that reconnect per millisecond, maybe all to the same node. */
const RETURNS_PER_MS = 5;

/** How often live reads are checked. */
const CHECK_MS = 500;
/** Maximum number of live reads to check in one turn of the event loop. */
const CHECKS_PER_TURN = 200;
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
  /** For the start of reads, as many clients can connect at once after a failure. */
  readonly turns: TaskQueue;
  readonly #clock: Clock;
  readonly #max: number;
  readonly #part: () => number;
  readonly #handles: FileHandleMonitor | undefined;
  readonly #readers = new DenseList<LiveReader>();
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
  constructor(clock: Clock, max: number, handles?: FileHandleMonitor, part = (): number => 1) {
    this.#part = part;
    this.turns = new TaskQueue(clock);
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
  add(reader: LiveReader, streams = 1): Slot<LiveReader> {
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
  remove(slot: Slot<LiveReader>, streams = 1): void {
    if (this.#readers.remove(slot)) {
      this.#streams -= streams;
      slot.item.usage?.release();
    }
    if (this.#crowded.size > 0) this.#crowded.delete(slot.item);
  }

  /** Checks all live reads now, because tokens may have been removed. */
  checkAll(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const { index, item } of this.#readers.slots()) if (index >= 0) item.onTime(nowMs);
  }

  /** Ends all live reads and refuses new ones. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#roomTimer?.cancel();
    this.#readers.forEach((reader) => reader.onShutdown("shutting_down"));
  }

  /** Ends reads of the sender with the most streams, as long as it keeps twice as many as this one. */
  #makeRoom(share: Share | undefined, streams: number): boolean {
    if (share === undefined) return false;
    const { counts, largest, slots } = this.#shares ??= sharesOf(this.#readers.slots());
    const own = (counts.get(share) ?? 0) + streams;
    let most = counts.get(largest) ?? 0;
    if (most - streams < 2 * own) return false;
    const wanted = this.#streams - streams;
    for (let slot; this.#streams > wanted && (slot = slots.pop()) !== undefined;) {
      most -= slot.item.streamCount ?? 1;
      if (slot.index >= 0) slot.item.onShutdown("overloaded");
    }
    counts.set(largest, most).set(share, own);
    return this.#streams <= wanted;
  }

  #schedule(): void {
    this.#shares = undefined;
    this.#nowMs = this.#clock.monotonicMs();
    this.#cursor = cursorAfter(undefined, this.#clock.wallMs(), 0);
    this.#timer = this.#clock.setTimer(CHECK_MS, () => {
      this.#nowMs = this.#clock.monotonicMs();
      this.#checkFrom(this.#readers.slots(), 0);
    });
  }

  #checkFrom(slots: readonly Slot<LiveReader>[], from: number): void {
    const end = Math.min(slots.length, from + CHECKS_PER_TURN);
    for (const slot of slots.slice(from, end)) {
      if (slot.index >= 0) slot.item.onTime(this.#nowMs);
    }
    if (this.#closed) return;
    if (end < slots.length) return this.#clock.defer(() => this.#checkFrom(slots, end));
    this.#timer = undefined;
    if (this.#readers.size > 0) this.#schedule();
  }
}

interface Shares {
  /** Streams of each sender. */
  readonly counts: Map<Share | undefined, number>;
  /** The sender with the most, and its reads. */
  readonly largest: Share | undefined;
  readonly slots: Slot<LiveReader>[];
}

function sharesOf(all: readonly Slot<LiveReader>[]): Shares {
  const counts = new Map<Share | undefined, number>();
  let largest: Share | undefined, most = 0;
  for (const { item: { usage, streamCount = 1 } } of all) {
    const share = usage?.share;
    if (share === undefined) continue;
    const count = (counts.get(share) ?? 0) + streamCount;
    counts.set(share, count);
    if (count > most) [largest, most] = [share, count];
  }
  return { counts, largest, slots: all.filter(({ item }) => item.usage?.share === largest) };
}
