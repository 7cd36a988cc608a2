import type { Feed, FeedReader, Slot } from "../../shard/mod.ts";
import type { StreamKey } from "../../stream/mod.ts";
import type { Signal } from "./outlet.ts";

/** Signals that a stream accepts from the clients of a shard in a second. */
export const SIGNALS_PER_SECOND = 1_000;
/** Larger signals count as several. */
export const COUNTED_BYTES = 1 << 10;

/** Someone who listens to a channel. */
export interface SignalListener {
  /** Must drop signals that it has no room for. All listeners of a shard get the same object. */
  onSignal(signal: Signal): void;
  /** Called after some signals, so that they can be written together. */
  onBatchEnd?(): void;
  /** Called once, unless it was stopped: the stream has been deleted or has expired, or the node stops. */
  onEnd(reason: "stream_not_found" | "shutting_down"): void;
}

/** A stream to which this shard sends signals, or for which it has listeners. */
export class Room implements FeedReader {
  readonly key: StreamKey;
  readonly incarnation: string;
  /** When it was last used, by the monotonic clock. */
  usedMs: number;
  /** Resolves when the other shards of the node send signals here. */
  announced: Promise<unknown> | undefined;
  readonly #onFeedEnd: (room: Room) => void;
  readonly #channels = new Map<string, Set<SignalListener>>();
  /** Signals that {@linkcode Room.deliver} will pass on. */
  #waiting: Signal[] = [];
  #feed: Feed | undefined;
  #slot: Slot<FeedReader> | undefined;
  #left = SIGNALS_PER_SECOND;
  #countedMs: number;
  #isOver = false;

  /** @param feed tells when the stream ends */
  constructor(key: StreamKey, feed: Feed, nowMs: number, onFeedEnd: (room: Room) => void) {
    this.key = key;
    this.incarnation = feed.facts.incarnation;
    this.usedMs = this.#countedMs = nowMs;
    this.#onFeedEnd = onFeedEnd;
    this.follow(feed);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get hasListeners(): boolean {
    return this.#channels.size > 0;
  }

  /** Whether the feed has ended although the stream may still exist. */
  get isLost(): boolean {
    return this.#feed?.lost === true;
  }

  /** Learns from a feed when the stream ends. */
  follow(feed: Feed): void {
    this.#feed = feed;
    this.#slot = feed.add(this);
  }

  /** Whether the stream accepts another signal now. */
  admits(bytes: number, nowMs: number): boolean {
    const gained = (nowMs - this.#countedMs) * SIGNALS_PER_SECOND / 1_000;
    this.#left = Math.min(SIGNALS_PER_SECOND, this.#left + gained);
    this.usedMs = this.#countedMs = nowMs;
    const count = Math.max(1, bytes / COUNTED_BYTES);
    if (this.#left < count) return false;
    this.#left -= count;
    return true;
  }

  add(channel: string, listener: SignalListener): void {
    const listeners = this.#channels.get(channel);
    if (listeners === undefined) this.#channels.set(channel, new Set([listener]));
    else listeners.add(listener);
  }

  remove(channel: string, listener: SignalListener): void {
    const listeners = this.#channels.get(channel);
    listeners?.delete(listener);
    if (listeners?.size === 0) this.#channels.delete(channel);
  }

  /** Keeps a signal for {@linkcode Room.deliver}. Returns false if nobody wants it. */
  enqueue(signal: Signal): boolean {
    const isWanted = signal.incarnation === this.incarnation && this.#channels.has(signal.channel);
    if (isWanted) this.#waiting.push(signal);
    return isWanted;
  }

  /** Passes all signals on. Returns how many listeners have got some. */
  deliver(): number {
    const waiting = this.#waiting;
    this.#waiting = [];
    const reached = new Set<SignalListener>();
    for (const signal of waiting) {
      for (const listener of this.#channels.get(signal.channel) ?? []) {
        reached.add(listener);
        listener.onSignal(signal);
      }
    }
    for (const listener of reached) listener.onBatchEnd?.();
    return reached.size;
  }

  /** Ends the room and everybody in it. */
  end(reason: Parameters<SignalListener["onEnd"]>[0]): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.deliver();
    if (this.#slot !== undefined) this.#feed?.remove(this.#slot);
    const channels = [...this.#channels.values()];
    this.#channels.clear();
    for (const listeners of channels) for (const listener of listeners) listener.onEnd(reason);
  }

  /** Messages of the stream are no signals. */
  onBatch(): void {}

  onEnd(): void {
    if (!this.#isOver) this.#onFeedEnd(this);
  }
}
