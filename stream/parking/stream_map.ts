/**
 * The streams of a group by key. A stream is _resident_, or _parked_: only a row in a table.
 *
 * Each replica decides for itself what to park, so no result may depend on it. A lookup tries the
 * resident streams, the tombstones, and then the tables from the newest to the oldest. Every method that
 * looks something up can throw `TableUnreadable`.
 *
 * @module
 */

import { invariant } from "../invariant.ts";
import { type Stream, wholeObjectsOf } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { mergeRows, type ParkedTable, type Row, type RowRange, TableUnreadable } from "./table.ts";

/** The parts of `GroupData` that the map needs to load or evict a stream. */
export interface StreamOwner {
  readonly exports: number;
  readonly folds: { parkedOwn: number };
  register(stream: Stream): void;
  unregister(stream: Stream): void;
}

/** Memory for a tombstone, besides its characters. */
const TOMBSTONE_BYTES = 64;

/** Looks up, loads and evicts the resident and parked streams of a group. */
export class StreamMap {
  /** Resident streams, in order of creation or loading, so a source comes before its forks. */
  readonly resident: Map<StreamKey, Stream> = new Map();
  /** The tables of parked streams, newest first. The array is replaced, never mutated. */
  tables: readonly ParkedTable[] = [];
  /** Keys of deleted streams that the tables may still have. A new stream can have the same key. */
  readonly tombstones: Set<StreamKey> = new Set();
  /** Number of parked streams. `parkedReferences` counts their references to objects. */
  parked = 0;
  parkedReferences = 0;
  /** Set while an entry is applied. */
  isChanging = false;
  /** The streams in the table that is being written, and whether their rows are still current. */
  writing: Map<StreamKey, boolean> | undefined = undefined;
  /** Counts the changes to bucket settings that can make parked streams due for a trim or fold. */
  settingsChanges = 0;
  readonly #state: StreamOwner;
  readonly #decode: (row: Uint8Array) => Stream;
  #tableBytes = 0;
  #tombstoneBytes = 0;
  /** Cache of the last table lookup, because a request looks up the same key several times. */
  #last: { readonly key: StreamKey; readonly value?: Uint8Array; stream?: Stream } | undefined;

  /** @param decode turns the value of a row into a stream that isn't resident */
  constructor(state: StreamOwner, decode: (row: Uint8Array) => Stream) {
    this.#state = state;
    this.#decode = decode;
  }

  /** Number of streams, resident or parked. */
  get size(): number {
    return this.resident.size + this.parked;
  }

  /** Memory for the indexes of the tables, and for tombstones. */
  get parkedBytes(): number {
    return this.#tableBytes + this.#tombstoneBytes;
  }

  /**
   * Returns a stream. A parked stream is made resident if a log entry is being applied, and is
   * otherwise returned as a read-only copy.
   */
  get(key: StreamKey): Stream | undefined {
    return this.isChanging ? this.load(key) : this.peek(key);
  }

  has(key: StreamKey): boolean {
    return this.resident.has(key) || this.#find(key) !== undefined;
  }

  /** Returns a stream for reading. For a parked one, this is a copy that later entries don't update. */
  peek(key: StreamKey): Stream | undefined {
    const stream = this.resident.get(key), value = stream ? undefined : this.#find(key);
    if (value === undefined || this.#last === undefined) return stream;
    return this.#last.stream ??= this.#decode(value);
  }

  /** Makes a stream resident, so that it can be changed. */
  load(key: StreamKey): Stream | undefined {
    if (this.writing?.has(key)) this.writing.set(key, false);
    const stream = this.peek(key);
    if (!stream?.isParked) return stream;
    invariant(stream.key === key && this.parked > 0, "a loaded stream was parked under its key");
    // A running export already gets this stream from its parked row. Mark the stream as seen, so
    // that the export doesn't copy it when it changes.
    stream.exportSeen = this.#state.exports;
    this.#setParked(stream, false);
    this.resident.set(stream.key, stream);
    stream.bucket.addMember(stream);
    this.#state.register(stream);
    return stream;
  }

  /** Removes a stream from memory. The newest table must have its current row. */
  evict(stream: Stream): void {
    invariant(this.resident.get(stream.key) === stream, "only a resident stream is parked");
    invariant(
      !stream.log?.chunks && stream.waitingBytes === 0,
      "a parked stream has nothing in memory",
    );
    this.#setParked(stream, true);
    this.resident.delete(stream.key);
    stream.bucket.noteDeparture();
    this.#state.unregister(stream);
  }

  /** Adds a new stream, whose key must be free. */
  add(stream: Stream): void {
    invariant(!this.resident.has(stream.key), "a new stream replaces no other");
    this.resident.set(stream.key, stream);
    stream.bucket.add(stream);
  }

  /** Removes a resident stream that has ended. */
  remove(stream: Stream): void {
    const { key } = stream;
    invariant(this.resident.get(key) === stream, "only the current stream of a key is removed");
    this.resident.delete(key);
    stream.bucket.remove(stream);
    try {
      if (!this.writing?.has(key) && this.#find(key) === undefined) return;
    } catch (error) {
      // If the table is unreadable, add the tombstone anyway. An unneeded one is harmless.
      if (!(error instanceof TableUnreadable)) throw error;
    }
    this.addTombstone(key);
  }

  addTombstone(key: StreamKey): void {
    if (!this.tombstones.has(key)) this.#tombstoneBytes += TOMBSTONE_BYTES + key.length;
    this.tombstones.add(key);
  }

  /** Removes a tombstone. Call this once the tables have no live row for the key. */
  dropTombstone(key: StreamKey): void {
    if (this.tombstones.delete(key)) this.#tombstoneBytes -= TOMBSTONE_BYTES + key.length;
  }

  /** Call this after the retention or the fold of a bucket has changed. */
  noteSettingsChange(): void {
    this.settingsChanges++;
    this.#last = undefined;
  }

  setTables(tables: readonly ParkedTable[]): void {
    this.tables = tables;
    this.#tableBytes = tables.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
    this.#last = undefined;
  }

  /** Yields the rows of parked streams in order. Don't change the state meanwhile. */
  *parkedRows(range?: Omit<RowRange, "blocks">): Generator<Row, void, void> {
    for (const row of mergeRows(this.tables, range)) {
      const { key, value } = row;
      if (value.length > 0 && !this.resident.has(key) && !this.tombstones.has(key)) yield row;
    }
  }

  /** Yields all streams for reading. This decodes all tables. */
  *values(): Generator<Stream, void, void> {
    yield* this.resident.values();
    for (const { value } of this.parkedRows()) yield this.#decode(value);
  }

  keys(): IteratorObject<StreamKey> {
    return this.values().map(({ key }) => key);
  }

  /** Returns the newest row that the tables have for a key, unless that is a tombstone. */
  #stored(key: StreamKey): Uint8Array | undefined {
    for (const table of this.tables) {
      const value = table.find(key);
      if (value !== undefined) return value.length > 0 ? value : undefined;
    }
  }

  #find(key: StreamKey): Uint8Array | undefined {
    if (this.tables.length === 0 || this.tombstones.has(key)) return undefined;
    if (this.#last?.key !== key) this.#last = { key, value: this.#stored(key) };
    return this.#last.value;
  }

  #setParked(stream: Stream, isParked: boolean): void {
    const { log, rare } = stream, change = isParked ? 1 : -1;
    stream.isParked = isParked;
    this.parked += change;
    this.parkedReferences += change * ((log?.cold?.count ?? 0) + wholeObjectsOf(stream).length);
    if (rare?.fold !== undefined) this.#state.folds.parkedOwn += change;
  }
}
