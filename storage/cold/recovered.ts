/**
 * Lets a recovered cluster read the objects that are still in the folder of the original cluster.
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

import { LruCache } from "../../io/mod.ts";
import {
  checkedKey,
  type ColdObjectName,
  formationPrefix,
  mayBeCompressed,
  objectKey,
  objectNameOf,
} from "./keys.ts";
import {
  BLOCK_BYTES,
  type ColdObject,
  decodeHeader,
  HEADER_BYTES,
  type ObjectLayout,
  SUM_BYTES,
} from "./layout.ts";
import { readBlocks, readLayout } from "./object.ts";
import { blocksAround, storedRange } from "./object_writer.ts";
import { ColdError, type ColdStore, ColdStoreWrapper } from "./store.ts";

/** Size of the parts in which an object is copied. */
const PART_BYTES = 1 << 20;
/** Maximum number of cached layouts of objects that are still in the original cluster's folder. */
const OLDER_LAYOUTS_MAX = 2_000;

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

/**
 * Records that all of a group's objects were copied from the original cluster's folder, so reads no
 * longer need to look there.
 * @throws ColdError
 */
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
  const layout = await readLayout(from, older, signal);
  const { size } = layout;
  const parts = async function* () {
    for (let at = 0; at < size; at += PART_BYTES) {
      yield await readAs(from, layout, object, at, Math.min(PART_BYTES, size - at), signal);
    }
  };
  await to.put(objectKey(object), size, parts(), signal);
}

/** A store for a recovered cluster. Looks for missing objects in the original cluster's folder. */
export class RecoveredStore extends ColdStoreWrapper {
  /** Caches the layouts of objects found in older formations, by their key in this formation. */
  readonly #olderLayouts = new LruCache<ObjectLayout>(OLDER_LAYOUTS_MAX);

  override async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    const known = this.#olderLayouts.get(key);
    try {
      if (known !== undefined) return await this.#getOlder(key, known, start, length, signal);
    } catch (reason) {
      // The original is deleted once it is copied to this cluster's folder, so read the copy.
      if (!isMissing(reason)) throw reason;
      this.#olderLayouts.delete(key);
    }
    try {
      return await super.get(key, start, length, signal);
    } catch (reason) {
      if (!isMissing(reason)) throw reason;
    }
    try {
      const older = await this.#find(key, signal);
      if (older !== undefined) return await this.#getOlder(key, older, start, length, signal);
    } catch (reason) {
      if (!isMissing(reason)) throw reason;
    }
    try {
      // The object may have been copied to the new key meanwhile.
      return await super.get(key, start, length, signal);
    } catch (reason) {
      throw isMissing(reason) ? await this.#whereItWas(key, signal) ?? reason : reason;
    }
  }

  /**
   * Returns the error for a missing object. It names the key that the object had before the
   * recovery, so that an operator can restore it there.
   */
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
    older: ObjectLayout,
    start: number,
    length: number,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array> {
    const { formation = "" } = objectNameOf(key) ?? {};
    return readAs(this.inner, older, { ...older.object, formation }, start, length, signal);
  }

  async #find(key: string, signal: AbortSignal | undefined): Promise<ObjectLayout | undefined> {
    const name = objectNameOf(key);
    if (name === undefined) return undefined;
    for (const formation of await olderFormationsOf(this.inner, name, signal)) {
      const older = { ...name, formation };
      const stat = await this.inner.stat(objectKey(older), signal);
      if (stat === undefined) continue;
      const bytes = mayBeCompressed(older)
        ? await this.#bytesInHeader(objectKey(older), signal)
        : bytesIn(stat.size);
      const layout = await readLayout(this.inner, { ...older, bytes }, signal);
      this.#olderLayouts.set(key, layout);
      return layout;
    }
    return undefined;
  }

  async #bytesInHeader(key: string, signal: AbortSignal | undefined): Promise<number> {
    const header = decodeHeader(await this.inner.get(key, 0, HEADER_BYTES, signal));
    if (header !== undefined) return header.bytes;
    throw new ColdError("corrupt", this.name, key, "the object has no valid header", { offset: 0 });
  }
}

/**
 * Reads a byte range of an older formation's object, and returns it as if it were stored under the
 * name of `object`, which changes the header and the checksums.
 */
async function readAs(
  store: ColdStore,
  older: ObjectLayout,
  object: ColdObject,
  start: number,
  length: number,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const [first, count] = blocksAround(older, start, length);
  const contents = count === 0 ? [] : await readBlocks(store, older, first, count, signal);
  return storedRange(older.renamed(object), contents.values(), start, length);
}

/** Returns how much data an uncompressed object contains, given its stored size. */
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
