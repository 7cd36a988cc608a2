/**
 * Reads objects that a recovered cluster still has in the folder of the cluster that it was
 * recovered from.
 *
 * | key | |
 * | --- | --- |
 * | `FORMATION/recovering/GROUP.json` | the older formations that may have objects of the group |
 *
 * The header of an object contains its formation, and all its checksums depend on this. So older
 * objects are converted while they are read. The key is deleted once the group's own folder has all
 * objects.
 *
 * @module
 */

import {
  checkedKey,
  type ColdObjectName,
  formationPrefix,
  objectKey,
  objectNameOf,
} from "./keys.ts";
import {
  BLOCK_BYTES,
  blockStart,
  BlockSums,
  type ColdObject,
  encodeHeader,
  HEADER_BYTES,
  readBlocks,
  storedBytes,
  SUM_BYTES,
} from "./object.ts";
import { ColdError, type ColdStore, ColdStoreWrapper } from "./store.ts";

/** Size of the parts in which an object is copied. */
const PART_BYTES = 1 << 20;
/** Maximum number of older objects whose position is cached. */
const PLACES_MAX = 10_000;

/**
 * Notes that older formations may have objects of a group.
 *
 * @throws ColdError
 */
export async function beginRecovering(
  store: ColdStore,
  { formation, group }: Pick<ColdObjectName, "formation" | "group">,
  older: readonly string[],
): Promise<void> {
  const bytes = new TextEncoder().encode(`${JSON.stringify({ format: 1, formations: older })}\n`);
  await store.put(recoveringKey(formation, group), bytes.length, [bytes]);
}

/** Notes that the group's own folder has all its objects. @throws ColdError */
export async function endRecovering(
  store: ColdStore,
  { formation, group }: Pick<ColdObjectName, "formation" | "group">,
  signal?: AbortSignal,
): Promise<void> {
  await store.delete(recoveringKey(formation, group), signal);
}

/** Formations that may have objects of a group, latest first. @throws ColdError */
export async function olderFormationsOf(
  store: ColdStore,
  { formation, group }: Pick<ColdObjectName, "formation" | "group">,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  return await formationsIn(store, recoveringKey(formation, group), signal) ?? [];
}

/** Formations that may have objects of any group. @throws ColdError */
export async function olderFormations(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  for await (const key of store.list(recoveringPrefix(formation), signal)) {
    // All groups have the same list.
    const formations = await formationsIn(store, key, signal);
    if (formations !== undefined) return formations;
  }
  return [];
}

/** Copies an object to another store or formation, and checks it. @throws ColdError */
export async function copyObject(
  from: ColdStore,
  older: ColdObject,
  to: ColdStore,
  object: ColdObject,
  signal?: AbortSignal,
): Promise<void> {
  const size = storedBytes(object);
  const parts = async function* () {
    for (let at = 0; at < size; at += PART_BYTES) {
      yield await readAs(from, older, object, at, Math.min(PART_BYTES, size - at), signal);
    }
  };
  await to.put(objectKey(object), size, parts(), signal);
}

/** A shared store that also finds objects of older formations. */
export class RecoveredStore extends ColdStoreWrapper {
  /** By the new key: the older object. */
  readonly #places = new Map<string, ColdObject>();

