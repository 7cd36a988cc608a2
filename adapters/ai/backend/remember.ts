/**
 * Bounds the maps whose entries nobody may come back for.
 *
 * @module
 */

/** Adds an entry, and drops the oldest if there are more than `sizeMax`. */
export function remember<T>(map: Map<string, T>, key: string, value: T, sizeMax: number): void {
  const [oldest = ""] = map.set(key, value).keys();
  if (map.size > sizeMax) map.delete(oldest);
}
