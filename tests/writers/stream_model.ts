/**
 * The exact expected content of a stream. It has one writer, which updates the model before each
 * request and after its response, because live readers can see the change in between.
 *
 * @module
 */

import { type Content, snapshotOf } from "./content.ts";

/** A message and its position. */
export interface Message {
  /** The incarnation that has written it. Inherited messages have that of the source. */
  readonly life: string;
  readonly n: number;
  readonly from: number;
  /** End of the message, including a separator. */
  readonly to: number;
}

export class StreamModel {
  readonly path: string;
  /** Unique name of this incarnation. */
  readonly life: string;
  readonly content: Content;
  readonly json: boolean;
  /** The incarnation according to the server. */
  incarnation = "";
  /** All messages, including trimmed ones, which readers may still have to compare. */
  readonly messages: Message[];
  /** End of the acknowledged data. */
  tail: number;
  /** Start of the available data. */
  earliest: number;
  /** The highest possible start, because a snapshot may be being published. */
  earliestMax: number;
  /** Text of the published snapshot, which replaces everything before `earliest`. */
  snapshot: string | undefined;
  /** Whether the stream is being deleted. */
  isEnding = false;
  /** Whether it has had forks, which keep its path in use after a delete until they end. */
  isForked = false;
  /** Number of sources in its chain of forks. They exist as long as it does. */
  readonly depth: number;
  /** Number of acknowledged messages of this incarnation. */
  written = 0;
  #pending: Message | undefined;

  constructor(path: string, life: string, content: Content, source?: StreamModel, offset = 0) {
    this.path = path;
    this.life = life;
    this.content = content;
    this.json = content.type === "application/json";
    this.messages = source?.messages.filter(({ to }) => to <= offset) ?? [];
    this.depth = source === undefined ? 0 : source.depth + 1;
    this.tail = offset;
    this.earliest = source?.earliest ?? 0;
    this.earliestMax = this.earliest;
    this.snapshot = source?.snapshot;
  }

  /** Returns a fork with the data before `offset`, which must be the end of a message. */
  fork(path: string, life: string, offset: number): StreamModel {
    this.isForked = true;
    return new StreamModel(path, life, this.content, this, offset);
  }

  /** Returns the text of the next message, which is pending until {@linkcode acknowledge}. */
  append(): string {
    const text = this.content.message(this.life, this.written);
    const to = this.tail + text.length + (this.json ? 1 : 0);
    this.#pending = { life: this.life, n: this.written, from: this.tail, to };
    return text;
  }

  /** The message that was sent, but not acknowledged. */
  get pending(): Message | undefined {
    return this.#pending;
  }

  /** The appended message is stored. */
  acknowledge(): void {
    if (this.#pending === undefined) throw new Error(`${this.path}: nothing is pending`);
    this.messages.push(this.#pending);
    this.tail = this.#pending.to;
    this.written++;
    this.#pending = undefined;
  }

  /** Returns the text of a snapshot for `offset`, pending until {@linkcode published}. */
  publish(offset: number): string {
    this.earliestMax = offset;
    return snapshotOf(this.life, offset);
  }

  /** The snapshot is published, and the data before it was removed. */
  published(offset: number): void {
    this.earliest = offset;
    this.snapshot = snapshotOf(this.life, offset);
  }

  /** Messages that may be read. */
  get readable(): readonly Message[] {
    return this.messages.slice(this.#indexAt(this.earliest));
  }

  /** Offsets at which a message begins or ends, that may be read from. */
  get boundaries(): readonly number[] {
    return [this.earliest, ...this.readable.map(({ to }) => to)];
  }

  textOf({ life, n }: Pick<Message, "life" | "n">): string {
    return this.content.message(life, n);
  }

  /**
   * The body of a read that begins at one offset and ends at another; of JSON both are boundaries.
   * Undefined where nothing of the kind was ever written.
   */
  body(from: number, to: number): string | undefined {
    const known = (at: number) => at === this.messages.length ? this.#pending : this.messages[at];
    const end = this.#pending?.to ?? this.tail;
    if (from > to || to > end) return undefined;
    let index = this.#indexAt(from);
    const texts: string[] = [];
    for (let message = known(index); message && message.from < to; message = known(++index)) {
      const text = this.textOf(message);
      if (this.json) {
        if (message.from < from || message.to > to) return undefined;
        texts.push(text);
      } else {
        texts.push(text.slice(Math.max(0, from - message.from), to - message.from));
      }
    }
    return this.json ? `[${texts.join(",")}]` : texts.join("");
  }

  /** Index of the first message that ends behind an offset. */
  #indexAt(offset: number): number {
    let [low, high] = [0, this.messages.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.messages[middle] as Message).to <= offset) low = middle + 1; // it lies between the two
      else high = middle;
    }
    return low;
  }
}
