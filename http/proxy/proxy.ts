import { type Clock, pause } from "../../io/mod.ts";
import type { Streams } from "../../node/streams/streams.ts";
import type { StreamKey } from "../../stream/mod.ts";
import type { HttpSettings } from "../settings.ts";
import { copyResponse } from "./copy.ts";
import { Upstream, type UpstreamResponse } from "./upstream.ts";
import { ResponseWriter } from "./writer.ts";
import { WriterMonitor } from "./writer_monitor.ts";

/** Maximum number of connections of a shard. Each has up to 64 KiB that aren't in a stream yet. */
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
  /** By stream. */
  readonly #copies = new Map<StreamKey, Promise<void>>();
  readonly #onError: (reason: unknown) => void;
  /** Number of requests that have no response yet. */
  asking = 0;

  constructor(
    settings: Pick<HttpSettings, "webhooks">,
    streams: Pick<Streams, "append" | "read">,
    clock: Clock,
    onError: (reason: unknown) => void,
  ) {
    this.#onError = onError;
    this.upstream = new Upstream(settings, clock);
    this.#streams = streams;
    this.#clock = clock;
    this.#monitor = new WriterMonitor(streams, clock, this.#ending.signal, onError);
  }

  /** Whether there can't be another one. */
  get isFull(): boolean {
    return this.#copies.size + this.asking >= CONNECTIONS_MAX || this.#ending.signal.aborted;
  }

  /** Writes a response into a new stream, in the background. */
  copy(key: StreamKey, incarnation: string, { body, end }: UpstreamResponse): void {
    const writer = new ResponseWriter(this.#streams, this.#clock, key, incarnation);
    const copied = copyResponse(body, writer, this.#clock, this.#ending.signal)
      .catch(this.#onError).finally(() => {
        end();
        this.#copies.delete(key);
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
}
