/**
 * A client with its own streams. It does everything that is possible with a stream, one operation
 * after another, and compares every response with its models.
 *
 * @module
 */

import { pause } from "../http/expect.ts";
import { mixedContent } from "../writers/content.ts";
import {
  append,
  bootstrap,
  create,
  fork,
  head,
  publish,
  read,
  readSnapshot,
} from "../writers/operations.ts";
import { remove, stale } from "../writers/operations.ts";
import type { Requests } from "../writers/requests.ts";
import { StreamModel } from "../writers/stream_model.ts";

/** The bucket of all streams. */
export const BUCKET = "/soak";
/** Maximum number of streams of a client, including forks. */
const STREAMS_MAX = 6;
/** Above this size, a stream gets a snapshot that replaces most of it. */
const BYTES_MAX = 256 << 10;
/** Maximum number of forks in a chain, because their data only ends with the last one. */
const DEPTH_MAX = 3;
/** Maximum number of messages per incarnation. */
const MESSAGES_MAX = 400;
/** The operations with their probabilities in percent. */
const SHARES: readonly { readonly what: string; readonly share: number }[] = [
  { what: "append", share: 60 },
  { what: "read", share: 12 },
  { what: "head", share: 6 },
  { what: "publish", share: 3 },
  { what: "snapshot", share: 6 },
  { what: "bootstrap", share: 5 },
  { what: "stale", share: 3 },
  { what: "fork", share: 3 },
  { what: "delete", share: 2 },
];

export class Owner {
  /** The existing streams. */
  readonly streams: StreamModel[] = [];
  /** Number of operations by type. */
  readonly counts = new Map<string, number>();
  /** Maximum duration of each type in ms. */
  readonly slowestMs = new Map<string, number>();
  /** Total size of acknowledged messages. */
  bytes = 0;
  readonly #name: string;
  readonly #requests: Requests;
  readonly #next: () => number;
  readonly #paceMs: number;
  /** Paths that can be used again. */
  readonly #free: string[] = [];
  #lives = 0;

  /**
   * @param next random numbers from 0 to 1 for all decisions
   * @param paceMs time between the starts of two operations
   */
  constructor(name: string, requests: Requests, next: () => number, paceMs: number) {
    this.#name = name;
    this.#requests = requests;
    this.#next = next;
    this.#paceMs = paceMs;
  }

  /** Runs operations until `stop` is aborted. Always finishes the current one. */
  async run(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      const began = performance.now();
      const what = await this.#act();
      const tookMs = performance.now() - began;
      this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
      this.slowestMs.set(what, Math.max(tookMs, this.slowestMs.get(what) ?? 0));
      await pause(Math.max(1, this.#paceMs - tookMs));
    }
  }

  async #act(): Promise<string> {
    const requests = this.#requests;
    const stream = this.streams[Math.floor(this.#next() * this.streams.length)];
    if (stream === undefined || this.streams.length < STREAMS_MAX / 2) return await this.#create();
    if (stream.messages.length > MESSAGES_MAX) return await this.#remove(stream);
    if (stream.tail - stream.earliest > BYTES_MAX) return await this.#publish(stream);
    let chance = this.#next() * 100;
    const chosen = SHARES.find(({ share }) => (chance -= share) < 0);
    switch (chosen?.what) {
      case "read":
        await read(requests, stream, this.#one(stream.boundaries), this.#next);
        return "read";
      case "head":
        await head(requests, stream);
        return "head";
      case "publish":
        return await this.#publish(stream);
      case "snapshot":
        await readSnapshot(requests, stream);
        return "snapshot read";
      case "bootstrap":
        await bootstrap(requests, stream);
        return "bootstrap";
      case "stale":
        await stale(requests, stream);
        return "stale read";
      case "fork":
        return await this.#fork(stream);
      case "delete":
        return await this.#remove(stream);
      default:
        this.bytes += await append(requests, stream);
        return "append";
    }
  }

  async #create(): Promise<string> {
    const [path, life] = this.#newLife();
    const model = new StreamModel(path, life, mixedContent(this.#next() < 0.4));
    this.streams.push(await create(this.#requests, model));
    return "create";
  }

  async #fork(source: StreamModel): Promise<string> {
    if (this.streams.length >= STREAMS_MAX) return await this.#remove(this.streams[0] ?? source);
    if (source.depth === DEPTH_MAX) return await this.#create();
    const [path, life] = this.#newLife();
    this.streams.push(
      await fork(this.#requests, source, path, life, this.#one(source.boundaries)),
    );
    return "fork";
  }

  async #publish(stream: StreamModel): Promise<string> {
    // Uses the newer half, so that there are still messages to read.
    const ends = stream.readable.map(({ to }) => to);
    if (ends.length === 0) return "nothing";
    await publish(this.#requests, stream, this.#one(ends.slice(Math.floor(ends.length / 2))));
    return "publish";
  }

  async #remove(stream: StreamModel): Promise<string> {
    await remove(this.#requests, stream);
    this.streams.splice(this.streams.indexOf(stream), 1);
    // The path of a stream with forks can't be used until they have ended.
    if (!stream.isForked) this.#free.push(stream.path);
    return "delete";
  }

  #newLife(): [path: string, life: string] {
    const life = `${this.#name}-${this.#lives++}`;
    return [this.#free.pop() ?? `/soak/${life}`, life];
  }

  #one<T>(among: readonly T[]): T {
    return among[Math.floor(this.#next() * among.length)] as T; // nobody asks for one of none
  }
}
