/**
 * The messages that users append for each fold, and the states that must result from them.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import type { BuiltinFold } from "../../../client/mod.ts";
import { moduleWith } from "../../folds/modules.ts";

/** A fold with its messages. */
export interface Kind {
  readonly fold: BuiltinFold | Uint8Array<ArrayBuffer>;
  /** Returns the message with this number. Most messages leave a trace in all later states. */
  message(number: number): unknown;
  stateOf(messages: readonly unknown[]): unknown;
}

interface Pair {
  readonly key: string;
  readonly value: number | null;
}

/** Every fifth message changes or deletes the key of an earlier one. */
function pairOf(number: number): Pair {
  const key = `k${number % 5 === 4 ? number - 3 : number}`;
  return { key, value: number % 10 === 9 ? null : number };
}

function latestOf(pairs: readonly unknown[]): Record<string, number> {
  const latest: Record<string, number> = {};
  for (const { key, value } of pairs as Pair[]) {
    if (value === null) delete latest[key];
    else latest[key] = value;
  }
  return latest;
}

const MERGE_PATCH: Kind = {
  fold: "json-merge-patch",
  message(number) {
    const { key, value } = pairOf(number);
    return { [key]: value };
  },
  stateOf: (patches) =>
    latestOf(
      patches.flatMap((patch) => Object.entries(patch as object))
        .map(([key, value]) => ({ key, value })),
    ),
};

const LATEST: Kind = { fold: "latest-by-key", message: pairOf, stateOf: latestOf };

const TOTALS: Kind = {
  fold: "totals-by-key",
  message: (number) => ({ key: `k${number % 3}`, value: number }),
  stateOf: (pairs) =>
    Object.fromEntries(
      Map.groupBy(pairs as Pair[], ({ key }) => key).entries().map(([key, group]) => {
        const values = group.map(({ value }) => Number(value));
        const [min, max] = [Math.min(...values), Math.max(...values)];
        return [key, {
          sum: values.reduce((sum, one) => sum + one),
          count: values.length,
          min,
          max,
        }];
      }),
    ),
};

/** The only kind that can be compacted. */
export const ROWS: Kind = {
  fold: "state-protocol",
  message(number) {
    const pair = pairOf(number);
    const isDelete = pair.value === null;
    return { type: "row", ...pair, headers: { operation: isDelete ? "delete" : "upsert" } };
  },
  stateOf(changes) {
    const pairs = (changes as Pair[]).map(({ key, value = null }) => ({ key, value }));
    return plainState({ row: latestOf(pairs) });
  },
};

/** The kinds with built-in folds. */
export const BUILTIN_KINDS: readonly Kind[] = [MERGE_PATCH, LATEST, TOTALS, ROWS];

/** Returns a kind by key in which some keys are numbers. Other kinds stay as they are. */
export function withNumericKeys(kind: Kind): Kind {
  if (kind !== LATEST && kind !== TOTALS) return kind;
  const message = (number: number) => {
    const { key, value } = kind.message(number) as Pair, id = Number(key.slice(1));
    return { key: id % 2 === 0 ? key : id, value };
  };
  return { ...kind, message };
}

/** Returns `totals-by-key` with some amounts as strings. Other kinds stay as they are. */
export function withDecimalStrings(kind: Kind): Kind {
  if (kind.fold !== TOTALS.fold) return kind;
  const message = (number: number) => {
    const pair = kind.message(number) as Pair;
    return number % 2 === 0 ? pair : { ...pair, value: `${pair.value}.50` };
  };
  return { ...kind, message };
}

/** The message at which {@linkcode CHECKSUM} fails. */
export const POISON = "poison";

/** A module whose state is a checksum of four bytes. A built-in fold needs 16 MiB to fail. */
export const CHECKSUM: Kind = {
  fold: moduleWith({
    fold: [
      // Trap if the message begins with a quotation mark.
      [0x20, 2, 0x2d, 0, 0, 0x41, 34, 0x46, 0x04, 0x40, 0x00, 0x0b],
      // At address 0, store 31 times the state, or 0 if it is empty, plus the message.
      [0x41, 0, 0x20, 0, 0x28, 0, 0, 0x41, 0, 0x20, 1, 0x1b],
      [0x41, 31, 0x6c, 0x20, 2, 0x28, 0, 0, 0x6a, 0x36, 0, 0],
      // Return these four bytes.
      [0x42, 4],
    ],
  }),
  message: (number) => 10 ** 14 + number * 10 ** 11 % (9 * 10 ** 14),
  stateOf(messages) {
    const words = messages.filter((message) => message !== POISON)
      .map((message) => new DataView(new TextEncoder().encode(`${message}`).buffer))
      .map((view) => view.getInt32(0, true));
    const sum = words.reduce((sum, word) => Math.imul(sum, 31) + word | 0, 0);
    return new Uint8Array(words.length === 0 ? [] : Int32Array.of(sum).buffer);
  },
};

/** Returns a state in the form of {@linkcode Kind.stateOf}. A compacted one is a list of changes. */
export function plainState(state: unknown): unknown {
  // Whether a table without rows is there depends on how the state came about.
  if (isDeepStrictEqual(state, { row: {} })) return {};
  return Array.isArray(state) ? ROWS.stateOf(state.filter((item) => item?.key)) : state;
}
