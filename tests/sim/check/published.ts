/**
 * Checks a stream with a single writer that also publishes its StreamSnapshots. Everything that
 * readers receive must match it.
 *
 * @module
 */

import { Violation } from "../violation.ts";

const SNAPSHOT_BYTES_MAX = 9_000;

/** A fork, and the range that it inherits. */
export interface KnownFork {
  readonly key: string;
  /** The earliest offset of the fork, and the offset where it was forked. */
  readonly from: number;
  readonly to: number;
}

/** The expected content of one stream. */
export class Published {
  readonly key: string;
  readonly forks: KnownFork[] = [];
  /** Offsets after each message, starting with 0. */
  readonly ends: number[] = [0];
  /** An append without a response yet. It may be stored. */
  pending: Uint8Array | undefined;
  /** The last snapshot that was acknowledged or seen, or 0. */
  offset = 0;
  #bytes = new Uint8Array(0);
  /** Offsets of all requested snapshots. */
  readonly #asked = new Set<number>();

  constructor(key: string) {
    this.key = key;
  }

  /** Number of acknowledged bytes. */
  get tail(): number {
    return this.#bytes.length;
  }

  /** Offsets between messages at which a snapshot can be published. */
  get boundaries(): number[] {
    return this.ends.filter((end) => end > 0 && end >= this.offset);
  }

  appended(tail: number): void {
    this.#bytes = this.#withPending();
    this.pending = undefined;
    this.ends.push(this.tail);
    if (tail !== this.tail) throw this.#wrong(`its tail is ${tail}, not ${this.tail}`);
  }

  /** Returns the bytes of the snapshot at an offset. They only depend on the offset. */
  snapshotAt(offset: number): Uint8Array {
    const length = (offset * 7919) % SNAPSHOT_BYTES_MAX;
    return new Uint8Array(length).map((_, at) => offset + at * 31 + (at >> 7));
  }

  asked(offset: number): void {
    this.#asked.add(offset);
  }

  /** A snapshot is published. */
  published(offset: number): void {
    this.offset = Math.max(this.offset, offset);
  }

  /** Checks an error which says that an offset is trimmed or has no snapshot. */
  trimmed(offset: number): void {
    if (offset < Math.max(0, ...this.#asked)) return;
    throw this.#wrong(`${offset} is said to be trimmed; it begins at ${this.offset}`);
  }

  /** Checks a response with the offset of the latest snapshot, or undefined if there is none. */
  found(offset: number | undefined, since: number): void {
    const isKnown = offset === undefined ? since === 0 : offset >= since && this.#asked.has(offset);
    if (!isKnown) throw this.#wrong(`snapshot ${offset} was found, after ${since}`);
    if (offset !== undefined) this.published(offset);
  }

  /** Checks a replica's claim that the snapshot at an offset is gone. */
  superseded(offset: number): void {
    if (this.#asked.values().some((other) => other > offset)) return;
    throw this.#wrong(`the snapshot at ${offset} is gone, but there is no later one`);
  }

  /** Checks bytes of a snapshot that were read. */
  readSnapshot(offset: number, at: number, bytes: Uint8Array): void {
    this.#compare(`snapshot ${offset}`, this.snapshotAt(offset).subarray(at), bytes);
  }

  /** Checks bytes that were read from the stream or one of its forks. */
  read(from: number, bytes: Uint8Array): void {
    this.#compare(`${from}`, this.#withPending().subarray(from), bytes);
  }

  /** Checks a response with the ends of messages. The last one may be from the pending append. */
  readEnds(from: number, ends: readonly number[]): void {
    const known = [...this.ends.filter((end) => end > from), this.#withPending().length];
    const isKnown = ends.every((end, at) => end === known[at]);
    if (!isKnown) throw this.#wrong(`messages end at ${ends.join()}, not at ${known.join()}`);
  }

  /** Checks a response with the tail. `since` was the tail when it was requested. */
  reaches(tail: number, since: number): void {
    if (tail >= since && tail <= this.#withPending().length) return;
    throw this.#wrong(`its tail was ${tail}, after ${since}`);
  }

  #withPending(): Uint8Array<ArrayBuffer> {
    const { pending } = this;
    if (pending === undefined) return this.#bytes;
    const all = new Uint8Array(this.#bytes.length + pending.length);
    all.set(this.#bytes);
    all.set(pending, this.#bytes.length);
    return all;
  }

  #compare(where: string, known: Uint8Array, found: Uint8Array): void {
    if (found.length > known.length) {
      throw this.#wrong(`${found.length} bytes at ${where}, not ${known.length}`);
    }
    const at = found.findIndex((byte, at) => byte !== known[at]);
    if (at >= 0) throw this.#wrong(`byte ${at} at ${where} is ${found[at]}, not ${known[at]}`);
  }

  #wrong(detail: string): Violation {
    return new Violation("snapshots", `${this.key}: ${detail}`);
  }
}
