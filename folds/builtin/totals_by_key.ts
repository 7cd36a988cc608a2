import { FoldError, type Reducer } from "../reducer.ts";
import { CHARACTER_BYTES, jsonText } from "./json_text.ts";
import { keyedMessageOf, type KeyOptions } from "./keyed_messages.ts";

/** The memory of a key and its totals, without the key's characters. */
const KEY_BYTES = 200;

/** A number as RFC 8259 writes it. `Number()` would also accept `""`, `" 1"` and `"0x10"`. */
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** Settings of `totals-by-key`. */
export interface TotalsOptions extends KeyOptions {
  /** Whether a string that is exactly a JSON number counts as that number, or is skipped. */
  readonly decimalStrings?: boolean;
}

/** The aggregates of one key's values. */
interface Totals {
  sum: number;
  count: number;
  min: number;
  max: number;
}

/**
 * `totals-by-key`: messages are like `{"key":"tea","value":2.5}`, and the state has the sum, the count,
 * the minimum and the maximum of each key's numbers: `{"tea":{"sum":2.5,"count":1,"min":2.5,"max":2.5}}`.
 * The value `null` deletes the key. Other messages are skipped.
 */
export class TotalsByKey implements Reducer {
  /** Worth caching, because parsing a large state again takes longer than folding a message. */
  readonly isReusable = true;
  readonly #totals: Map<string, Totals>;
  readonly #options: TotalsOptions;

  constructor(state: Uint8Array, options: TotalsOptions = {}) {
    this.#options = options;
    const text = state.length === 0 ? "{}" : jsonText(state);
    const value: unknown = text === undefined ? undefined : JSON.parse(text);
    const isStates = typeof value === "object" && value !== null && !Array.isArray(value) &&
      Object.values(value).every(isTotals);
    if (!isStates) throw new FoldError("invalid_state", "the state isn't one of totals-by-key");
    this.#totals = new Map(Object.entries(value));
  }

  fold(message: Uint8Array): boolean {
    const text = jsonText(message);
    const keyed = text === undefined ? undefined : keyedMessageOf(text, this.#options);
    if (keyed === undefined) return false;
    const key: string = JSON.parse(keyed.key), given: unknown = JSON.parse(keyed.value);
    if (given === null) {
      this.#totals.delete(key);
      return true;
    }
    const isDecimal = this.#options.decimalStrings && typeof given === "string" &&
      JSON_NUMBER.test(given);
    const value = isDecimal ? Number(given) : given;
    // Check for Infinity, because a JSON number can be too large for a double.
    if (typeof value !== "number" || !Number.isFinite(value)) return false;
    const found = this.#totals.get(key);
    if (found === undefined) {
      this.#totals.set(key, { sum: value, count: 1, min: value, max: value });
      return true;
    }
    if (!Number.isFinite(found.sum + value)) return false;
    found.sum += value;
    found.count++;
    found.min = Math.min(found.min, value);
    found.max = Math.max(found.max, value);
    return true;
  }

  state(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify(Object.fromEntries(this.#totals)));
  }

  heapBytes(): number {
    let bytes = 0;
    for (const key of this.#totals.keys()) bytes += KEY_BYTES + CHARACTER_BYTES * key.length;
    return bytes;
  }
}

function isTotals(value: unknown): value is Totals {
  const { sum, count, min, max } = (value ?? {}) as Partial<Totals>;
  return [sum, count, min, max].every((number) => typeof number === "number");
}
