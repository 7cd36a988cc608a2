/**
 * Where the bytes of a table are: on a disk, or in memory.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Disk, DiskError, type DiskFile } from "../../io/mod.ts";

/** Bytes to write at once, and to sync at once. With more, a sync of the journal would have to wait. */
const WRITE_BYTES = 512 << 10;

/** A finished file. */
export interface TableFile extends Pick<DiskFile, "read" | "size"> {
  readSync(into: Uint8Array, position: number): number;
  /** Set if it is in memory. */
  readonly memoryBytes?: number;
}

/** Opens the file for each read, because thousands of tables would use up the handles for connections. */
export function fileAt(disk: Disk, path: string): TableFile {
  const withFile = async <T>(use: (file: DiskFile) => Promise<T>): Promise<T> => {
    const file = await disk.open(path, { create: false, readOnly: true });
    return await use(file).finally(() => file.close());
  };
  return {
    readSync: (into, position) => disk.readSync(path, into, position),
    read: (into, position) => withFile((file) => file.read(into, position)),
    size: () => withFile((file) => file.size()),
  };
}

/** A file with these bytes. */
export function fileOf(bytes: Uint8Array): TableFile {
  const readSync = (into: Uint8Array, position: number): number => {
    const part = bytes.subarray(position, position + into.length);
    into.set(part);
    return part.length;
  };
  return {
    memoryBytes: bytes.length,
    readSync,
    read: (into, position) => Promise.resolve(readSync(into, position)),
    size: () => Promise.resolve(bytes.length),
  };
}

/** A temporary file. Without a disk, it only collects its bytes. */
export class GrowingFile {
  readonly #disk: Disk | undefined;
  readonly #path: string;
  #file: DiskFile | undefined;
  #exists = false;
  #chunks: Uint8Array[] = [];
  #size = 0;
  #written = 0;

  constructor(disk: Disk | undefined, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  async append(chunk: Uint8Array): Promise<void> {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size - this.#written >= WRITE_BYTES) await this.#write();
  }

  async end(): Promise<void> {
    await this.#write();
    this.#close();
  }

  /** Returns the bytes that aren't written yet. */
  take(): Uint8Array {
    return Buffer.concat(this.#chunks.splice(0));
  }

  async rename(path: string): Promise<void> {
    await this.#disk?.rename(this.#path, path);
    this.#exists = false;
  }

  async discard(): Promise<void> {
    this.#close();
    if (this.#exists) await this.#disk?.remove(this.#path).catch(unlessMissing);
  }

  async #write(): Promise<void> {
    if (this.#disk === undefined) return;
    this.#exists = true;
    const file = this.#file ??= await this.#disk.open(this.#path, { create: true });
    await file.write(this.take(), this.#written);
    await file.sync();
    this.#written = this.#size;
  }

  #close(): void {
    this.#file?.close();
    this.#file = undefined;
  }
}

/** Throws an error, unless it says that a file is missing. */
export function unlessMissing(error: unknown): undefined {
  if (!(error instanceof DiskError && error.code === "not_found")) throw error;
}
