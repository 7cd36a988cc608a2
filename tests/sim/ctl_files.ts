/**
 * The files of `ursulactl` on a simulated disk, from which a node can also recover a backup.
 *
 * @module
 */

import { posix } from "node:path";
import type { Files, LockedFile } from "../../ctl/machine.ts";
import { DiskError, type DiskErrorCode } from "../../io/mod.ts";
import type { SimDisk } from "./disk.ts";
import type { SimProcess } from "./globals.ts";

/** The files as one process sees them. Once it is killed, it changes nothing and has no locks. */
export class SimFiles implements Files {
  readonly #disk: SimDisk;
  readonly #process: SimProcess;

  constructor(disk: SimDisk, process: SimProcess) {
    this.#disk = disk;
    this.#process = process;
  }

  async readText(path: string): Promise<string> {
    return new TextDecoder().decode(await this.#content(path));
  }

  async sizeOf(path: string): Promise<number | undefined> {
    return (await unless("not_found", this.#content(path)))?.length;
  }

  async *read(path: string): AsyncIterable<Uint8Array> {
    yield await this.#content(path);
  }

  async write(path: string, parts: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#makeFolderOf(path);
    const file = await this.#do(() => this.#disk.open(whole(path), { create: true }));
    try {
      await this.#do(() => file.truncate(0));
      let position = 0;
      for await (const part of parts) {
        await this.#do(() => file.write(part, position));
        position += part.length;
      }
      await this.#do(() => file.sync());
    } finally {
      file.close();
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#makeFolderOf(to);
    await this.#do(() => this.#disk.rename(whole(from), whole(to)));
  }

  async remove(path: string): Promise<void> {
    await unless("not_found", this.#do(() => this.#disk.remove(whole(path))));
  }

  async list(path: string): Promise<string[]> {
    return await unless("not_found", this.#do(() => this.#disk.list(whole(path)))) ?? [];
  }

  syncFolder(path: string): Promise<void> {
    return this.#do(() => this.#disk.syncDirectory(whole(path)));
  }

  async lock(path: string): Promise<LockedFile | undefined> {
    await this.#makeFolderOf(path);
    const { onKill } = this.#process;
    const close = await this.#do(async () => {
      const lock = await unless("locked", this.#disk.lock(whole(path)));
      if (lock === undefined) return undefined;
      const release = () => {
        if (onKill.delete(release)) lock.release();
      };
      onKill.add(release);
      if (this.#process.isKilled) release();
      return release;
    });
    if (close === undefined) return undefined;
    const file = await this.#do(() => this.#disk.open(whole(path), { create: true }));
    const text = await this.readText(path);
    let length = await file.size();
    return {
      text,
      append: (text) => {
        const bytes = new TextEncoder().encode(text);
        const position = length;
        length += bytes.length;
        return this.#do(() => file.write(bytes, position));
      },
      clear: () => this.#do(() => file.truncate(length = 0)),
      close,
    };
  }

  #content(path: string): Promise<Uint8Array> {
    return this.#do(async () => {
      const file = await this.#disk.open(whole(path), { create: false });
      const bytes = new Uint8Array(await file.size());
      const length = await file.read(bytes, 0).finally(() => file.close());
      return bytes.subarray(0, length);
    });
  }

  #makeFolderOf(path: string): Promise<void> {
    return this.#do(() => this.#disk.makeDirectory(posix.dirname(whole(path))));
  }

  #do<T>(work: () => Promise<T>): Promise<T> {
    return this.#process.unlessKilled(work);
  }
}

function whole(path: string): string {
  return posix.resolve("/", path);
}

async function unless<T>(code: DiskErrorCode, result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== code) throw error;
  }
}
