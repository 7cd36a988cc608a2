import type { Ready } from "../outbox.ts";
import type { Entry, HardState, SnapshotMark } from "../types.ts";
import type { StoredRecord } from "./api.ts";
import {
  fieldOf,
  isCount,
  isEntry,
  isFounders,
  isMark,
  isName,
  isString,
  listOf,
  objectOf,
  optional,
  type Shape,
  wrongField,
} from "./shapes.ts";

const VERSION = 1;

/** A serialized state machine, and its position in the log. */
export interface Snapshot {
  readonly mark: SnapshotMark;
  readonly state: string;
}

/** The format of a record. Every later release must be able to read it. */
interface LogRecord extends StoredRecord {
  readonly term: number;
  readonly votedFor?: string | undefined;
  /** The snapshot that the log starts from, and whose log it is. Only the first record has this. */
  readonly base?: Snapshot & { readonly group: string; readonly id: string };
  /** Only in the first record since they are known, and in each record with a `base`. */
  readonly founders?: readonly string[];
  /** Log entries. They replace all stored entries from the index of the first one on. */
  readonly entries: readonly Entry<string>[];
}

const RECORD: Shape = {
  term: isCount,
  votedFor: optional(isName),
  base: optional(objectOf({ group: isName, id: isName, mark: isMark, state: isString })),
  founders: optional(isFounders),
  entries: listOf(isEntry),
};

/** Rebuilds the Raft log from stored records, and creates the records for changes to it. */
export class StoredLog {
  readonly #group: string;
  readonly #id: string;
  #snapshotIndex = 0;
  #hasRecordedFounders = false;
  /**
   * The group's founders, if known. Once set, they go into the next record. They aren't inferred
   * from the first membership of 0.7.0, where members with different lists can share a group.
   */
  founders: readonly string[] | undefined;
  hardState: HardState = { term: 0, votedFor: undefined };
  /** The entries after the snapshot. */
  entries: Entry<string>[] = [];

  constructor(group: string, id: string) {
    this.#group = group;
    this.#id = id;
  }

  /**
   * Reads the records of an earlier run. Returns their snapshot; undefined if there are none.
   *
   * @throws {TypeError} if they are malformed, incomplete or somebody else's
   */
  load(records: readonly StoredRecord[]): Snapshot | undefined {
    if (!Array.isArray(records)) throw new TypeError("raft: storage.load() must return an array");
    let snapshot: Snapshot | undefined;
    for (const [i, record] of records.entries()) {
      const damaged = (why: string) => new TypeError(`raft: stored record ${i} ${why}`);
      if (fieldOf(record, "version") !== VERSION) {
        throw damaged(`isn't an object of version ${VERSION}`);
      }
      const wrong = wrongField(record, RECORD);
      if (wrong !== undefined) throw damaged(`has a malformed field ${wrong}`);
      const { term, votedFor, base, founders, entries } = record as LogRecord;
      if (base !== undefined) {
        if (base.group !== this.#group || base.id !== this.#id) {
          throw damaged(`belongs to member "${base.id}" of group "${base.group}"`);
        }
        snapshot = base;
        this.#reset(base.mark);
      }
      if (snapshot === undefined || term < this.hardState.term || !this.#continues(entries)) {
        throw damaged("is out of order, or an earlier one is missing");
      }
      this.hardState = { term, votedFor };
      this.founders ??= founders;
      this.#put(entries);
    }
    this.#hasRecordedFounders = this.founders !== undefined;
    return snapshot;
  }

  /**
   * Applies the core's writes to this log. Returns a record with their term, vote and entries. A
   * snapshot among the writes is not in that record.
   */
  add(batch: readonly Ready<string>[]): StoredRecord {
    let from = Infinity;
    for (const { hardState, snapshot, entries } of batch) {
      if (hardState !== undefined) this.hardState = hardState;
      if (snapshot !== undefined) this.#reset(snapshot);
      this.#put(entries);
      from = Math.min(from, entries[0]?.index ?? Infinity);
    }
    return this.#record(this.entries.slice(Math.max(0, from - this.#snapshotIndex - 1)));
  }

  /** Drops the entries that `snapshot` covers. Returns a record that replaces all others. */
  compact({ mark, state }: Snapshot): StoredRecord {
    this.entries = this.entries.slice(mark.index - this.#snapshotIndex);
    this.#snapshotIndex = mark.index;
    this.#hasRecordedFounders = false;
    const base = { group: this.#group, id: this.#id, mark, state };
    const record: LogRecord = { ...this.#record([...this.entries]), base };
    return record;
  }

  #record(entries: readonly Entry<string>[]): LogRecord {
    const { term, votedFor } = this.hardState;
    const vote = votedFor === undefined ? {} : { votedFor };
    const founders = this.#hasRecordedFounders ? undefined : this.founders;
    this.#hasRecordedFounders = this.founders !== undefined;
    return { version: VERSION, term, ...vote, ...founders && { founders }, entries };
  }

  #reset(mark: SnapshotMark): void {
    this.#snapshotIndex = mark.index;
    this.entries = [];
  }

  #continues(entries: readonly Entry<string>[]): boolean {
    const next = this.#snapshotIndex + this.entries.length + 1;
    const first = entries[0]?.index ?? next;
    return first > this.#snapshotIndex && first <= next &&
      entries.every(({ index }, i) => index === first + i);
  }

  #put(entries: readonly Entry<string>[]): void {
    if (entries[0] !== undefined) this.entries.length = entries[0].index - this.#snapshotIndex - 1;
    for (const entry of entries) this.entries.push(entry);
  }
}
