import {
  EVENT_BYTES_MAX,
  type LiveEvent,
  NEW_BYTES_MAX,
  type Watcher,
  watchRequest,
} from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine } from "../../io/mod.ts";
import type { PeerInfo } from "../../peer/mod.ts";
import {
  copySlices,
  type Slice,
  sliceOf,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import type { FanOut } from "../fan_out/fan_out.ts";
import type { GroupAccess } from "../group_access.ts";
import type { Respond } from "../rpc/mailbox.ts";
import { PEER_KINDS } from "../rpc/peers.ts";
import { decodeValue, encodeValue, MalformedCall } from "../rpc/sent_values.ts";
import {
  EVENTS_BYTES_MAX,
  followCall,
  type FollowReply,
  KEEP_ALIVE_MS,
  type WatchCall,
  watchCall,
  WATCHES_MAX,
  type WatchEvent,
  type WatchReply,
} from "./watch_codec.ts";

/**
 * A channel (the watches of one thread of another node) is closed if it hasn't polled for events
 * with a FOLLOW call for this long.
 */
const IDLE_MS_MAX = 5_000;
/** Maximum number of open channels. Each thread of another node needs one. */
const CHANNELS_MAX = 4_096;
/** Maximum number of pending FOLLOW calls per channel. */
const FOLLOWS_MAX = 64;

type OwnReplicas = Pick<GroupAccess, "read" | "unwatch">;

/** Streams of this node's replicas that other nodes watch; see `watch_codec.ts`. */
export class ServedWatches {
  readonly #replicas: OwnReplicas;
  readonly #groupCount: number;
  readonly #clock: Clock;
  readonly #fanOut: FanOut;
  readonly #log: LogLine;
  readonly #channels = new Map<string, ServedChannel>();
  /** Sends keep-alives while there are channels. */
  readonly #task: BackgroundTask;

  constructor(
    replicas: OwnReplicas,
    groupCount: number,
    clock: Clock,
    fanOut: FanOut,
    log: LogLine,
  ) {
    this.#replicas = replicas;
    this.#groupCount = groupCount;
    this.#clock = clock;
    this.#fanOut = fanOut;
    this.#log = log;
    this.#task = new BackgroundTask({
      step: () => this.#keepAlive(),
      onError: logFailure(log, "cannot serve the live readers of other nodes", "error"),
      repeat: { clock, everyMs: KEEP_ALIVE_MS },
    });
  }

  /** Handles a WATCH or FOLLOW call. An empty reply says that it is malformed. */
  handle(kind: number, from: PeerInfo, bytes: Uint8Array, respond: Respond): void {
    const refuse = (reason: unknown) => {
      const detail = (reason as Error).message;
      this.#log(`cannot answer a request of node ${from.nodeId}: ${detail}`, "warn");
      respond(NOTHING);
    };
    try {
      if (kind === PEER_KINDS.FOLLOW) this.#follow(bytes, respond);
      else this.#watch(bytes).then(respond, refuse);
    } catch (reason) {
      refuse(reason);
    }
  }

  /** Ends all watches. */
  close(): void {
    void this.#task.stop();
    for (const channel of this.#channels.values()) channel.end();
    this.#channels.clear();
  }

  async #watch(bytes: Uint8Array): Promise<Uint8Array> {
    const call = decodeValue(watchCall, bytes, "watch");
    if (call.group >= this.#groupCount) throw new MalformedCall("group");
    const channel = this.#channels.get(call.channel) ?? this.#open(call.channel);
    return encodeValue({ facts: await channel?.watch(call) } satisfies WatchReply);
  }

  /** Replies as soon as there are events. */
  #follow(bytes: Uint8Array, respond: Respond): void {
    const { channel, over } = decodeValue(followCall, bytes, "request for events");
    const found = this.#channels.get(channel);
    if (found === undefined) respond(UNKNOWN);
    else found.follow(over, respond);
  }

  #open(id: string): ServedChannel | undefined {
    if (this.#task.signal.aborted || this.#channels.size >= CHANNELS_MAX) return undefined;
    const channel = new ServedChannel(this.#replicas, this.#clock, this.#fanOut);
    this.#channels.set(id, channel);
    this.#task.start();
    return channel;
  }

  /** Sends keep-alive replies, and closes idle channels. */
  #keepAlive(): number {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, channel] of this.#channels) {
      if (channel.tick(nowMs)) continue;
      channel.end();
      this.#channels.delete(id);
    }
    return this.#channels.size > 0 ? KEEP_ALIVE_MS : Infinity;
  }
}

const NOTHING = new Uint8Array(0);
const UNKNOWN = encodeValue({ known: false, events: [] } satisfies FollowReply).slice();

interface ServedWatch {
  readonly group: number;
  readonly key: StreamKey;
  readonly watcher: Watcher;
}

/** The events of a watch since the last reply, merged. */
interface QueuedEvent extends Omit<WatchEvent, "bytes"> {
  /** The events' data; undefined if there is too much. */
  readonly slices: Slice[] | undefined;
  /** Positions at which the reply splits the data, to keep to `EVENT_BYTES_MAX`. */
  readonly cuts: number[];
}

function watchEventsOf({ slices, cuts, ...event }: QueuedEvent): WatchEvent[] {
  if (slices === undefined) return [{ ...event, bytes: undefined }];
  const bytes = copySlices(slices);
  return [event.from, ...cuts].map((from, at) => {
    const to = cuts[at] ?? event.to;
    const part = { ...event, from, to, bytes: bytes.subarray(from - event.from, to - event.from) };
    return at === cuts.length ? part : { ...part, closed: false, ended: false, lost: false };
  });
}

