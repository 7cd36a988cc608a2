/**
 * Stores objects as files in a folder.
 *
 * ```
 * ROOT/<formation>/<group>/<number>-<term>.object
 * ROOT/.incoming/<random>                            incomplete objects
 * ```
 *
 * A file only gets its final name once it is durable. So after a crash, an object is complete or
 * doesn't exist. The next start removes incomplete files. A folder belongs to one node.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Disk, DiskError, type DiskFile, isMissingFile, type Random } from "../../io/mod.ts";
import { isFolderName, isObjectFileName } from "../../protocol/mod.ts";
import { checkedKey, checkedPrefix } from "./keys.ts";
import {
  type ByteParts,
  ColdError,
  type ColdErrorKind,
  type ColdStore,
  exactly,
  type ObjectStat,
} from "./store.ts";

export interface FsColdStoreOptions {
  readonly disk: Disk;
  /** Makes temporary file names unique, because several stores in a process can share a folder. */
  readonly random: Random;
  /** Absolute path of the folder; see {@linkcode prepareColdFolder}. */
  readonly root: string;
}

/**
 * Bytes of an object to write between fsyncs. A much larger backlog would delay the journal's next
 * fsync, and with it all appends.
 */
const SYNC_STEP_BYTES = 1 << 20;

const INCOMING = ".incoming";
const INCOMING_NAME_BYTES = 12;

/**
 * Prepares the folder of an {@linkcode FsColdStore}, and removes incomplete files of earlier runs.
 * Call this once at each start, before the first store uses the folder.
 *
 * @returns the number of removed files
 * @throws DiskError
 */
export async function prepareColdFolder(disk: Disk, root: string): Promise<number> {
  const incoming = `${root}/${INCOMING}`;
  await disk.makeDirectory(incoming);
  await disk.syncDirectory(parentOf(root));
  const leftovers = await disk.list(incoming);
  for (const name of leftovers) await disk.remove(`${incoming}/${name}`);
  return leftovers.length;
}

/** Stores each object in a file. `fs.ts` explains how. */
export class FsColdStore implements ColdStore {
  readonly options: FsColdStoreOptions;
  readonly name: string;
  readonly isShared = false;
  /** Folders that were created durably. */
  #folders = new Set<string>();

  constructor(options: FsColdStoreOptions) {
    this.options = options;
    this.name = options.root;
  }

  async put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    const { disk, root } = this.options;
    const path = this.#path(key);
    const temporary = `${root}/${INCOMING}/${this.#incomingName()}`;
    try {
      await this.#makeFolder(parentOf(temporary));
      // A node that stops doesn't wait for this, and its owner may be deleting the directory.
      signal?.throwIfAborted();
      await this.#write(temporary, exactly(size, parts, signal));
      signal?.throwIfAborted();
      await this.#makeFolder(parentOf(path));
      signal?.throwIfAborted();
      await disk.rename(temporary, path);
    } catch (error) {
      // The folder may have been deleted. The next `put` creates it again.
      this.#folders.clear();
      await disk.remove(temporary).catch(() => {});
      throw this.#failure(error, key, "unavailable");
    }
    try {
      await disk.syncDirectory(parentOf(path));
    } catch (error) {
      throw this.#failure(error, key, "unavailable");
    }
  }

  async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    const into = new Uint8Array(length);
    await this.#withFile(key, async (file) => {
      signal?.throwIfAborted();
      if (await file.read(into, start) === length) return;
      const detail = `the object ends here, but should have at least ${start + length} bytes`;
      throw new ColdError("corrupt", this.name, key, detail, { offset: await file.size() });
    }, signal);
    signal?.throwIfAborted();
    return into;
  }

  async stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    try {
      return await this.#withFile(key, async (file) => ({ size: await file.size() }), signal);
    } catch (error) {
      if (error instanceof ColdError && error.kind === "not_found") return undefined;
      throw error;
    }
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    try {
      await this.options.disk.remove(this.#path(key));
    } catch (error) {
      if (!isMissingFile(error)) throw this.#failure(error, key, "unavailable");
    }
  }

  async *list(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    for (const name of await this.#namesIn(checkedPrefix(prefix))) {
      signal?.throwIfAborted();
      if (isObjectFileName(name)) yield prefix + name;
      else if (isFolderName(name)) yield* this.list(`${prefix}${name}/`, signal);
    }
  }

  async *folders(signal?: AbortSignal): AsyncGenerator<string> {
    for (const name of await this.#namesIn("/")) {
      signal?.throwIfAborted();
      if (isFolderName(name) && !isObjectFileName(name)) yield name;
    }
  }

  async makeDurable(prefix: string): Promise<void> {
    try {
      await this.options.disk.syncDirectory(this.#folder(checkedPrefix(prefix)));
    } catch (error) {
      if (!isMissingFile(error)) throw this.#failure(error, prefix, "unavailable");
    }
  }

  close(): void {}

  async #write(path: string, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const file = await this.options.disk.open(path, { create: true });
    try {
      let position = 0;
      let synced = 0;
      for await (const part of parts) {
        await file.write(part, position);
        position += part.length;
        if (position - synced < SYNC_STEP_BYTES) continue;
        await file.sync();
        synced = position;
      }
      await file.sync();
    } finally {
      file.close();
    }
  }

  /** Durably creates a folder and its parents, up to the root. */
  async #makeFolder(folder: string): Promise<void> {
    if (this.#folders.has(folder)) return;
    const { disk, root } = this.options;
    await disk.makeDirectory(folder);
    for (let at = folder; at !== root;) {
      at = parentOf(at);
      await disk.syncDirectory(at);
    }
    this.#folders.add(folder);
  }

  async #withFile<T>(
    key: string,
    work: (file: DiskFile) => Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    signal?.throwIfAborted();
    const path = this.#path(key);
    try {
      const file = await this.options.disk.open(path, { create: false, readOnly: true });
      try {
        return await work(file);
      } finally {
        file.close();
      }
    } catch (error) {
      throw this.#failure(error, key, "not_found");
    }
  }

  async #namesIn(prefix: string): Promise<string[]> {
    try {
      return await this.options.disk.list(this.#folder(prefix));
    } catch (error) {
      if (isMissingFile(error)) return [];
      throw this.#failure(error, prefix, "unavailable");
    }
  }

  /**
   * Converts a DiskError to a ColdError. Returns other errors unchanged.
   * @param missing the kind of ColdError to use if a file is missing
   */
  #failure(error: unknown, key: string, missing: ColdErrorKind): unknown {
    if (!(error instanceof DiskError)) return error;
    const kind = error.code === "full"
      ? "full"
      : error.code === "not_found"
      ? missing
      : "unavailable";
    const detail = kind === "not_found" ? "the file is missing" : error.message;
    return new ColdError(kind, this.name, key, detail, { cause: error });
  }

  #path(key: string): string {
    return `${this.options.root}/${checkedKey(key)}`;
  }

  #folder(prefix: string): string {
    return `${this.options.root}/${prefix}`.slice(0, -1);
  }

  #incomingName(): string {
    return Buffer.from(this.options.random.bytes(INCOMING_NAME_BYTES)).toString("hex");
  }
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf("/")));
}
