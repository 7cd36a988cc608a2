/**
 * Names of objects.
 *
 * Their keys look like `formation/group/number-term.object`. `protocol/admin/keys.ts` explains keys in
 * general.
 *
 * @module
 */

import { isFolderName, isStoreKey, isStorePrefix } from "../../protocol/mod.ts";

/** Identifies the group that owns a set of objects. A group only deletes its own objects. */
export interface ColdScope {
  /** The cluster's formation id. */
  readonly formation: string;
  readonly group: number;
}

/**
 * Identifies an object. Each object of a group gets a new number. The term is random, so two leaders
 * at the same time always create different objects.
 */
export interface ColdObjectName extends ColdScope {
  /** The object's number within its group, starting at 1. */
  readonly number: number;
  /**
   * A random number, which also says whether the object {@linkcode mayBeCompressed}. In old objects,
   * the Raft term of the leader that chose the number.
   */
  readonly term: number;
}

/**
 * An object may be compressed if the `term` in its name is at least this. Releases that can't read
 * compressed objects only choose lower values.
 */
export const COMPRESSED_TERM_MIN: number = 2 ** 52 + 2 ** 32;

/**
 * Whether an object may be stored compressed. This is encoded in its name, because every node that
 * writes a copy has to know, even years later. It also saves reading the head of plain objects.
 */
export function mayBeCompressed({ term }: Pick<ColdObjectName, "term">): boolean {
  return term >= COMPRESSED_TERM_MIN;
}

/** Maximum length of a formation id. */
export const FORMATION_BYTES_MAX = 64;

/** Object numbers in keys are zero-padded to this width, so that listings sort numerically. */
const NUMBER_DIGITS = 12;
const SUFFIX = ".object";
const OBJECT = /^([^/]+)\/(0|[1-9]\d*)\/(\d{12,16})-(\d{1,16})\.object$/;

/** Returns a key if it is valid. @throws RangeError otherwise */
export function checkedKey(key: string): string {
  if (!isStoreKey(key)) throw new RangeError(`not a valid object key: ${key}`);
  return key;
}

/** Returns a prefix if it is valid. @throws RangeError otherwise */
export function checkedPrefix(prefix: string): string {
  if (!isStorePrefix(prefix)) throw new RangeError(`not a valid key prefix: ${prefix}`);
  return prefix;
}

/** Prefix of all keys of a formation. @throws RangeError if the id can't be in a key */
export function formationPrefix(formation: string): string {
  if (!isFolderName(formation) || formation.length > FORMATION_BYTES_MAX) {
    throw new RangeError(`not a valid formation id: ${formation}`);
  }
  return `${formation}/`;
}

/** Prefix of all keys of a group. @throws RangeError if a value can't be in a key */
export function groupPrefix({ formation, group }: ColdScope): string {
  if (!Number.isSafeInteger(group) || group < 0) {
    throw new RangeError(`not a valid group: ${group}`);
  }
  return `${formationPrefix(formation)}${group}/`;
}

/** Key of an object. @throws RangeError if a value can't be in a key */
export function objectKey({ formation, group, number, term }: ColdObjectName): string {
  for (const part of [number, term]) {
    if (!Number.isSafeInteger(part) || part < 0) {
      throw new RangeError(`not a valid object number or term: ${part}`);
    }
  }
  const padded = String(number).padStart(NUMBER_DIGITS, "0");
  return `${groupPrefix({ formation, group })}${padded}-${term}${SUFFIX}`;
}

/** Parses the key of an object; undefined for other keys. */
export function objectNameOf(key: string): ColdObjectName | undefined {
  const match = OBJECT.exec(key);
  if (match === null) return undefined;
  const [, formation = "", ...numbers] = match;
  const [group = 0, number = 0, term = 0] = numbers.map(Number);
  const name = { formation, group, number, term };
  try {
    return objectKey(name) === key ? name : undefined;
  } catch {
    return undefined;
  }
}

/** Prefix of the objects with which nodes test their store. */
export function probePrefix(formation: string): string {
  return `${formationPrefix(formation)}probes/`;
}

/** Key of the object with which a node tests its store. */
export function probeKey(formation: string, nodeId: number, suffix: "" | "-large" = ""): string {
  return `${probePrefix(formation)}${nodeId}${suffix}.bin`;
}
