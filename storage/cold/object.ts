/**
 * Reads and checks stored objects. `layout.ts` describes the format.
 *
 * @module
 */

import { decompressBlock } from "./compression.ts";
import { objectKey } from "./keys.ts";
import { BLOCK_BYTES, type ColdObject, ObjectLayout, payloadBytes } from "./layout.ts";
import type { ByteParts, ColdStore } from "./store.ts";

/** Size of the parts in which a whole object is read. */
const PART_BYTES = 1 << 20;

/** Reads the layout of a stored object. @throws ColdError as {@linkcode ColdStore.get} */
export function readLayout(
  store: ColdStore,
  object: ColdObject,
  signal?: AbortSignal,
): Promise<ObjectLayout> {
  const key = objectKey(object);
  return ObjectLayout.read(store.name, object, (length) => store.get(key, 0, length, signal));
}

/**
 * Reads `count` blocks from block `first` on, in one request.
 *
 * @returns the content of each block, for {@linkcode payloadOf}; all share the same memory
 * @throws ColdError as {@linkcode ColdStore.get}; `corrupt` also if a checksum is wrong
 */
export async function readBlocks(
  store: ColdStore,
  layout: ObjectLayout,
  first: number,
  count: number,
  signal?: AbortSignal,
): Promise<Uint8Array[]> {
  const start = layout.start(first);
  const length = layout.start(first + count) - start;
  const bytes = await store.get(objectKey(layout.object), start, length, signal);
  return Array.from({ length: count }, (_, at) => {
    const block = first + at;
    const stored = bytes.subarray(layout.start(block) - start, layout.start(block + 1) - start);
    return layout.contentOf(store.name, block, stored);
  });
}

/**
 * Returns the data of a block, decompressing `content` if needed.
 *
 * @param source where the object is, for errors
 * @throws ColdError `corrupt`
 */
export function payloadOf(
  source: string,
  layout: ObjectLayout,
  block: number,
  content: Uint8Array,
): Uint8Array {
  if (!layout.isCompressed) return content;
  const length = payloadBytes(layout.object, block);
  if (content.length === length) return content;
  const payload = decompressBlock(content, length);
  if (payload !== undefined) return payload;
  throw layout.damage(
    source,
    layout.start(block),
    `a block does not decompress to ${length} bytes`,
  );
}

/**
 * Yields the parts of a stored object, such as one from another node, and verifies them. Throws
 * before finishing if a part is damaged or from another copy, so a damaged object is never stored.
 *
 * @param source where the parts come from, for errors
 * @throws ColdError `corrupt`
 */
export async function* checkedParts(
  source: string,
  layout: ObjectLayout,
  parts: ByteParts,
): AsyncGenerator<Uint8Array> {
  const check = new BlockChecker(source, layout);
  for await (const part of parts) {
    check.add(part);
    yield part;
  }
  check.end();
}

/**
 * Reads a whole object and checks all of it.
 *
 * @throws ColdError as {@linkcode ColdStore.get}
 */
export async function checkObject(
  store: ColdStore,
  object: ColdObject,
  signal?: AbortSignal,
): Promise<void> {
  for await (const _ of storedParts(store, await readLayout(store, object, signal), signal));
}

/**
 * Reads the stored form of an object in parts of up to 1 MiB, like {@linkcode checkedParts}.
 *
 * @throws ColdError as {@linkcode ColdStore.get}
 */
export function storedParts(
  store: ColdStore,
  layout: ObjectLayout,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { object, size } = layout;
  const parts = async function* () {
    for (let at = 0; at < size; at += PART_BYTES) {
      yield await store.get(objectKey(object), at, Math.min(PART_BYTES, size - at), signal);
    }
  };
  return checkedParts(store.name, layout, parts());
}

/** Checks an object that arrives in parts of any size. */
class BlockChecker {
  readonly #source: string;
  readonly #layout: ObjectLayout;
  /** Buffers the object's header and index at first, and then the current block. */
  readonly #coming: Uint8Array;
  #block = -1;
  #filled = 0;
  #taken = 0;

  constructor(source: string, layout: ObjectLayout) {
    this.#source = source;
    this.#layout = layout;
    this.#coming = new Uint8Array(Math.min(layout.size, layout.head.length + BLOCK_BYTES));
  }

  add(part: Uint8Array): void {
    const layout = this.#layout;
    for (let at = 0; at < part.length;) {
      if (this.#taken === layout.size) {
        throw this.#cut("the object continues after its expected end");
      }
      const end = layout.start(this.#block + 1);
      const piece = part.subarray(at, at + end - this.#taken);
      this.#coming.set(piece, this.#filled);
      this.#filled += piece.length;
      this.#taken += piece.length;
      at += piece.length;
      if (this.#taken < end) return;
      const stored = this.#coming.subarray(0, this.#filled);
      if (this.#block < 0) layout.checkHead(this.#source, stored);
      else layout.contentOf(this.#source, this.#block, stored);
      this.#block++;
      this.#filled = 0;
    }
  }

  end(): void {
    if (this.#taken < this.#layout.size) throw this.#cut("the object ends too early");
  }

  #cut(detail: string): Error {
    return this.#layout.damage(this.#source, this.#taken, detail);
  }
}
