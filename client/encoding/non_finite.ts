/**
 * Finds the values that `JSON.stringify()` turns into `null`, which deletes a key in a fold. Every
 * append is checked, and a replacer would take several times as long as the encoding.
 *
 * @module
 */

/** JSON that has no quote for this many characters consists of long values. */
const LONG_VALUE_LENGTH = 100;

/** A value that isn't finite. */
interface Found {
  /** The keys that lead to it. */
  readonly path: (string | number)[];
  readonly value: unknown;
}

/**
 * Refuses NaN, Infinity and invalid dates.
 *
 * @param json the result of `JSON.stringify()` for the value
 * @throws {TypeError} with the name of the field
 */
export function checkFinite(value: unknown, json: string): void {
  if (typeof value !== "object") return;
  // Visiting a few long values is faster than searching their text.
  const found = (hasLongValues(json) || hasNull(json)) && find(value, "");
  if (!found) return;
  const name = found.path.join(".") || "this";
  throw new TypeError(`${name} is ${found.value}, which would be null in JSON`);
}

/** Only looks at the middle. A wrong guess just costs time. */
function hasLongValues(json: string): boolean {
  const middle = json.length >> 1;
  return middle > LONG_VALUE_LENGTH && json.indexOf('"', middle) > middle + LONG_VALUE_LENGTH;
}

/** A search stops at each occurrence of its first letter, and `u` is rarer than `n`. */
function hasNull(json: string): boolean {
  let at = json.indexOf("ull");
  while (at > 0 && json[at - 1] !== "n") at = json.indexOf("ull", at + 1);
  return at > 0;
}

/** Visits what `JSON.stringify()` does. */
function find(given: unknown, key: string | number): Found | undefined {
  let value = given;
  if (typeof (given as Partial<Date> | null)?.toJSON === "function") {
    const isDate = given instanceof Date && given.toJSON === Date.prototype.toJSON;
    if (isDate) return Number.isNaN(given.getTime()) ? { path: [], value } : undefined;
    value = (given as Date).toJSON(`${key}`);
  }
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      const found = needsVisit(value[at]) && find(value[at], at);
      if (found) return { ...found, path: [at, ...found.path] };
    }
  } else if (typeof value === "number" || value instanceof Number) {
    if (!Number.isFinite(Number(value))) return { path: [], value };
  } else if (typeof value === "object") {
    for (const name in value) {
      const member = (value as Record<string, unknown>)[name];
      const found = needsVisit(member) && Object.hasOwn(value, name) && find(member, name);
      if (found) return { ...found, path: [name, ...found.path] };
    }
  }
}

function needsVisit(value: unknown): boolean {
  if (value === null) return false;
  return typeof value === "number" ? !Number.isFinite(value) : typeof value === "object";
}
