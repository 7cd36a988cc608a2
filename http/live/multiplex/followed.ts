import type { SinceTime } from "../../../protocol/mod.ts";
import type { Feed, FeedReader, Seat } from "../../../shard/mod.ts";
import { offsetAt, type ReadFrom, type StreamKey } from "../../../stream/mod.ts";
import { formatPlace, type Place, shortMark } from "./places.ts";

/** A stream in a request. */
export interface NamedStream {
  /** As in the request. */
  readonly name: string;
  readonly key: StreamKey;
  /** An offset, not a position. */
  readonly from: ReadFrom;
  /** A time, instead of an offset. */
  readonly since?: SinceTime | undefined;
  /** The incarnation that the offset belongs to. */
  readonly incarnation: string | undefined;
  /** Whether the client has read a closed stream to its end. */
  readonly isOver?: boolean;
  /** Whether a pattern has found it. */
  readonly isMatch?: boolean;
  /** Whether the client will name this match again, so that an `id` needs no place for it. */
  readonly isNamed?: boolean;
}

/** Receives the events of all followed streams. */
export interface FollowedStreams {
  onStreamTurn(stream: FollowedStream): void;
  onStreamEnd(stream: FollowedStream): void;
}

/** The place in a stream that doesn't exist yet. */
const ABSENT = formatPlace({ offset: 0, mark: undefined, isOver: false });

/** A stream with the position of a reader. */
export class FollowedStream implements FeedReader {
  readonly name: string;
  readonly key: StreamKey;
  /** Where to continue with another feed, as an offset and not a position. */
  from: ReadFrom;
  /** A time that takes the place of `from` until the stream was found. */
  since: SinceTime | undefined;
  /** The incarnation that `from` belongs to, if it is known. */
  incarnation: string | undefined;
  /** The mark of this incarnation, if only the client's `id` tells it. */
  mark: string | undefined;
  /** All data before this position was sent. Only valid with a feed. */
  position = 0;
  feed: Feed | undefined;
  /** The last error that was sent to the reader. */
  problem: string | undefined;
  /** When to look for the stream again, if it wasn't found. */
  retryAtMs = 0;
  /** Whether the stream is closed and was sent completely. */
  isOver = false;
  /** Whether an earlier response has already sent the complete, closed stream. */
  readonly knowsEnd: boolean;
  readonly isMatch: boolean;
  readonly isNamed: boolean;
  /** Whether a pattern has found another stream with this name, which is created after this one. */
  hasNext = false;
  /** Undefined until somebody asks, because most readers need no `id`. */
  #place: string | undefined;
  #seat: Seat<FeedReader> | undefined;
  readonly #streams: FollowedStreams;

  constructor(streams: FollowedStreams, named: NamedStream, place: Place | undefined) {
    this.#streams = streams;
    this.name = named.name;
    this.key = named.key;
    this.isMatch = named.isMatch ?? false;
    this.isNamed = named.isNamed ?? false;
    this.from = place?.offset ?? named.from;
    this.since = place === undefined ? named.since : undefined;
    this.incarnation = place === undefined ? named.incarnation : undefined;
    this.mark = place?.mark;
    this.knowsEnd = place?.isOver ?? named.isOver ?? false;
    if (place !== undefined) this.#place = formatPlace(place);
    else if (!this.isMatch) this.#place = "";
    else if (this.incarnation === undefined) this.#place = ABSENT;
  }

  /** This stream's part of the `id`. */
  get place(): string {
    const { from, incarnation, isOver } = this;
    const offset = typeof from === "number" ? from : 0;
    const mark = incarnation && shortMark(incarnation);
    return this.#place ??= formatPlace({ offset, mark, isOver });
  }

  /** Whether the client knows that the stream exists. */
  get isKnown(): boolean {
    return this.incarnation !== undefined || this.mark !== undefined;
  }

  /** Whether the client has read another stream than this one. */
  isOther(incarnation: string): boolean {
    const { mark } = this;
    if (this.incarnation !== undefined) return this.incarnation !== incarnation;
    return mark !== undefined && mark !== shortMark(incarnation);
  }

  /** Whether the feed has data or an end that wasn't sent yet. */
  get lags(): boolean {
    const { feed } = this;
    return feed !== undefined && !this.isOver && (this.position < feed.position || feed.closed);
  }

  /** Starts waiting for new data. */
  join(feed: Feed): void {
    this.feed = feed;
    this.#seat = feed.add(this);
    this.problem = undefined;
  }

  /** Stops waiting. */
  leave(): void {
    const { feed } = this;
    this.feed = undefined;
    if (this.#seat !== undefined) feed?.remove(this.#seat);
    this.#seat = undefined;
  }

  /** Changes the position after data was sent. */
  moveTo({ facts: { gaps, incarnation } }: Feed, position: number, isOver = false): void {
    this.incarnation = incarnation;
    this.mark = undefined;
    this.position = position;
    this.isOver = isOver;
    this.from = offsetAt(gaps, position);
    this.#place = undefined;
  }

  /** The stream doesn't exist. If it is created later, it is read from the start. */
  reset(): void {
    // The next one is another stream for a client that knows this one.
    this.#place = this.isKnown ? this.place : ABSENT;
    this.from = "start";
  }

  onTurn(): void {
    this.#streams.onStreamTurn(this);
  }

  onEnd(): void {
    // The last turn may have left the feed.
    if (this.feed !== undefined) this.#streams.onStreamEnd(this);
  }
}
