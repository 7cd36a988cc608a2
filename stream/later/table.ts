import { isDraft } from "../copies/drafts.ts";
import { type Stream, updateSize } from "../stream.ts";
import type { DueMessage, MessageId } from "./commands.ts";
import { compareIds, type WaitingMessage, weighMessage } from "./message.ts";
import { type IsBefore, SortedList } from "./sorted_list.ts";

/** With this part of all messages, one pass over the lists is faster than a search for each. */
const BULK_PART = 1 / 32;

/**
 * The messages of a group that wait for their time. The lists are those of the whole group, because
 * many streams have one message, and tables of their own would take more memory than that.
 */
export class WaitingTable {
  /** Those that only wait for their time, in the order of delivery. */
  readonly scheduled: SortedList<WaitingMessage> = new SortedList<WaitingMessage>(compareAll);
  /** The others, which also wait for an operator. */
  readonly held: SortedList<WaitingMessage> = new SortedList<WaitingMessage>(compareAll);
  /** The scheduled ones by the key of their stream, so that those of a folder are together. */
  readonly byPath: SortedList<WaitingMessage> = new SortedList(comparePaths, ({ atMs }) => atMs);
  /** All, by stream and then in the order of delivery. */
  readonly byStream: SortedList<WaitingMessage> = new SortedList(
    (one, other) => one.stream.index - other.stream.index || compareIds(one, other),
  );
  /** Those with a key, by stream and key. */
  readonly byKey: SortedList<WaitingMessage> = new SortedList(
    (one, other) => one.stream.index - other.stream.index || compareKeys(one.key, other.key),
  );
  /** Memory for all of them. */
  bytes = 0;

  /** Adds a message whose key is free. */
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

  /** From now on, the held messages of these streams only wait for their time. */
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

  /** Yields a due message, and then the due ones after it in its stream. */
  *dueFrom(first: WaitingMessage, dateMs: number): Generator<WaitingMessage, void, void> {
    yield first;
    for (const message of this.byPath.from((one) => comparePaths(one, first) <= 0)) {
      if (message.stream !== first.stream || message.atMs > dateMs) return;
      yield message;
    }
  }

  /** Returns a message, unless it is held. */
  get(due: DueMessage): WaitingMessage | undefined {
    const compare = (one: WaitingMessage): number =>
      compareIds(one, due) || one.stream.index - (due.stream ?? one.stream.index);
    const found = this.scheduled.find((one) => compare(one) < 0);
    return found !== undefined && compare(found) === 0 ? found : undefined;
  }

  withId(stream: Stream, id: MessageId): WaitingMessage | undefined {
    const found = this.byStream.find(placeIn(stream, (message) => compareIds(message, id) < 0));
    return found?.stream === stream && compareIds(found, id) === 0 ? found : undefined;
  }

  /** Returns the first index from `index` on that is after all of a stream's messages for a time. */
  nextIndex(stream: Stream, atMs: number, index: number): number {
    for (const message of this.of(stream, { atMs, index: index - 1 })) {
      if (message.atMs > atMs) break;
      index = message.index + 1;
    }
    return index;
  }

  withKey(stream: Stream, key: string): WaitingMessage | undefined {
    const found = this.byKey.find(placeIn(stream, (message) => compareKeys(message.key, key) < 0));
    return found?.stream === stream && found.key === key ? found : undefined;
  }

  /** Yields the messages of a stream in the order of delivery, all or those after one. */
  *of(stream: Stream, after?: MessageId): Generator<WaitingMessage, void, void> {
    const start = placeIn(stream, (one) => after !== undefined && compareIds(one, after) <= 0);
    for (const message of this.byStream.from(start)) {
      if (message.stream !== stream) return;
      yield message;
    }
  }

  countOf(stream: Stream): number {
    if (stream.waitingBytes === 0) return 0;
    return this.byStream.count(placeIn(stream, () => false), placeIn(stream, () => true));
  }

  #count(stream: Stream, bytes: number): void {
    this.bytes += bytes;
    stream.waitingBytes += bytes;
    updateSize(stream);
  }
}

/** A place among the messages of a stream, in a list that is sorted by stream first. */
function placeIn(stream: Stream, isBefore: IsBefore<WaitingMessage>): IsBefore<WaitingMessage> {
  return (message) =>
    message.stream === stream ? isBefore(message) : message.stream.index < stream.index;
}

/** Copies keep the ids of their messages, so two streams can have the same one. */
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
