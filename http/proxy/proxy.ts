import { type Clock, pause } from "../../io/mod.ts";
import type { Area } from "../../node/streams/bucket_sizes.ts";
import type { Streams } from "../../node/streams/streams.ts";
import type { StreamKey } from "../../stream/mod.ts";
import { hasFairSlot } from "../limits/slots.ts";
import type { Usage } from "../limits/usage.ts";
import { copyResponse, type Writer } from "./copy.ts";
import { Pace } from "./pace.ts";
import { ConnectionSlot } from "./connection_slot.ts";
import { Upstream, type UpstreamResponse, type UpstreamSettings } from "./upstream.ts";
import { ResponseWriter } from "./writer.ts";
import { WriterMonitor } from "./writer_monitor.ts";

/**
 * Maximum upstream connections per shard. Beyond it, a reserve remains for callers that have few
 * connections. Each connection buffers up to 64 KiB.
 */
const CONNECTIONS_MAX = 1_000;
/** How long shutdown waits for the responses in flight to be closed. */
const END_MS_MAX = 3_000;

/**
 * A shard's proxy. It copies upstream responses into streams, and detects when another shard that
 * was copying a response has failed.
 */
export class UpstreamProxy {
  readonly upstream: Upstream;
  readonly #streams: Pick<Streams, "append" | "read">;
  readonly #clock: Clock;
  readonly #ending = new AbortController();
  readonly #monitor: WriterMonitor;
  readonly #pace: Pace;
  /** The responses that are being copied into streams, by stream key. */
  readonly #copies = new Map<StreamKey, Promise<void>>();
  readonly #onError: (reason: unknown) => void;
  /** The number of upstream connection slots in use, by all callers together. */
  #taken = 0;
  /** The number of slots that each caller uses, by the caller's name. */
  readonly #takenBy = new Map<string, number>();

  constructor(
    settings: UpstreamSettings,
    streams: Pick<Streams, "append" | "read">,
    clock: Clock,
    onError: (reason: unknown) => void,
  ) {
    this.#onError = onError;
    this.upstream = new Upstream(settings, clock);
    this.#streams = streams;
    this.#clock = clock;
    this.#pace = new Pace(clock);
    this.#monitor = new WriterMonitor(streams, clock, this.#ending.signal, onError);
  }

  /** Aborted at shutdown, after which the proxy accepts no more requests. */
  get ending(): AbortSignal {
    return this.#ending.signal;
  }

  /**
   * Acquires a connection slot. Returns undefined if none is available to this caller.
   *
   * @param area the key prefix of the caller's stored answers
   */
  acquireSlot(usage: Usage | undefined, area: Area): ConnectionSlot | undefined {
    const name = usage?.caller.name ?? "";
    if (!hasFairSlot(this.#takenBy.get(name) ?? 0, this.#taken, CONNECTIONS_MAX)) return undefined;
    this.#count(name, 1);
    return new ConnectionSlot(this.#clock, usage, area, () => this.#count(name, -1));
  }

  /** Writes a response into a new stream, in the background. */
  copy(
    key: StreamKey,
    incarnation: string,
    { body, end }: UpstreamResponse,
    place: ConnectionSlot,
  ): void {
    const writer = new ResponseWriter(this.#streams, this.#clock, key, incarnation);
    const counted: Writer = {
      close: (mark) => writer.close(mark),
      round: () => this.#pace.round(writer),
      async write(bytes) {
        if (bytes === undefined) return await writer.write();
        const [next, hasRoom] = await place.count(bytes.length, () => writer.write(bytes));
        return next === "go on" && !hasRoom ? "full" : next;
      },
    };
    place.retain();
    const copied: Promise<void> = copyResponse(body, counted, this.#clock, this.#ending.signal)
      .catch(this.#onError).finally(() => {
        end();
        place.release();
        if (this.#copies.get(key) === copied) this.#copies.delete(key);
      });
    this.#copies.set(key, copied);
  }

  /**
   * Monitors the shard that writes this stored response for `ms` milliseconds, so that readers
   * don't wait forever if that shard has failed.
   */
  monitorWriter(key: StreamKey, incarnation: string, ms: number): void {
    if (!this.#copies.has(key)) this.#monitor.add(key, incarnation, ms);
  }

  /**
   * Closes all unfinished responses as interrupted, so that their readers find out. Call it
   * while the node can still write.
   */
  async end(): Promise<void> {
    this.#ending.abort();
    if (this.#copies.size === 0) return;
    const isOver = new AbortController();
    const late = pause(this.#clock, END_MS_MAX, isOver.signal);
    await Promise.race([Promise.all(this.#copies.values()), late]);
    isOver.abort();
  }

  #count(name: string, change: number): void {
    this.#taken += change;
    const own = (this.#takenBy.get(name) ?? 0) + change;
    if (own === 0) this.#takenBy.delete(name);
    else this.#takenBy.set(name, own);
  }
}
