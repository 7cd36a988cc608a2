import type { LiveEvent } from "../../group/mod.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import { sliceOf, type StreamFacts } from "../../stream/mod.ts";
import { PEER_KINDS, type Peers } from "../rpc/peers.ts";
import { decodeValue, encodeValue } from "../rpc/sent_values.ts";
import { followReply, FOLLOWS, KEEP_ALIVE_MS, type WatchCall, watchReply } from "./watch_codec.ts";

/** After this long without a reply, events may be missing. */
const SILENT_MS_MAX = 1_000;
/**
 * If a check is this late, the thread was suspended, and replies may have arrived in the meantime.
 */
const LATE_MS = 100;

/** Called for the events of one watch. */
export interface Follower {
  onEvent(event: LiveEvent): void;
  /** Events may be missing from now on. */
  onBroken(): void;
}

/** Options of a {@linkcode Channel}. */
export interface ChannelOptions {
  readonly peers: Pick<Peers, "call">;
  /** The node whose replicas are watched. */
  readonly node: number;
  /** Identifies the channel. */
  readonly id: string;
  readonly clock: Clock;
  /** Called when the channel has ended, or has nothing to follow. */
  readonly onEnd: () => void;
  /** The node has sent something that can't be read. */
  readonly onMalformed: (reason: unknown) => void;
}

/** All watches of this thread on the replicas of one node; see `watch_codec.ts`. */
export class Channel {
  readonly node: number;
  readonly #options: ChannelOptions;
  readonly #followers = new Map<number, Follower>();
  /** Ends the wait for a reply to WATCH. */
  readonly #beginning = new Set<(result: undefined) => void>();
  #over: number[] = [];
  #nextWatch = 1;
  #heardMs: number;
  #checkedMs: number;
  #timer: Timer | undefined;
  #ended = false;

  constructor(options: ChannelOptions) {
    this.node = options.node;
    this.#options = options;
    this.#heardMs = this.#checkedMs = options.clock.monotonicMs();
    this.#setTimer();
  }

  /** Whether it can't be used any more. */
  get ended(): boolean {
    return this.#ended;
  }

  /**
   * Begins to watch a stream. Returns the id of the watch; undefined if the node can't tell, or the
   * incarnation doesn't exist. Events can arrive before it returns.
   */
  async watch(
    stream: Omit<WatchCall, "channel" | "watch">,
    follower: Follower,
  ): Promise<{ readonly watch: number; readonly facts: StreamFacts } | undefined> {
    const watch = this.#nextWatch++;
    this.#followers.set(watch, follower);
    const call: WatchCall = { ...stream, channel: this.#options.id, watch };
    const replied = Promise.withResolvers<Uint8Array | undefined>();
    this.#beginning.add(replied.resolve);
    void this.#call(PEER_KINDS.WATCH, call).then(replied.resolve);
    // The node learns of the channel from the first watch.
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
    if (this.#followers.delete(watch)) this.#over.push(watch);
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
    for (const follower of followers) follower.onBroken();
  }

  /** Asks for events again and again. */
  async #follow(): Promise<void> {
    while (!this.#ended) {
      const over = this.#over;
      this.#over = [];
      const reply = await this.#call(PEER_KINDS.FOLLOW, { channel: this.#options.id, over });
      if (this.#ended) return;
      const result = this.#read(followReply, reply);
      if (result?.known !== true) return this.end();
      this.#heardMs = this.#options.clock.monotonicMs();
      for (const { watch, bytes, ...event } of result.events) {
        const follower = this.#followers.get(watch);
        if (event.ended) this.#followers.delete(watch);
        follower?.onEvent({ ...event, slices: bytes && [sliceOf(bytes)] });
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
      this.#options.onMalformed(reason);
    }
  }

  #setTimer(): void {
    this.#timer = this.#options.clock.setTimer(KEEP_ALIVE_MS, () => {
      const nowMs = this.#options.clock.monotonicMs();
      const wasSuspended = nowMs - this.#checkedMs > KEEP_ALIVE_MS + LATE_MS;
      this.#checkedMs = nowMs;
      const isSilent = nowMs - this.#heardMs > SILENT_MS_MAX;
      if ((isSilent && !wasSuspended) || this.#followers.size === 0) this.end();
      else this.#setTimer();
    });
  }
}
