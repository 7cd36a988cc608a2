import type { SinceTime } from "../../../protocol/mod.ts";
import type { Feed, FeedReader, Seat } from "../../../shard/mod.ts";
import { offsetAt, type ReadFrom, type StreamKey } from "../../../stream/mod.ts";
import { formatResumePoint, type ResumePoint, shortMark } from "./resume_points.ts";

/** A stream in a request. */
export interface NamedStream {
  /** The stream's name as given in the request. */
  readonly name: string;
  readonly key: StreamKey;
  /** Where to start reading. A number here is a client's offset, not a byte position. */
  readonly from: ReadFrom;
  /** A start time, which is used instead of `from`. */
  readonly since?: SinceTime | undefined;
  /** The incarnation that the offset belongs to. */
  readonly incarnation: string | undefined;
  /** Whether the client has read a closed stream to its end. */
  readonly isOver?: boolean;
  /** Whether the stream was matched by a pattern. */
  readonly isMatch?: boolean;
  /**
   * Whether the client itself lists this pattern-matched stream when it reconnects, so that the
   * event `id` can omit it.
   */
  readonly isNamed?: boolean;
}

/** Receives the events of all followed streams. */
export interface FollowedStreams {
  onStreamTurn(stream: FollowedStream): void;
  onStreamEnd(stream: FollowedStream): void;
}

/** The text that stands in the event `id` for a stream that doesn't exist yet. */
const ABSENT = formatResumePoint({ offset: 0, mark: undefined, isOver: false });

/** One stream of a multiplexed response, with the reader's position in it. */
export class FollowedStream implements FeedReader {
  readonly name: string;
  readonly key: StreamKey;
  /** Where to resume if the stream is reopened. A number is an offset, not a byte position. */
  from: ReadFrom;
  /** The start time, which is used instead of `from` until the first lookup of the stream. */
  since: SinceTime | undefined;
  /** The incarnation that `from` belongs to, if it is known. */
  incarnation: string | undefined;
  /** The incarnation's short hash, if the incarnation is only known from the client's `id`. */
  mark: string | undefined;
  /** All data before this position was sent. Only valid while `feed` is set. */
  position = 0;
  /** How far the client has read an earlier stream with this name, if that is known. */
  earlierPosition = Infinity;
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
  /** Whether a pattern has reported that a newer stream was created under this name. */
  hasNext = false;
  /** The cached value of `place`. It is computed lazily, as most readers need no event `id`. */
  #place: string | undefined;
  #seat: Seat<FeedReader> | undefined;
  readonly #streams: FollowedStreams;

  constructor(streams: FollowedStreams, named: NamedStream, place: ResumePoint | undefined) {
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
    if (place !== undefined) this.#place = formatResumePoint(place);
    else if (!this.isMatch) this.#place = "";
    else if (this.incarnation === undefined) this.#place = ABSENT;
  }

  /** This stream's part of the event `id`: where the client resumes after a reconnect. */
  get place(): string {
    const { from, incarnation, isOver } = this;
    const offset = typeof from === "number" ? from : 0;
    const mark = incarnation && shortMark(incarnation);
    return this.#place ??= formatResumePoint({ offset, mark, isOver });
  }

  /** Whether the client knows that the stream exists. */
  get isKnown(): boolean {
    return this.incarnation !== undefined || this.mark !== undefined;
  }

  /** Whether the client's position is from an incarnation other than the given one. */
  isOther(incarnation: string): boolean {
    const { mark } = this;
    if (this.incarnation !== undefined) return this.incarnation !== incarnation;
    return mark !== undefined && mark !== shortMark(incarnation);
  }

  /** Whether the client has yet to be sent some data, or the news that the stream is closed. */
  get lags(): boolean {
    const { feed } = this;
    return feed !== undefined && !this.isOver && (this.position < feed.position || feed.closed);
  }

  /** Subscribes to the feed that delivers the stream's new data. */
  join(feed: Feed): void {
    this.feed = feed;
    this.#seat = feed.add(this);
    this.problem = undefined;
  }

  /** Unsubscribes from the feed. */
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

  /** Marks the stream as missing. If it is created later, it is read from the start. */
  reset(): void {
    // Keep the old incarnation in the `id`, so that a new stream is reported as recreated.
    this.#place = this.isKnown ? this.place : ABSENT;
    this.from = "start";
  }

  onTurn(): void {
    this.#streams.onStreamTurn(this);
  }

  onEnd(): void {
    // Do nothing if this reader has already unsubscribed. That can happen during the last
    // `onTurn()` call, which comes right before this one.
    if (this.feed !== undefined) this.#streams.onStreamEnd(this);
  }
}
