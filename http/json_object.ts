import { isObject } from "../protocol/mod.ts";

/**
 * Parses the JSON object in a body; undefined if it isn't one.
 *
 * @param reviver as for `JSON.parse()`; if it throws, the body isn't valid
 */
export function parseObject(
  bytes: Uint8Array,
  reviver?: (name: string, value: unknown) => unknown,
): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes), reviver);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
