/**
 * The entries of one group that a replay has found so far. Each log index has a slot:
 *
 * | State     | Its entry                                   | Next state                    |
 * | --------- | ------------------------------------------- | ----------------------------- |
 * | `missing` | hasn't been found, or was dropped           | `loaded`                      |
 * | `loaded`  | is in memory                                | `taken`, `evicted` (commands) |
 * | `evicted` | is only in the journal, at a known location | `loaded`                      |
 * | `taken`   | has been passed to the sink                 |                               |
 *
 * @module
 */

import type { StoredEntry } from "../types.ts";
import { EntryCopier } from "./entry_copier.ts";
import type { RecordLocation } from "./reread.ts";

/** See the table above. */
export type SlotState = "missing" | "loaded" | "evicted" | "taken";

/** A loaded entry, the length of an evicted command, or another state. */
type Content = StoredEntry | number | "missing" | "taken";

/** Has an array for each field instead of an object for each slot, because there can be millions. */
export class Slots {
  #first = 0;
  #contents: Content[] = [];
  #sequences: number[] = [];
  #positions: number[] = [];
  #bytes = 0;
  readonly #copier = new EntryCopier();

  /** The index of the first slot that takes memory. */
  get first(): number {
    return this.#first;
  }

  /** The index after the last such slot. */
  get end(): number {
    return this.#first + this.#contents.length;
  }

  get isEmpty(): boolean {
    return this.#contents.length === 0;
  }

  /** The size of all loaded and evicted commands. */
  get commandBytes(): number {
    return this.#bytes;
  }

  stateOf(index: number): SlotState {
    const content = this.#contentAt(index);
    if (typeof content === "string") return content;
    return typeof content === "number" ? "evicted" : "loaded";
  }

  /** Returns the entry of a loaded slot. */
  entryAt(index: number): StoredEntry {
    const content = this.#contentAt(index);
    if (typeof content === "object") return content;
    throw new Error(`invariant: entry ${index} is ${this.stateOf(index)}`);
  }

  /** Returns where the journal has the entry of a loaded or evicted slot. */
  locationOf(index: number): RecordLocation {
    const at = index - this.#first;
    const sequence = this.#sequences[at] ?? 0, position = this.#positions[at] ?? 0;
    return { sequence, position, length: lengthOf(this.#contentAt(index)) };
  }

  /** Returns the size of a slot's command, or 0 if it has none. */
  commandBytesAt(index: number): number {
    return commandBytesOf(this.#contentAt(index));
  }

  /** Stores a copy of an entry, and where it was found. */
  load(entry: StoredEntry, sequence: number, position: number): void {
    this.#extendTo(entry.index);
    this.#set(entry.index, this.#copier.copy(entry));
    this.#sequences[entry.index - this.#first] = sequence;
    this.#positions[entry.index - this.#first] = position;
  }

  /** Stores a copy of an evicted entry that was read again. */
  reload(index: number, entry: StoredEntry): void {
    this.#set(index, this.#copier.copy(entry));
  }

  /** Evicts the loaded commands before an index. */
  evictBefore(end: number): void {
    for (let index = this.#first; index < Math.min(end, this.end); index++) {
      const content = this.#contentAt(index);
      if (typeof content === "object" && content.kind === "command") {
        this.#set(index, lengthOf(content));
      }
    }
  }

  take(index: number): void {
    this.#set(index, "taken");
  }

  /** Frees the slots before an index. They count as missing then. */
  dropBefore(index: number): void {
    if (index > this.#first) this.#keep(index - this.#first, Infinity);
  }

  /** Frees the slots from an index on. They count as missing then. */
  dropFrom(index: number): void {
    const kept = Math.max(0, index - this.#first);
    if (kept < this.#contents.length) this.#keep(0, kept);
  }

  #contentAt(index: number): Content {
    return this.#contents[index - this.#first] ?? "missing";
  }

  #set(index: number, content: Content): void {
    this.#bytes += commandBytesOf(content) - this.commandBytesAt(index);
    this.#contents[index - this.#first] = content;
  }

  /** Adds missing slots, until there is one for an index. */
  #extendTo(index: number): void {
    if (this.isEmpty) this.#first = index;
    if (index < this.#first) {
      // An entry that was copied out of an old segment comes after entries with higher indexes.
      const count = this.#first - index;
      this.#contents = [...new Array<Content>(count).fill("missing"), ...this.#contents];
      this.#sequences = [...new Array<number>(count).fill(0), ...this.#sequences];
      this.#positions = [...new Array<number>(count).fill(0), ...this.#positions];
      this.#first = index;
    }
    while (this.end <= index) {
      this.#contents.push("missing");
      this.#sequences.push(0);
      this.#positions.push(0);
    }
  }

  #keep(from: number, to: number): void {
    this.#contents = this.#contents.slice(from, to);
    this.#sequences = this.#sequences.slice(from, to);
    this.#positions = this.#positions.slice(from, to);
    this.#first += from;
    this.#bytes = this.#contents.reduce<number>((sum, one) => sum + commandBytesOf(one), 0);
  }
}

/** Returns the length of an entry's payload. */
function lengthOf(content: Content): number {
  if (typeof content === "object") return content.payload.end - content.payload.start;
  return typeof content === "number" ? content : 0;
}

function commandBytesOf(content: Content): number {
  return typeof content === "object" && content.kind !== "command" ? 0 : lengthOf(content);
}
