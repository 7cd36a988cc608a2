import { isDraft } from "../copies/drafts.ts";
import { type Stream, updateSize } from "../stream.ts";
import type { DueMessage, MessageId } from "./commands.ts";
import { compareIds, type WaitingMessage, weighMessage } from "./message.ts";
import { type IsBefore, SortedList } from "./sorted_list.ts";

/**
 * When at least this fraction of all messages is removed, one pass over all of them is faster than
 * deleting them one by one.
 */
const BULK_PART = 1 / 32;

/**
 * The scheduled messages of a group. All streams share the lists, because many streams have only
 * one message, and a table per stream would take more memory than the message.
 */
export class WaitingTable {
  /** Messages that aren't held, in delivery order. */
  readonly scheduled: SortedList<WaitingMessage> = new SortedList<WaitingMessage>(compareAll);
  /** Messages that are held until an operator releases them, in delivery order. */
  readonly held: SortedList<WaitingMessage> = new SortedList<WaitingMessage>(compareAll);
  /** The `scheduled` messages, sorted by stream key, so that a folder's messages are adjacent. */
  readonly byPath: SortedList<WaitingMessage> = new SortedList(comparePaths, ({ atMs }) => atMs);
  /** All messages, sorted by stream and then in delivery order. */
  readonly byStream: SortedList<WaitingMessage> = new SortedList(
    (one, other) => one.stream.index - other.stream.index || compareIds(one, other),
  );
  /** Messages that have a key, sorted by stream and key. */
  readonly byKey: SortedList<WaitingMessage> = new SortedList(
    (one, other) => one.stream.index - other.stream.index || compareKeys(one.key, other.key),
  );
  /** Total memory of all messages, in bytes. */
  bytes = 0;
  /** Number of messages that were delivered since the table was loaded. Not replicated. */
  delivered = 0;

  /** Adds a message. No other message of its stream may have the same key. */
  add(message: WaitingMessage, isHeld: boolean): void {
    (isHeld ? this.held : this.scheduled).add(message);
    if (!isHeld) this.byPath.add(message);
    this.byStream.add(message);
    if (message.key !== undefined) this.byKey.add(message);
    this.#count(message.stream, weighMessage(message));
  }

  remove(message: WaitingMessage): void {
    if (this.scheduled.delete(message)) this.byPath.delete(message);
    else this.held.delete(message);
    this.byStream.delete(message);
    if (message.key !== undefined) this.byKey.delete(message);
    this.#count(message.stream, -weighMessage(message));
  }

  /** Removes all messages of a stream. */
  removeAll(stream: Stream): void {
    if (stream.waitingBytes === 0) return;
    if (this.countOf(stream) < this.byStream.size * BULK_PART) {
      for (const message of [...this.of(stream)]) this.remove(message);
      return;
    }
    for (const list of [this.scheduled, this.held, this.byPath, this.byStream, this.byKey]) {
      list.reset(list.all().filter((message) => message.stream !== stream));
    }
    this.#count(stream, -stream.waitingBytes);
  }

  /**
   * Releases the held messages of the streams that `isWanted` accepts. Messages of drafts
   * (unfinished copies) stay held.
   */
  release(isWanted: (stream: Stream) => boolean = () => true): void {
    const { released = [], held = [] } = Object.groupBy(
      this.held.all(),
      ({ stream }) => isWanted(stream) && !isDraft(stream.key) ? "released" : "held",
    );
    if (released.length === 0) return;
    this.scheduled.reset(this.scheduled.all().concat(released).sort(compareAll));
    this.held.reset(held);
    this.byPath.reset(this.scheduled.all().sort(comparePaths));
  }

  /**
   * Returns the first due message of the first stream that has one, in a range of stream keys.
   *
   * @param to the first key after the range; undefined if it has no end
   */
  firstDue(from: string, to: string | undefined, dateMs: number): WaitingMessage | undefined {
    return this.byPath.findRanked(
      ({ stream }) => stream.key < from,
      ({ stream }) => to === undefined || stream.key < to,
      dateMs,
    );
  }

