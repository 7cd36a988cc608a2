/**
 * A StreamSnapshot or a fold's stored state of up to 1 MiB is a _small object_. Streams name it
 * like any other object, but the store has no file for it:
 *
 * ```
 * command with a body ──► hot ──flush──► range of a shared object ──repack──► …
 *                          └── last reference dropped: gone, and never stored
 * ```
 *
 * However many streams share it, it holds one reference to the object that contains it. To `flush`
 * and `repack`, it is a range with one message.
 *
 * @module
 */

import type { FlushedRange } from "../commands.ts";
import { sliceOf, StreamLog } from "../hot/log.ts";
import { invariant } from "../invariant.ts";
import type { Slice, StreamKey } from "../types.ts";
import { HotQueue } from "./hot_queue.ts";

/** The size up to which a command carries the bytes of its object. */
export const SMALL_OBJECT_BYTES_MAX: number = 1024 * 1024;
/** Memory of a hot small object besides its bytes: its buffer, and the rest of its log entry. */
export const HOT_OVERHEAD_BYTES = 512;
/**
 * The number of a small object is this plus the log index of its command. An ordinary number would
 * take that of a flush which is being uploaded.
 */
const NUMBER_MIN = 2 ** 48;

/** Whether a number is that of a small object. */
export function isSmallObject(number: number): boolean {
  return number >= NUMBER_MIN;
}

/** Returns the log index of the command that has carried a small object. */
export function logIndexOf(number: number): number {
  return number - NUMBER_MIN;
}

/** Returns what stands for a small object in a range of `flush` or `repack`, instead of a stream. */
export function rangeNameOf(number: number): { key: StreamKey; incarnation: string } {
  return { key: `/${number}`, incarnation: "" };
}

/** Returns the number of the small object in a range; undefined if the range is a stream's. */
export function smallObjectIn({ key, incarnation }: FlushedRange): number | undefined {
  return incarnation === "" ? Number(key.slice(1)) : undefined;
}

/** The record of a small object. There can be millions, so its fields are small integers. */
export class SmallObject {
  readonly #index: number;
  readonly length: number;
  /** Number of StreamSnapshots and states that are this object. */
  references = 0;
  /** Its bytes, until they are flushed. They never change. */
  hot: Uint8Array | undefined = undefined;
  /** The number of the object that contains it, or 0 while it is hot. */
  within = 0;
  /** Its position in that object. */
  at = 0;

  constructor(number: number, length: number) {
    this.#index = logIndexOf(number);
    this.length = length;
  }

  get number(): number {
    return NUMBER_MIN + this.#index;
  }
}

/** The parts of a group's state that small objects read and change. */
export interface HotCounters {
  readonly stampMs: number;
  hotBytes: number;
  hotFootprint: number;
}

/** Counts the references to the objects that contain small ones. */
interface Containers {
  refer(number: number, bytes: number): void;
  drop(number: number, bytes: number, stampMs: number): void;
}

/** The small objects of a group. */
export class SmallObjects {
  readonly #containers: Containers;
  readonly #state: HotCounters;
  /** By log index, in that order. */
  readonly #records = new Map<number, SmallObject>();
  /** Those that have lost their last reference during the current command. */
  readonly #dropped = new Set<SmallObject>();
  /** The hot ones. */
  readonly queue: HotQueue<SmallObject> = new HotQueue();

  constructor(containers: Containers, state: HotCounters) {
    this.#containers = containers;
    this.#state = state;
  }

  get count(): number {
    return this.#records.size;
  }

  get(number: number): SmallObject | undefined {
    return this.#records.get(logIndexOf(number));
  }

  all(): IteratorObject<SmallObject> {
    return this.#records.values();
  }

  /** Adds the body of the command at this log index, and returns its number. */
  adopt(index: number, { slab, start, end }: Slice): number {
    this.addHot(NUMBER_MIN + index, slab.bytes.subarray(start, end));
    return NUMBER_MIN + index;
  }

  addHot(number: number, bytes: Uint8Array): void {
    const small = this.#add(number, bytes.length);
    small.hot = bytes;
    this.queue.add(small, this.#state.stampMs);
    this.#countHot(small, 1);
  }

  addFlushed(number: number, length: number, within: number, at: number): void {
    this.#place(this.#add(number, length), within, at);
  }

  /** Changes the number of references to a small object. */
  refer(number: number, change: number): void {
    const small = this.get(number);
    if (small === undefined) throw new Error("a stream refers to a small object without a record");
    small.references += change;
    invariant(small.references >= 0, "a reference is dropped once");
    if (small.references === 0) this.#dropped.add(small);
  }

  /** Records that a flush or a repack has copied a small object. */
  move(small: SmallObject, within: number, at: number): void {
    this.#release(small);
    this.#place(small, within, at);
  }

  /** Removes those without references. This waits for the end of a command, which can move one. */
  removeUnused(): void {
    if (this.#dropped.size === 0) return;
    for (const small of this.#dropped) {
      if (small.references > 0) continue;
      // mark: a small object is removed
      this.#release(small);
      this.#records.delete(logIndexOf(small.number));
    }
    this.#dropped.clear();
  }

  #add(number: number, length: number): SmallObject {
    invariant(this.get(number) === undefined, "a number belongs to one object");
    const small = new SmallObject(number, length);
    this.#records.set(logIndexOf(number), small);
    return small;
  }

  #place(small: SmallObject, within: number, at: number): void {
    this.#containers.refer(within, small.length);
    small.within = within;
    small.at = at;
  }

  #release(small: SmallObject): void {
    if (small.hot === undefined) {
      return this.#containers.drop(small.within, small.length, this.#state.stampMs);
    }
    small.hot = undefined;
    this.queue.remove(small);
    this.#countHot(small, -1);
  }

  #countHot({ length }: SmallObject, sign: 1 | -1): void {
    this.#state.hotBytes += sign * length;
    this.#state.hotFootprint += sign * (length + HOT_OVERHEAD_BYTES);
  }
}

/** Returns bytes as a log with one message. Packed into an object, it has nothing but those bytes. */
export function logOf(bytes: Uint8Array): StreamLog {
  const log = new StreamLog();
  log.push(sliceOf(bytes).slab, 0, bytes.length, undefined);
  return log;
}
