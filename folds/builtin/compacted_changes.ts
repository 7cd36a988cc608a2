/**
 * `state-protocol` with `compact`: the state is the shortest list of changes that leaves the official
 * clients with the same rows, in the same order, as all messages do.
 *
 * It is a JSON array. The first element says whether any message was skipped, and the changes follow:
 * `[false,{"type":"user","key":"1","value":{…},"headers":{"operation":"insert"}}]`.
 *
 * @module
 */

import { copyText } from "../../stream/text.ts";
import { FoldError, type Reducer } from "../reducer.ts";
import { CHARACTER_BYTES, isObject, jsonText, keyText } from "./json_text.ts";
import { elementsOf, membersOf, readMessage, type RowChange } from "./state_messages.ts";

/**
 * A client can wait for a transaction that it sent before its first read. So up to this many
 * superseded changes with a `txid` are retained, as deletes.
 */
const TRANSACTIONS_MAX = 64;
const BEGINNING = /^\[(true|false)[,\]]/;
/** The memory of an entry, and of one of its earlier fields, without their characters. */
const ENTRY_BYTES = 600, FIELD_BYTES = 250;

/** Maps the field names of a row to their values. Names and values are both JSON text. */
type Fields = Map<string, string | undefined>;

/** A change that is retained in the compacted state. */
interface Entry {
  change: RowChange;
  /** The length of the message that `change` is cut from, and so keeps in memory. */
  readonly messageLength: number;
  /**
   * Fields of earlier values that the last one lacks, by name. TanStack DB keeps them, while
   * `MaterializedState` replaces the value, so such a row needs two changes.
   */
  earlier: Fields | undefined;
  /** The cached JSON text of the entry; undefined until `state()` serializes it. */
  text: string | undefined;
}

/** Parses the JSON text of a compacted state. Returns undefined for any other format. */
export function compactedChanges(
  state: string,
): { readonly hasSkipped: boolean; readonly changes: Iterable<string> } | undefined {
  const [, flag] = BEGINNING.exec(state) ?? [];
  if (flag === undefined) return undefined;
  return { hasSkipped: flag === "true", changes: elementsOf(state).drop(1) };
}

/**
 * Returns the changes in a compacted state, formatted the way JSON streams store their messages:
 * each one is followed by a comma.
 */
export function storedChanges(state: Uint8Array): { hasSkipped: boolean; stored: Uint8Array } {
  const hasSkipped = state[1] === "t".charCodeAt(0);
  const stored = state.slice(`[${hasSkipped},`.length);
  if (stored.length > 0) stored[stored.length - 1] = ",".charCodeAt(0);
  return { hasSkipped, stored };
}

/** Folds messages into the shortest list of row changes that produces the same rows. */
export class CompactedChanges implements Reducer {
  readonly isReusable = true;
  /** All retained entries, oldest change first. */
  readonly #entries = new Set<Entry>();
  /** The entries of the rows that exist, by type and key. */
  readonly #rows = new Map<string, Entry>();
  /** The length of the first state, which stays in memory while any entry is cut from it. */
  readonly #firstLength: number;
  #hasSkipped = false;

  /** @param state a state of the `state-protocol` fold, made with or without `compact` */
  constructor(state: Uint8Array) {
    const text = state.length === 0 ? "{}" : jsonText(state) ?? "";
    this.#firstLength = state.length;
    const compacted = compactedChanges(text);
    if (compacted !== undefined) {
      for (const change of compacted.changes) this.#applyText(change, 0);
      this.#hasSkipped = compacted.hasSkipped;
    } else if (isObject(text, 0)) {
      for (const [type, rows = ""] of Object.entries(membersOf(text))) {
        for (const [key, value] of Object.entries(membersOf(rows))) {
          this.#apply({ type: keyText(type), key: keyText(key), value, headers: "{}" }, 0);
        }
      }
    } else throw new FoldError("invalid_state", "the state isn't a JSON object");
  }

  fold(message: Uint8Array): boolean {
    return this.#applyText(jsonText(message) ?? "", message.length);
  }

  state(): Uint8Array {
    const replaced = [...this.#entries].filter(({ change }) => change.value === undefined);
    for (const entry of replaced.slice(0, -TRANSACTIONS_MAX)) this.#entries.delete(entry);
    const texts = Array.from(this.#entries, (entry) => entry.text ??= write(entry));
    return new TextEncoder().encode(`[${[this.#hasSkipped, ...texts].join()}]`);
  }

  heapBytes(): number {
    let bytes = CHARACTER_BYTES * this.#firstLength;
    for (const { change, messageLength, earlier, text = "" } of this.#entries) {
      // The key is also in `#rows`, and earlier fields are also in `text`.
      let length = messageLength + change.type.length + change.key.length + text.length;
      if (earlier !== undefined) length += text.length;
      bytes += ENTRY_BYTES + FIELD_BYTES * (earlier?.size ?? 0) + CHARACTER_BYTES * length;
    }
    return bytes;
  }

  #applyText(text: string, messageLength: number): boolean {
    const message = readMessage(text);
    if (message === "reset") {
      for (const row of this.#rows.values()) this.#replace(row);
      this.#rows.clear();
    } else if (typeof message === "object") this.#apply(message, messageLength);
    this.#hasSkipped ||= message === undefined;
    return message !== undefined;
  }

  #apply(change: RowChange, messageLength: number): void {
    const name = change.type + change.key;
    const old = this.#rows.get(name);
    const earlier = old && change.value !== undefined ? lacking(change.value, old) : undefined;
    if (old !== undefined) this.#replace(old);
    const entry = { change, messageLength, earlier, text: undefined };
    if (change.value === undefined) this.#rows.delete(name);
    else this.#rows.set(name, entry);
    if (change.value !== undefined || hasTransaction(change)) this.#entries.add(entry);
  }

  #replace(entry: Entry): void {
    if (!hasTransaction(entry.change)) return void this.#entries.delete(entry);
    entry.change = { ...entry.change, value: undefined };
    entry.earlier = entry.text = undefined;
  }
}

function hasTransaction({ headers }: RowChange): boolean {
  return headers.includes('"txid"');
}

/**
 * Returns the fields of a row that its new value lacks, or undefined if there are none. Mutates
 * the old entry's map, because copying it for each change would take quadratic time.
 */
function lacking(value: string, { change, earlier = new Map() }: Entry): Fields | undefined {
  if (!isObject(value, 0)) return undefined;
  const fields = membersOf(value);
  for (const name of Object.keys(fields)) earlier.delete(name);
  for (const [name, old = ""] of Object.entries(membersOf(change.value ?? ""))) {
    // Copied, or each field could keep another whole message in memory.
    if (fields[name] === undefined) earlier.set(name, copyText(old));
  }
  return earlier.size === 0 ? undefined : earlier;
}

function write({ change: { type, key, value, headers }, earlier }: Entry): string {
  const row = `{"type":${type},"key":${key}`;
  const operation = value === undefined ? "delete" : earlier === undefined ? "insert" : "update";
  const all = objectOf(Object.entries({ ...membersOf(headers), '"operation"': `"${operation}"` }));
  const last = `${row}${value === undefined ? "" : `,"value":${value}`},"headers":${all}}`;
  if (earlier === undefined) return last;
  return `${row},"value":${objectOf([...earlier])},"headers":{"operation":"insert"}},${last}`;
}

function objectOf(members: readonly (readonly [string, string | undefined])[]): string {
  return `{${members.map(([name, value]) => `${name}:${value}`).join()}}`;
}