  /** Yields `first`, and then the later messages of its stream that are due by `dateMs`. */
  *dueFrom(first: WaitingMessage, dateMs: number): Generator<WaitingMessage, void, void> {
    yield first;
    for (const message of this.byPath.from((one) => comparePaths(one, first) <= 0)) {
      if (message.stream !== first.stream || message.atMs > dateMs) return;
      yield message;
    }
  }

  /** Yields a stream's messages that aren't held, in delivery order, up to the time `toMs`. */
  *scheduledOf(stream: Stream, toMs: number): Generator<WaitingMessage, void, void> {
    if (stream.waitingBytes === 0) return;
    const first = this.firstDue(stream.key, `${stream.key}\0`, toMs);
    if (first !== undefined) yield* this.dueFrom(first, toMs);
  }

  /** Returns a message, unless it is held. */
  get(due: DueMessage): WaitingMessage | undefined {
    const compare = (one: WaitingMessage): number =>
      compareIds(one, due) || one.stream.index - (due.stream ?? one.stream.index);
    const found = this.scheduled.find((one) => compare(one) < 0);
    return found !== undefined && compare(found) === 0 ? found : undefined;
  }

  withId(stream: Stream, id: MessageId): WaitingMessage | undefined {
    const found = this.byStream.find(
      withinStream(stream, (message) => compareIds(message, id) < 0),
    );
    return found?.stream === stream && compareIds(found, id) === 0 ? found : undefined;
  }

  /**
   * Returns an index, at least `index`, with which a new message sorts after all of the stream's
   * messages that have the same delivery time `atMs`.
   */
  nextIndex(stream: Stream, atMs: number, index: number): number {
    for (const message of this.of(stream, { atMs, index: index - 1 })) {
      if (message.atMs > atMs) break;
      index = message.index + 1;
    }
    return index;
  }

  withKey(stream: Stream, key: string): WaitingMessage | undefined {
    const found = this.byKey.find(
      withinStream(stream, (message) => compareKeys(message.key, key) < 0),
    );
    return found?.stream === stream && found.key === key ? found : undefined;
  }

  /** Yields a stream's messages in delivery order, starting after the id `after` if it is given. */
  *of(stream: Stream, after?: MessageId): Generator<WaitingMessage, void, void> {
    const start = withinStream(stream, (one) => after !== undefined && compareIds(one, after) <= 0);
    for (const message of this.byStream.from(start)) {
      if (message.stream !== stream) return;
      yield message;
    }
  }

  countOf(stream: Stream): number {
    if (stream.waitingBytes === 0) return 0;
    return this.byStream.count(withinStream(stream, () => false), withinStream(stream, () => true));
  }

  #count(stream: Stream, bytes: number): void {
    this.bytes += bytes;
    stream.waitingBytes += bytes;
    updateSize(stream);
  }
}

/**
 * Turns `isBefore`, which marks a point among one stream's messages, into a function that marks the
 * same point in a list of all messages that is sorted by stream.
 */
function withinStream(
  stream: Stream,
  isBefore: IsBefore<WaitingMessage>,
): IsBefore<WaitingMessage> {
  return (message) =>
    message.stream === stream ? isBefore(message) : message.stream.index < stream.index;
}

/**
 * Compares by message id, then by stream. Ids alone aren't unique, because a copy of a stream keeps
 * the ids of the original's messages.
 */
function compareAll(one: WaitingMessage, other: WaitingMessage): number {
  return compareIds(one, other) || one.stream.index - other.stream.index;
}

function comparePaths(one: WaitingMessage, other: WaitingMessage): number {
  if (one.stream === other.stream) return compareIds(one, other);
  return compareKeys(one.stream.key, other.stream.key) || one.stream.index - other.stream.index;
}

function compareKeys(one = "", other = ""): number {
  return one < other ? -1 : Number(one > other);
}
