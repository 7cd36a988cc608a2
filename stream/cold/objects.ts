/**
 * The objects that a group uses, and the numbers that are still free.
 *
 * A number belongs to one object forever. It is free until an object uses it or it is condemned. A
 * condemned number is never accepted again, so an object that is deleted from the store can't get
 * a new reference. All numbers below the watermark are condemned. Other condemned numbers are
 * stored until the watermark passes them.
 *
 * @module
 */

import type { ObjectName } from "../commands.ts";
import { invariant } from "../invariant.ts";
import type { ColdPiece } from "../read/read_plan.ts";
import { type ColdRange, packedBytes } from "./ranges.ts";
import { type HotCounters, isSmallObject, SmallObjects } from "./small_objects.ts";

/** The state of an object. */
export interface ObjectView extends ObjectName {
  /** Size of all ranges that use the object, including their message lengths. */
  readonly liveBytes: number;
  /** Number of ranges that use the object. */
  readonly references: number;
  /** Group time when the last reference was removed, in ms. undefined if there are references. */
  readonly unreferencedMs: number | undefined;
  /** If the object is uploaded in parts: how many bytes have arrived. Otherwise undefined. */
  readonly staged: number | undefined;
  /** Whether the object holds a StreamSnapshot. It then has no ranges that a repack could move. */
  readonly isSnapshot: boolean;
}

class ObjectRecord implements ObjectView {
  readonly number: number;
  readonly term: number;
  readonly length: number;
  liveBytes = 0;
  references = 0;
  unreferencedMs: number | undefined = undefined;
  staged: number | undefined = undefined;
  isSnapshot = false;

  constructor(number: number, term: number, length: number) {
    this.number = number;
    this.term = term;
    this.length = length;
  }
}

/** The objects of a group. */
export class Objects {
  /** Records by object number, in the order in which the objects were added. */
  readonly #records = new Map<number, ObjectRecord>();
  /** Numbers that no new object may use, in addition to all numbers below `watermark`. */
  readonly #condemned = new Set<number>();
  #watermark = 1;
  #highest = 0;
  /** Size of all ranges in objects. */
  liveBytes = 0;
  /** Number of ranges, StreamSnapshots and states of folds in objects. */
  references = 0;
  /** Number of objects ever added. Callers compare it to detect new objects. */
  added = 0;
  /** The objects without a file of their own. Only their references are counted through this table. */
  readonly small: SmallObjects;

  constructor(state: HotCounters) {
    this.small = new SmallObjects(this, state);
  }

  /** No new object may use a number below this one. */
  get watermark(): number {
    return this.#watermark;
  }

  /** The numbers at or above `watermark` that no new object may use, in the order of adding. */
  get condemned(): Iterable<number> {
    return this.#condemned;
  }

  /** Number of objects, including unused ones. */
  get count(): number {
    return this.#records.size;
  }

  /** Returns an object number that is higher than any that was used or barred from use. */
  get nextNumber(): number {
    return Math.max(this.#highest + 1, this.#watermark);
  }

  /** Whether a new object can have this number. */
  isFree(number: number): boolean {
    return Number.isSafeInteger(number) && number >= this.#watermark &&
      !this.#records.has(number) && !this.#condemned.has(number);
  }

  /** Whether no new object can ever have this number. */
  isCondemned(number: number): boolean {
    return number < this.#watermark || this.#condemned.has(number);
  }

  get(number: number): ObjectView | undefined {
    return this.#records.get(number);
  }

  /** Returns the length of an object, small or not; undefined if there is none. */
  lengthOf(number: number): number | undefined {
    return (isSmallObject(number) ? this.small.get(number) : this.get(number))?.length;
  }

  all(): Iterable<ObjectView> {
    return this.#records.values();
  }

  add({ number, term, length }: ObjectName, unreferencedMs: number | undefined): void {
    invariant(!this.#records.has(number), "a number belongs to one object");
    const record = new ObjectRecord(number, term, length);
    record.unreferencedMs = unreferencedMs;
    this.#records.set(number, record);
    this.added++;
    this.#highest = Math.max(this.#highest, number);
  }

  /** Records how many bytes of an object have arrived, for an object that is uploaded in parts. */
  stage(number: number, staged: number, stampMs: number): void {
    const record = this.#known(number);
    record.staged = staged;
    record.unreferencedMs = stampMs;
  }

  /** Counts a reference to an object, from a stream range of `bytes` bytes or a StreamSnapshot. */
  refer(number: number, bytes: number, isSnapshot: boolean = false): void {
    if (isSmallObject(number)) return this.#referToSmall(number, 1);
    const record = this.#known(number);
    record.isSnapshot = isSnapshot;
    record.references++;
    record.liveBytes += bytes;
    record.unreferencedMs = undefined;
    this.liveBytes += bytes;
    this.references++;
  }

  /** Overwrites the usage counters of an object. Returns the number of references added. */
  setUse(use: Pick<ObjectView, "number" | "references" | "liveBytes" | "isSnapshot">): number {
    if (isSmallObject(use.number)) {
      const added = use.references - (this.small.get(use.number)?.references ?? 0);
      this.#referToSmall(use.number, added);
      return added;
    }
    const record = this.#known(use.number), added = use.references - record.references;
    this.references += added;
    this.liveBytes += use.liveBytes - record.liveBytes;
    Object.assign(record, use, { unreferencedMs: undefined });
    return added;
  }

  drop(number: number, bytes: number, stampMs: number): void {
    if (isSmallObject(number)) return this.#referToSmall(number, -1);
    const record = this.#known(number);
    invariant(record.references > 0 && record.liveBytes >= bytes, "a reference is dropped once");
    record.references--;
    record.liveBytes -= bytes;
    this.liveBytes -= bytes;
    this.references--;
    if (record.references > 0) return;
    record.unreferencedMs = stampMs;
    record.isSnapshot = false;
  }

  /** Bars new objects from using any number less than `below`, and each of `numbers`. */
  condemn(below: number, numbers: Iterable<number>): void {
    if (below > this.#watermark) {
      this.#watermark = below;
      for (const number of this.#condemned) {
        if (number < below) this.#condemned.delete(number);
      }
    }
    for (const number of numbers) {
      if (number < this.#watermark) continue;
      this.#condemned.add(number);
      this.#highest = Math.max(this.#highest, number);
    }
  }

  /**
   * Removes an object's record. Returns false if the object is still in use, or if its number isn't
   * condemned (barred from reuse) yet.
   */
  forget(number: number): boolean {
    const record = this.#records.get(number);
    if (record === undefined || record.references > 0 || !this.isCondemned(number)) return false;
    return this.#records.delete(number);
  }

  #referToSmall(number: number, change: number): void {
    this.small.refer(number, change);
    this.references += change;
  }

  #known(number: number): ObjectRecord {
    const record = this.#records.get(number);
    if (record === undefined) throw new Error("a range refers to an object without a record");
    return record;
  }
}

/**
 * Returns a description of the part `from` to `to` of a cold range, with everything that a reader
 * needs to fetch it from the object.
 */
export function pieceOf(objects: Objects, range: ColdRange, from: number, to: number): ColdPiece {
  const object = objects.get(range.number);
  if (object === undefined) throw new Error("a range refers to an object without a record");
  return {
    number: range.number,
    term: object.term,
    objectBytes: object.length,
    at: range.at,
    length: packedBytes(range),
    rowBytes: range.rowBytes,
    rangeFrom: range.from,
    rangeTo: range.to,
    firstMs: range.firstMs,
    from,
    to,
  };
}