/** The streams that a thread of another node watches here. */
class ServedChannel {
  readonly #replicas: OwnReplicas;
  readonly #clock: Clock;
  readonly #fanOut: FanOut;
  readonly #watches = new Map<number, ServedWatch>();
  /** What the next reply contains, by watch. */
  readonly #queue = new Map<number, QueuedEvent>();
  #queuedBytes = 0;
  #waiting: Respond[] = [];
  #scheduled = false;
  #heardMs: number;
  #repliedMs: number;
  #ended = false;

  constructor(replicas: OwnReplicas, clock: Clock, fanOut: FanOut) {
    this.#replicas = replicas;
    this.#fanOut = fanOut;
    this.#clock = clock;
    this.#heardMs = this.#repliedMs = clock.monotonicMs();
  }

  async watch(
    { watch, group, key, incarnation, touch }: WatchCall,
  ): Promise<StreamFacts | undefined> {
    if (this.#watches.size >= WATCHES_MAX || this.#watches.has(watch)) return undefined;
    const watcher = (event: LiveEvent) => this.#add(watch, event);
    this.#watches.set(watch, { group, key, watcher });
    const request = { ...watchRequest(key, incarnation, touch), isHere: true };
    const result = await this.#replicas.read(group, request, watcher);
    const facts = "plan" in result ? result.plan.facts : undefined;
    if (facts === undefined) this.#watches.delete(watch);
    // The watch may have been stopped while it was starting.
    else if (!this.#watches.has(watch)) this.#replicas.unwatch(group, key, watcher);
    return facts;
  }

  follow(over: readonly number[], respond: Respond): void {
    for (const watch of over) this.#stop(watch);
    this.#heardMs = this.#clock.monotonicMs();
    this.#waiting.push(respond);
    if (this.#waiting.length > FOLLOWS_MAX) this.#reply();
    else if (this.#queue.size > 0) this.#schedule();
  }

  /** Sends a keep-alive if one is due. Returns false once the channel is idle. */
  tick(nowMs: number): boolean {
    if (nowMs - this.#repliedMs >= KEEP_ALIVE_MS / 2) this.#reply();
    return nowMs - this.#heardMs < IDLE_MS_MAX;
  }

  end(): void {
    this.#ended = true;
    for (const watch of [...this.#watches.keys()]) this.#stop(watch);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const respond of waiting) respond(UNKNOWN);
  }

  #stop(watch: number): void {
    const found = this.#watches.get(watch);
    this.#watches.delete(watch);
    this.#queue.delete(watch);
    if (found !== undefined) this.#replicas.unwatch(found.group, found.key, found.watcher);
  }

  #add(watch: number, event: LiveEvent): void {
    if (this.#ended || !this.#watches.has(watch)) return;
    if (event.ended) this.#watches.delete(watch);
    const before = this.#queue.get(watch);
    if (before?.slices !== undefined) this.#queuedBytes -= before.to - before.from;
    const { to, ended, lost = false } = event;
    const from = before?.from ?? event.from;
    const closed = event.closed || before?.closed === true;
    const fits = to - from <= NEW_BYTES_MAX && this.#queuedBytes + to - from <= EVENTS_BYTES_MAX;
    const slices = fits ? this.#merge(before, event) : undefined;
    const cuts = before?.cuts ?? [], partFrom = cuts.at(-1) ?? from;
    const isInner = slices !== undefined && partFrom < event.from && event.from < to;
    if (isInner && to - partFrom > EVENT_BYTES_MAX) cuts.push(event.from);
    this.#queue.set(watch, { watch, from, to, closed, ended, lost, slices, cuts });
    if (slices !== undefined) this.#queuedBytes += to - from;
    this.#schedule();
  }

  /** Adds an event's data to the queued data. Returns undefined if a part is missing. */
  #merge(before: QueuedEvent | undefined, { slices }: LiveEvent): Slice[] | undefined {
    const merged = before === undefined ? [] : before.slices;
    if (merged === undefined || slices === undefined) return undefined;
    // Copy the data if it can't be sent right away. A slice would keep its whole buffer in memory,
    // and a slow node may not ask for events again for seconds.
    if (this.#waiting.length === 0) merged.push(sliceOf(copySlices(slices)));
    else for (const slice of slices) merged.push(slice);
    return merged;
  }

  /**
   * Schedules one reply with the events of all the channel's streams. The shard's `FanOut`
   * decides when it is sent.
   */
  #schedule(): void {
    if (this.#scheduled || this.#waiting.length === 0) return;
    this.#scheduled = true;
    this.#fanOut.deliver(() => {
      this.#scheduled = false;
      if (this.#queue.size > 0) this.#fanOut.guard(() => this.#reply());
      return false;
    });
  }

  /** Replies to the oldest FOLLOW call, if there is one. */
  #reply(): void {
    const respond = this.#waiting.shift();
    if (respond === undefined) return;
    const events = [...this.#queue.values()].flatMap(watchEventsOf);
    this.#fanOut.chargeWrite(this.#queuedBytes);
    this.#queue.clear();
    this.#queuedBytes = 0;
    this.#repliedMs = this.#clock.monotonicMs();
    respond(encodeValue({ known: true, events } satisfies FollowReply));
  }
}
