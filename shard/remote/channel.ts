import type { LiveEvent, Watcher } from "../../group/mod.ts";
import type { Clock, LogLine, Timer } from "../../io/mod.ts";
import { sliceOf, type StreamFacts } from "../../stream/mod.ts";
import { PEER_KINDS, type Peers } from "../rpc/peers.ts";
import { decodeValue, encodeValue } from "../rpc/sent_values.ts";
import { followReply, FOLLOWS, KEEP_ALIVE_MS, type WatchCall, watchReply } from "./watch_codec.ts";

/** The channel ends after this long without a reply, because events may be missing. */
const SILENT_MS_MAX = 1_000;
/**
 * If a check is this late, the thread was suspended, and replies may have arrived in the meantime.
 */
const LATE_MS = 100;

/** Tells a watcher that later events may be missing. */
export const LOST: LiveEvent = {
  from: 0,
  to: 0,
  slices: [],
  closed: false,
  ended: true,
  lost: true,
};

/** Options of a {@linkcode Channel}. */
export interface ChannelOptions {
  readonly peers: Pick<Peers, "call">;
  /** The node whose replicas are watched. */
  readonly node: number;
  /** Identifies the channel. */
  readonly id: string;
  readonly clock: Clock;
  /** Called when the channel ends, because it has failed or has no watches left. */
  readonly onEnd: () => void;
  readonly log: LogLine;
}

/** All watches of this thread on the replicas of one node; see `watch_codec.ts`. */
export class Channel {
  readonly #options: ChannelOptions;
  readonly #followers = new Map<number, Watcher>();
  /** Resolvers of pending WATCH calls, so that `end()` can cancel them. */
  readonly #beginning = new Set<(result: undefined) => void>();
  #stoppedWatchIds: number[] = [];
  #nextWatch = 1;
  #heardMs: number;
  #checkedMs: number;
  #timer: Timer | undefined;
  #ended = false;

  constructor(options: ChannelOptions) {
    this.#options = options;
    this.#heardMs = this.#checkedMs = options.clock.monotonicMs();
    this.#setTimer();
  }

  /**
   * Starts to watch a stream, and returns the watch id. Returns undefined if the node can't serve
   * the watch, or the incarnation doesn't exist. Events can arrive before this returns.
   */
  async watch(
    stream: Omit<WatchCall, "channel" | "watch">,
    follower: Watcher,
  ): Promise<{ readonly watch: number; readonly facts: StreamFacts } | undefined> {
    const watch = this.#nextWatch++;
    this.#followers.set(watch, follower);
    const call: WatchCall = { ...stream, channel: this.#options.id, watch };
    const replied = Promise.withResolvers<Uint8Array | undefined>();
    this.#beginning.add(replied.resolve);
    void this.#call(PEER_KINDS.WATCH, call).then(replied.resolve);
    // The other node learns of the channel from its first watch, so only start polling for events
    // now.
    if (watch === 1) { for (let i = 0; i < FOLLOWS; i++) void this.#follow(); }
    const result = this.#read(watchReply, await replied.promise);
    this.#beginning.delete(replied.resolve);
    if (result === undefined) this.end();
    const facts = this.#ended ? undefined : result?.facts;
    if (facts !== undefined) return { watch, facts };
    this.#followers.delete(watch);
  }

  /** Stops a watch. */
  unwatch(watch: number): void {
    if (this.#followers.delete(watch)) this.#stoppedWatchIds.push(watch);
  }

  /** Ends all watches. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#timer?.cancel();
    const followers = [...this.#followers.values()];
    this.#followers.clear();
    this.#options.onEnd();
    for (const giveUp of this.#beginning) giveUp(undefined);
    for (const follower of followers) follower(LOST);
  }

  /** Long-polls for events until the channel ends. */
  async #follow(): Promise<void> {
    while (!this.#ended) {
      const over = this.#stoppedWatchIds;
      this.#stoppedWatchIds = [];
      const reply = await this.#call(PEER_KINDS.FOLLOW, { channel: this.#options.id, over });
      if (this.#ended) return;
      const result = this.#read(followReply, reply);
      if (result?.known !== true) return this.end();
      this.#heardMs = this.#options.clock.monotonicMs();
      for (const { watch, bytes, ...event } of result.events) {
        const follower = this.#followers.get(watch);
        if (event.ended) this.#followers.delete(watch);
        follower?.({ ...event, slices: bytes && [sliceOf(bytes)] });
      }
    }
  }

  async #call(kind: number, value: unknown): Promise<Uint8Array | undefined> {
    const { peers, node } = this.#options;
    const reply = await peers.call(node, kind, [encodeValue(value)]);
    return reply instanceof Uint8Array ? reply : undefined;
  }

  #read<T>(field: Parameters<typeof decodeValue<T>>[0], reply: Uint8Array | undefined) {
    if (reply === undefined) return undefined;
    try {
      return decodeValue(field, reply, "answer");
    } catch (reason) {
      const { log, node } = this.#options;
      log(`cannot read the response of node ${node}: ${(reason as Error).message}`, "warn");
    }
  }

  #setTimer(): void {
    this.#timer = this.#options.clock.setTimer(KEEP_ALIVE_MS, () => {
      const nowMs = this.#options.clock.monotonicMs();
      const wasSuspended = nowMs - this.#checkedMs > KEEP_ALIVE_MS + LATE_MS;
      this.#checkedMs = nowMs;
      const isSilent = nowMs - this.#heardMs > SILENT_MS_MAX;
      // Until the other node hears that a watch has stopped, it extends the stream's TTL.
      const isIdle = this.#followers.size === 0 && this.#stoppedWatchIds.length === 0;
      if ((isSilent && !wasSuspended) || isIdle) this.end();
      else this.#setTimer();
    });
  }
}
