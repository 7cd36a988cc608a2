/**
 * The messages of the folds by key, such as `{"key":"tea","value":2.5}`.
 *
 * @module
 */

import { eachMember, endOfValue, isObject, keyText } from "./json_text.ts";

const NUMBER = /^[-\d]/;

/** Settings of a fold by key. */
export interface KeyOptions {
  /** Whether a number is a key, too. Otherwise, its message is skipped. */
  readonly numericKeys?: boolean;
}

/**
 * Returns the key and the value of a message, both as JSON text; undefined if it lacks one. A numeric
 * key becomes a string with its exact text, because parsing would round a 64-bit id.
 */
export function keyedMessageOf(
  text: string,
  { numericKeys = false }: KeyOptions,
): { readonly key: string; readonly value: string } | undefined {
  if (!isObject(text, 0)) return undefined;
  let key = "", value: string | undefined;
  eachMember(text, 0, (name, start) => {
    const end = endOfValue(text, start);
    if (name === '"key"') key = text.slice(start, end);
    else if (name === '"value"') value = text.slice(start, end);
    return end;
  });
  if (value === undefined) return undefined;
  if (key.startsWith('"')) return { key: keyText(key), value };
  return numericKeys && NUMBER.test(key) ? { key: `"${key}"`, value } : undefined;
}
