/**
 * Registers the object that a command brings: a StreamSnapshot, or the state of a fold.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { ObjectName } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Body } from "../types.ts";
import type { Objects } from "./objects.ts";

/**
 * Registers an object before its first use, and returns its name. Returns undefined if its number
 * is barred from use.
 *
 * @param body the bytes of a small object, which gets its number here
 */
export function adoptObject(
  { cold: { objects }, commandVersion, index, stampMs }: GroupData,
  object: ObjectName,
  body: Body | undefined,
): ObjectName | undefined {
  if (body !== undefined && commandVersion >= SINCE.smallObjects) {
    const { data } = body;
    return { number: objects.small.adopt(index, data), term: 0, length: data.end - data.start };
  }
  if (objects.isFree(object.number)) objects.add(object, stampMs);
  else if (stagedOf(objects, object) !== object.length) return undefined;
  return object;
}

/**
 * Returns how many bytes of an object have been uploaded, or undefined if the object can no longer
 * be published.
 */
export function stagedOf(
  objects: Objects,
  { number, term, length }: ObjectName,
): number | undefined {
  const record = objects.get(number);
  const fits = record !== undefined && record.term === term && record.length === length &&
    record.references === 0 && !objects.isCondemned(number);
  return fits ? record.staged : undefined;
}
