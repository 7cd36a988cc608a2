import {
  type Disk,
  type DiskFile,
  type DiskLock,
  isMissingFile,
  namesIn,
  type SyncFile,
} from "../../io/mod.ts";

/**
 * A disk that ignores writes, removals and fsyncs. It protects the data of a lost cluster, which
 * may be mounted read-only, or be the last copy.
 */
export class ReadOnlyDisk implements Disk {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async open(path: string): Promise<DiskFile> {
    return new ReadOnlyFile(await this.#disk.open(path, { create: false, readOnly: true }));
  }

  openSync(path: string): SyncFile {
    return this.#disk.openSync(path);
  }

  /** Lists a folder. A missing one counts as empty, because some tools don't copy empty folders. */
  list(path: string): Promise<string[]> {
    return namesIn(this.#disk, path);
  }

  freeBytes(path: string): Promise<number> {
    return this.#disk.freeBytes(path);
  }

  volumeBytes(path: string): Promise<number> {
    return this.#disk.volumeBytes(path);
  }

  async lock(path: string): Promise<DiskLock> {
    try {
      return await this.#disk.lock(path, { readOnly: true });
    } catch (reason) {
      // There is no lock file to lock. Either no process uses the folder, or the folder is a
      // copy that was made without this file.
      if (isMissingFile(reason)) return { release() {} };
      throw reason;
    }
  }

  async makeDirectory(): Promise<void> {}
  async rename(): Promise<void> {}
  async remove(): Promise<void> {}
  async removeDirectory(): Promise<void> {}
  async syncDirectory(): Promise<void> {}
}

class ReadOnlyFile implements DiskFile {
  readonly #file: DiskFile;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#file.read(into, position);
  }

  size(): Promise<number> {
    return this.#file.size();
  }

  isAt(path: string): Promise<boolean> {
    return this.#file.isAt(path);
  }

  close(): void {
    this.#file.close();
  }

  async write(): Promise<void> {}
  writeSync(): void {}
  async sync(): Promise<void> {}
  syncSync(): void {}
  async truncate(): Promise<void> {}
}
