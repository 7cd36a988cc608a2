import { type Clock, pause } from "../../io/mod.ts";
import type { Area } from "../../node/streams/bucket_sizes.ts";
import type { Streams } from "../../node/streams/streams.ts";
import type { StreamKey } from "../../stream/mod.ts";
import { hasPlace } from "../limits/places.ts";
import type { Usage } from "../limits/usage.ts";
import { copyResponse, type Writer } from "./copy.ts";
import { Pace } from "./pace.ts";
import { Place } from "./place.ts";
import { Upstream, type UpstreamResponse, type UpstreamSettings } from "./upstream.ts";
import { ResponseWriter } from "./writer.ts";
import { WriterMonitor } from "./writer_monitor.ts";

/** Connections of a shard that anybody can have, besides a reserve. Each has up to 64 KiB that aren't in a stream yet. */
const CONNECTIONS_MAX = 1_000;
/** How long a node waits for its responses before it stops. */
const END_MS_MAX = 3_000;

/** The proxy of a shard: copies responses into streams, and monitors the writers of other shards. */
export class UpstreamProxy {
  readonly upstream: Upstream;
  readonly #streams: Pick<Streams, "append" | "read">;
  readonly #clock: Clock;
  readonly #ending = new AbortController();
  readonly #monitor: WriterMonitor;
  readonly #pace: Pace;
  /** By stream. */
  readonly #copies = new Map<StreamKey, Promise<void>>();
  readonly #onError: (reason: unknown) => void;
  /** Number of places that are taken, and of those by the name of each sender. */
  #taken = 0;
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

  /** Aborted when the node stops, and takes no more requests. */
  get ending(): AbortSignal {
    return this.#ending.signal;
  }

  /**
   * Takes a place for a request; undefined if there is none for its sender.
   *
   * @param area the stored answers of this sender
   */
  enter(usage: Usage | undefined, area: Area): Place | undefined {
    const name = usage?.sender.name ?? "";
    if (!hasPlace(this.#takenBy.get(name) ?? 0, this.#taken, CONNECTIONS_MAX)) return undefined;
    this.#count(name, 1);
    return new Place(this.#clock, usage, area, () => this.#count(name, -1));
  }

  /** Writes a response into a new stream, in the background. */
  copy(key: StreamKey, incarnation: string, { body, end }: UpstreamResponse, place: Place): void {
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
    place.keep();
    const copied: Promise<void> = copyResponse(body, counted, this.#clock, this.#ending.signal)
      .catch(this.#onError).finally(() => {
        end();
        place.leave();
        if (this.#copies.get(key) === copied) this.#copies.delete(key);
      });
    this.#copies.set(key, copied);
  }

  /** Makes sure that a reader isn't left waiting. @param ms how long it can read */
  monitorWriter(key: StreamKey, incarnation: string, ms: number): void {
    if (!this.#copies.has(key)) this.#monitor.add(key, incarnation, ms);
  }

  /** Ends all, so that readers know at once. Call this while the node can still change streams. */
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
