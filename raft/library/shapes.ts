/**
 * Checks of the data that comes from the caller.
 *
 * @module
 */

/** Whether a value is well-formed. */
export type Check = (value: unknown) => boolean;
/** A check for each field of an object. */
export type Shape = Readonly<Record<string, Check>>;

export const isString: Check = (value) => typeof value === "string";
export const isBoolean: Check = (value) => typeof value === "boolean";
export const isName: Check = (value) => typeof value === "string" && value !== "";
export const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;

/** Returns a check that accepts undefined, and everything that `check` accepts. */
export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

/** Returns a check that accepts an array if all its items pass `check`. */
export function listOf(check: Check): Check {
  return (value) => Array.isArray(value) && Array.from(value).every(check);
}

/** Returns a field of a value that may not be an object. */
export function fieldOf(value: unknown, name: string): unknown {
  return (value as Record<string, unknown> | null | undefined)?.[name];
}

/** Returns the name of the first field that fails its check, if any. */
export function wrongField(value: unknown, shape: Shape): string | undefined {
  for (const name in shape) if (!shape[name]?.(fieldOf(value, name))) return name;
  return undefined;
}

/** Returns a check that accepts an object if all its fields pass their checks in `shape`. */
export function objectOf(shape: Shape): Check {
  return (value) => wrongField(value, shape) === undefined;
}

const isNames = listOf(isName);
const isMembership = objectOf({ voters: isNames, outgoing: isNames, learners: isNames });
const isPosition = objectOf({ index: isCount, term: isCount });

/** Accepts a list of ids without duplicates. */
export const isIdSet: Check = (value) =>
  isNames(value) && new Set(value as string[]).size === (value as string[]).length;

/** Accepts the founders of a group: at least one id, in ascending order. */
export const isFounders: Check = (value) =>
  isNames(value) && (value as string[]).length > 0 &&
  (value as string[]).every((id, i, ids) => (ids[i - 1] ?? "") < id);

/** Validates a snapshot's metadata. Rejects the flag `dropped`, which marks a removed member. */
export const isMark: Check = objectOf({
  index: isCount,
  term: isCount,
  membership: isMembership,
  terms: optional(listOf(isPosition)),
  dropped: (value) => value === undefined,
});

/** Accepts an `Entry<string>`. */
export const isEntry: Check = (value) => {
  if (!isPosition(value)) return false;
  const kind = fieldOf(value, "kind");
  if (kind === "command") return isString(fieldOf(value, "payload"));
  return kind === "membership" ? isMembership(fieldOf(value, "membership")) : kind === "noop";
};
