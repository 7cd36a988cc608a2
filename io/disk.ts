/**
 * The {@linkcode Disk} implementation for the real file system.
 *
 * @module
 */

import * as fs from "node:fs";
import { access, readdir, rename, rmdir, stat, statfs, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { messageOf } from "./errors.ts";
import { retryWhileInUse } from "./file_in_use.ts";
import { makeInnerFolder, makePrivateDirectory } from "./folders.ts";
import { lockedFile } from "./lock.ts";
import {
  type Disk,
  DiskError,
  type DiskErrorCode,
  type DiskFile,
  type DiskLock,
  type SyncFile,
} from "./mod.ts";
import { isGranted, isWindows } from "./runtime.ts";
import { currentShortage, isShortage, retryOnShortage } from "./shortage.ts";

const { O_CREAT, O_RDONLY, O_RDWR, R_OK } = fs.constants;
/** The maximum size of an asynchronous write. Deno copies the bytes, which blocks the loop. */
const WRITE_BYTES_MAX = 1 << 20;

export const systemDisk: Disk = {
  get shortage(): string | undefined {
    return currentShortage();
  },
  async open(path, { create, readOnly = false }): Promise<DiskFile> {
    const flags = (readOnly ? O_RDONLY : O_RDWR) | (create ? O_CREAT : 0);
    return new SystemFile(path, await opened(path, flags));
  },
  openSync(path: string): SyncFile {
    const handle = reading(path, () => fs.openSync(path, O_RDONLY));
    return {
      read: (into, position) => readSync(path, handle, into, position),
      close: () => fs.closeSync(handle),
    };
  },
  async makeDirectory(path, { isPrivate } = { isPrivate: false }): Promise<void> {
    const made: string[] = [];
    // Even the root can be missing, if it is a Windows drive.
    for (let at = path; at !== dirname(at) && await isMissing(at); at = dirname(at)) made.push(at);
    await mapped(path, isPrivate ? makePrivateDirectory(path) : makeInnerFolder(path));
    for (const folder of made) {
      if (await mayRead(dirname(folder))) await systemDisk.syncDirectory(dirname(folder));
    }
  },
  async list(path: string): Promise<string[]> {
    return (await mapped(path, retryOnShortage(() => readdir(path)))).sort();
  },
  rename: (from, to) => mapped(from, retryWhileInUse(() => rename(from, to))),
  remove: (path) => mapped(path, retryWhileInUse(() => unlink(path))),
  removeDirectory: (path) => mapped(path, retryWhileInUse(() => rmdir(path))),
  async syncDirectory(path: string): Promise<void> {
    // Windows documents no fsync for directories, so a power failure can undo a recent rename.
    if (isWindows) return await mapped(path, access(path));
    const folder = await opened(path, O_RDONLY);
    try {
      await mapped(path, called<void>((done) => fs.fsync(folder, done)));
    } finally {
      fs.closeSync(folder);
    }
  },
  freeBytes: (path) => mapped(path, statfs(path)).then(({ bavail, bsize }) => bavail * bsize),
  volumeBytes: (path) => mapped(path, statfs(path)).then(({ blocks, bsize }) => blocks * bsize),
  async lock(path, { readOnly } = { readOnly: false }): Promise<DiskLock> {
    const lock = await mapped(path, retryOnShortage(() => lockedFile(path, readOnly)));
    if (lock === undefined) throw new DiskError("locked", path, "another process holds this lock");
    // Never delete the lock file, or two processes could lock different files with this name.
    return lock;
  },
};

function readSync(path: string, handle: number, into: Uint8Array, position: number): number {
  // Fail if the file was unlinked. Otherwise, reads would succeed until the next start, and the
  // loss would go unrepaired. Without its folder, nothing can be repaired, and this is the last copy.
  if (reading(path, () => fs.fstatSync(handle)).nlink === 0 && fs.existsSync(dirname(path))) {
    throw new DiskError("not_found", path, "the file was removed");
  }
  let done = 0;
  for (let count = 1; count > 0 && done < into.length; done += count) {
    const at = done;
    count = reading(path, () => fs.readSync(handle, into, at, into.length - at, position + at));
  }
  return done;
}

/**
 * Runs a blocking, read-only file operation. If file descriptors or kernel memory have run
 * out, throws a `DiskError` with the code `shortage`.
 */
function reading<T>(path: string, operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    if (isShortage(error)) throw new DiskError("shortage", path, messageOf(error));
    throw diskError(path, error);
  }
}

