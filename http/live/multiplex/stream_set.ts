import type { StreamKey } from "../../../stream/mod.ts";
import type { FollowedStream } from "./followed.ts";
import {
  formatMatched,
  formatPlace,
  hashOf,
  knownHashOf,
  longHashOf,
  type Place,
  type Places,
} from "./places.ts";

/** How many streams an `id` contains that were deleted while the client was away. */
const MISSING_MAX = 100;
/** For more streams than this, an `id` has longer hashes. */
const SHORT_MAX = 1_000;

/** The streams of a response, and the `id` with the client's place in each. */
export class StreamSet {
  readonly #named: readonly FollowedStream[];
  /** The named streams by their keys. Only patterns need this, so it is made on first use. */
  #namedByKey: ReadonlyMap<StreamKey, FollowedStream> | undefined;
  /** Those that patterns have found, the oldest first. Undefined without patterns. */
  readonly #matched: Map<StreamKey, FollowedStream> | undefined;
  /** By their hashes: streams that the client knows, and that no pattern has found. */
  readonly #missing: Map<string, Place>;
  readonly #hashOf: (key: StreamKey) => string;
  /** Whether patterns match more streams than these. */
  hasMore: boolean;

  /**
   * @param known streams that the client has found with its patterns; undefined without patterns
   * @param places what it knows of others that they match
   */
  constructor(
    named: readonly FollowedStream[],
    known: readonly FollowedStream[] | undefined,
    places: Places | undefined,
    matchesMax: number,
  ) {
    this.#named = named;
    this.#matched = known && new Map(known.map((stream) => [stream.key, stream]));
    this.#missing = new Map([...places?.matched ?? []].slice(-matchesMax));
    this.#hashOf = matchesMax > SHORT_MAX ? longHashOf : hashOf;
    this.hasMore = places?.hasMore ?? false;
    for (const { key } of known ?? []) this.placeOf(key);
  }

  /** Number of streams. */
  get size(): number {
    return this.#named.length + (this.#matched?.size ?? 0);
  }

  /** Number of those that patterns have found. */
  get matches(): number {
    return this.#matched?.size ?? 0;
  }

  /** The one that patterns found first. */
  get oldestMatch(): FollowedStream | undefined {
    return this.#matched?.values().next().value;
  }

  *[Symbol.iterator](): Generator<FollowedStream, void, void> {
    yield* this.#named;
    if (this.#matched !== undefined) yield* this.#matched.values();
  }

  find(key: StreamKey): FollowedStream | undefined {
    // If a stream is named twice, the first one counts.
    this.#namedByKey ??= new Map(this.#named.toReversed().map((stream) => [stream.key, stream]));
    return this.#matched?.get(key) ?? this.#namedByKey.get(key);
  }

  /** Adds a stream that a pattern has found. */
  add(stream: FollowedStream): void {
    this.#matched?.set(stream.key, stream);
  }

  /** Removes such a stream. */
  remove({ key }: FollowedStream): void {
    this.#matched?.delete(key);
  }

  /** Returns the client's place in a stream that a pattern has just found, if it knows the stream. */
  placeOf(key: StreamKey): Place | undefined {
    const hash = knownHashOf(this.#missing, key);
    if (hash === undefined) return undefined;
    const place = this.#missing.get(hash);
    this.#missing.delete(hash);
    return place;
  }

  /** The `id` for the client's current places. */
  get id(): string {
    const named = this.#named.map(({ place }) => place).join("_");
    if (this.#matched === undefined) return named;
    // If a missing stream is created again, the client is told that it is another one.
    const matched = [...this.#missing].slice(-MISSING_MAX)
      .map(([hash, place]) => [hash, formatPlace(place)] as const);
    for (const stream of this.#matched.values()) {
      // If there are more streams, the `id` decides which ones the next response has.
      if (stream.isNamed && !this.hasMore) continue;
      matched.push([this.#hashOf(stream.key), stream.place]);
    }
    return named + formatMatched(matched, this.hasMore);
  }
}