  override async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    const known = this.#places.get(key);
    try {
      if (known !== undefined) return await this.#getOlder(key, known, start, length, signal);
    } catch (reason) {
      // It was copied, and the older one was deleted.
      if (!isMissing(reason)) throw reason;
      this.#places.delete(key);
    }
    try {
      return await super.get(key, start, length, signal);
    } catch (reason) {
      if (!isMissing(reason)) throw reason;
      const older = await this.#find(key, signal);
      if (older !== undefined) return await this.#getOlder(key, older, start, length, signal);
    }
    try {
      // It may have been copied meanwhile.
      return await super.get(key, start, length, signal);
    } catch (reason) {
      throw isMissing(reason) ? await this.#whereItWas(key, signal) ?? reason : reason;
    }
  }

  /** An error with the name from before the recovery, so that the object can be restored. */
  async #whereItWas(key: string, signal: AbortSignal | undefined): Promise<ColdError | undefined> {
    const name = objectNameOf(key);
    if (name === undefined) return undefined;
    const older = await olderFormationsOf(this.inner, name, signal);
    const [first, ...others] = older.map((formation) => objectKey({ ...name, formation }));
    if (first === undefined) return undefined;
    const detail = `${["the object is missing", ...others].join(", also as ")}; restore it, for ` +
      "example from an older version in the bucket";
    return new ColdError("not_found", this.name, first, detail);
  }

  #getOlder(
    key: string,
    older: ColdObject,
    start: number,
    length: number,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array> {
    const { formation = "" } = objectNameOf(key) ?? {};
    return readAs(this.inner, older, { ...older, formation }, start, length, signal);
  }

  async #find(key: string, signal: AbortSignal | undefined): Promise<ColdObject | undefined> {
    const name = objectNameOf(key);
    if (name === undefined) return undefined;
    for (const formation of await olderFormationsOf(this.inner, name, signal)) {
      const older = { ...name, formation };
      const stat = await this.inner.stat(objectKey(older), signal);
      if (stat === undefined) continue;
      const object = { ...older, bytes: bytesIn(stat.size) };
      if (this.#places.size >= PLACES_MAX) this.#places.clear();
      this.#places.set(key, object);
      return object;
    }
    return undefined;
  }
}

/** Returns a part of the stored form of `older`, converted to that of `object`. */
async function readAs(
  store: ColdStore,
  older: ColdObject,
  object: ColdObject,
  start: number,
  length: number,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const stretch = new Uint8Array(length);
  const put = (bytes: Uint8Array, at: number) => {
    const from = Math.max(0, start - at);
    if (from < bytes.length && at < start + length) {
      stretch.set(bytes.subarray(from, start + length - at), at + from - start);
    }
  };
  const header = encodeHeader(object);
  put(header, 0);
  const first = Math.max(0, Math.floor((start - HEADER_BYTES) / BLOCK_BYTES));
  const end = Math.ceil((start + length - HEADER_BYTES) / BLOCK_BYTES);
  if (end <= first) return stretch;
  const sums = new BlockSums(header);
  const sum = new DataView(new ArrayBuffer(SUM_BYTES));
  const payloads = await readBlocks(store, older, first, end - first, signal);
  for (const [at, payload] of payloads.entries()) {
    sum.setUint32(0, sums.of(first + at, payload), true);
    put(payload, blockStart(first + at));
    put(new Uint8Array(sum.buffer), blockStart(first + at) + payload.length);
  }
  return stretch;
}

/** Size of the data in a stored object; the inverse of {@linkcode storedBytes}. */
function bytesIn(size: number): number {
  const blocks = Math.ceil((size - HEADER_BYTES) / BLOCK_BYTES);
  return size - HEADER_BYTES - blocks * SUM_BYTES;
}

/** Reads a list of formations. Another node can delete it at any moment. */
async function formationsIn(
  store: ColdStore,
  key: string,
  signal: AbortSignal | undefined,
): Promise<readonly string[] | undefined> {
  try {
    const stat = await store.stat(key, signal);
    if (stat === undefined) return undefined;
    const bytes = await store.get(key, 0, stat.size, signal);
    return JSON.parse(new TextDecoder().decode(bytes)).formations;
  } catch (reason) {
    if (isMissing(reason)) return undefined;
    throw reason;
  }
}

function recoveringPrefix(formation: string): string {
  return `${formationPrefix(formation)}recovering/`;
}

function recoveringKey(formation: string, group: number): string {
  return checkedKey(`${recoveringPrefix(formation)}${group}.json`);
}

function isMissing(reason: unknown): boolean {
  return reason instanceof ColdError && reason.kind === "not_found";
}