async function isMissing(path: string): Promise<boolean> {
  return await stat(path).then(() => false, (error) => codeOf(error) === "ENOENT");
}

/**
 * Whether this process may open a folder, which it must do to fsync it. The folders above the
 * data directory may not be readable.
 */
async function mayRead(folder: string): Promise<boolean> {
  return isGranted({ name: "read", path: folder }) &&
    await access(folder, R_OK).then(() => true, () => false);
}

class SystemFile implements DiskFile {
  readonly path: string;
  readonly #handle: number;
  /**
   * A second descriptor for fsyncs, because on Deno an fsync blocks writes to its descriptor. Falls
   * back to `#handle` if no second one can be opened.
   */
  #syncHandle: number | undefined;

  constructor(path: string, handle: number) {
    this.path = path;
    this.#handle = handle;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const read: Call<number> = (end) =>
        fs.read(this.#handle, into, done, into.length - done, position + done, end);
      const count = await mapped(this.path, retryOnShortage(() => called(read)));
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const length = Math.min(bytes.length - done, WRITE_BYTES_MAX);
      done += await this.#called<number>((end) =>
        fs.write(this.#handle, bytes, done, length, position + done, end)
      );
    }
  }

  writeSync(bytes: Uint8Array, position: number): void {
    try {
      for (let done = 0; done < bytes.length;) {
        done += fs.writeSync(this.#handle, bytes, done, bytes.length - done, position + done);
      }
    } catch (error) {
      throw diskError(this.path, error);
    }
  }

  async sync(): Promise<void> {
    const handle = this.#syncHandle ??= await this.#openAgain() ?? this.#handle;
    await this.#called<void>((done) => fs.fdatasync(handle, done));
  }

  /**
   * Opens a second descriptor for this file. Returns undefined if that fails, or if the file was
   * renamed. Doesn't wait out a descriptor shortage, because that would delay the fsync.
   */
  async #openAgain(): Promise<number | undefined> {
    const again = await called<number>((done) => fs.open(this.path, O_RDWR, done))
      .catch(() => undefined);
    if (again === undefined) return undefined;
    const [own, other] = [fs.fstatSync(this.#handle), fs.fstatSync(again)];
    if (own.ino !== 0 && isSameFile(own, other)) return again;
    fs.closeSync(again);
  }

  syncSync(): void {
    try {
      fs.fdatasyncSync(this.#handle);
    } catch (error) {
      throw diskError(this.path, error);
    }
  }

  async size(): Promise<number> {
    return (await this.#called<fs.Stats>((done) => fs.fstat(this.#handle, done))).size;
  }

  async isAt(path: string): Promise<boolean> {
    try {
      return isSameFile(fs.fstatSync(this.#handle), await stat(path));
    } catch (error) {
      if (codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR") return false;
      throw diskError(path, error);
    }
  }

  truncate(length: number): Promise<void> {
    return this.#called((done) => fs.ftruncate(this.#handle, length, done));
  }

  close(): void {
    fs.closeSync(this.#handle);
    if (this.#syncHandle !== undefined && this.#syncHandle !== this.#handle) {
      fs.closeSync(this.#syncHandle);
    }
  }

  #called<T>(call: Call<T>): Promise<T> {
    return mapped(this.path, called(call));
  }
}

function isSameFile(one: fs.Stats, other: fs.Stats): boolean {
  // On Windows, `stat` and `fstat` can report different devices for one file.
  return one.ino === other.ino && (isWindows || one.dev === other.dev);
}

/** Calls a function of `node:fs`, which passes its result to `done`. */
type Call<T> = (done: (error: Error | null, value?: T) => void) => void;

/** Promisifies a call. The promise API of `node:fs` needs the slower `FileHandle` objects. */
function called<T>(call: Call<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, value) => error ? reject(error) : resolve(value as T));
  });
}

function opened(path: string, flags: number): Promise<number> {
  return mapped(path, retryOnShortage(() => called((done) => fs.open(path, flags, done))));
}

async function mapped<T>(path: string, outcome: Promise<T>): Promise<T> {
  try {
    return await outcome;
  } catch (error) {
    throw diskError(path, error);
  }
}

function diskError(path: string, error: unknown): DiskError {
  const detail = messageOf(error);
  return new DiskError(kindOf(codeOf(error)), path, detail);
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}

function kindOf(code: unknown): DiskErrorCode {
  switch (code) {
    case "ENOENT":
      return "not_found";
    case "ENOSPC":
    case "EDQUOT":
      return "full";
    default:
      return "failed";
  }
}
