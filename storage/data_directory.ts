/**
 * Notices when the data directory of a running node is deleted, moved, emptied or replaced. Writes to
 * open files still succeed then, but no restart would find them.
 *
 * The node may have the last copy of its data, so it keeps running. It leaves the directory's path
 * alone meanwhile: a file there would be lost once an operator puts the directory back, or would
 * damage another directory that has taken its place.
 *
 * @module
 */

import {
  BackgroundTask,
  type Clock,
  type Disk,
  DiskError,
  isGoneDirectory,
  isMissingFile,
} from "../io/mod.ts";
import type { Journal } from "./journal/mod.ts";

const CHECK_MS = 1_000;

/** Runs an operation that changes the file or folder at `path`. */
type Guard = <T>(path: string, change: () => Promise<T>) => Promise<T>;

/** One thread's view of the data directory. It counts as present until it is watched. */
export class DataDirectory {
  /** Whether the directory was gone at the last check. */
  isGone = false;
  /** The disk, on which changes in the directory fail with the code `gone` while it is gone. */
  readonly disk: Disk;
  /** The disk for journals, which can't survive a failure. Changes wait for the directory. */
  readonly waitingDisk: Disk;
  readonly #path: string;
  #journals: readonly Pick<Journal, "isInPlace">[] = [];
  #onChange = (): void => {};
  #task: BackgroundTask | undefined;
  /** Resolves when the directory returns, or the node stops. */
  #back = Promise.withResolvers<void>();
  /** The numbers of the last check that has begun, and of the one that has set `isGone`. */
  #begun = 0;
  #applied = 0;

  /** @param path absolute */
  constructor(disk: Disk, path: string) {
    this.#path = path;
    this.disk = guarded(disk, (path, change) => this.#unlessGone(path, change));
    this.waitingDisk = guarded(disk, (path, change) => this.#whenBack(path, change));
  }

  /** Checks every second, and before each change, that these journals are in their places. */
  watch(
    journals: readonly Pick<Journal, "isInPlace">[],
    clock: Pick<Clock, "setTimer">,
    onChange: () => void,
  ): void {
    if (journals.length === 0) return;
    this.#journals = journals;
    this.#onChange = onChange;
    this.#task = new BackgroundTask({
      step: () => this.check(),
      onError() {},
      repeat: { clock, everyMs: CHECK_MS },
    }).start();
  }

  /** Ends the regular checks. Changes that would wait fail from now on. */
  stop(): void {
    void this.#task?.stop();
    this.#back.resolve();
  }

  /** Updates `isGone` now. */
  async check(): Promise<void> {
    const number = ++this.#begun;
    const found = await Promise.all(this.#journals.map((journal) => journal.isInPlace()));
    const isGone = found.includes(false) || (this.isGone && found.includes(undefined));
    if (number < this.#applied) return;
    this.#applied = number;
    if (isGone === this.isGone) return;
    this.isGone = isGone;
    if (isGone) this.#back = Promise.withResolvers();
    else this.#back.resolve();
    this.#onChange();
  }

  #unlessGone<T>(path: string, change: () => Promise<T>): Promise<T> {
    const isWatched = this.#journals.length > 0 && `${path}/`.startsWith(`${this.#path}/`);
    if (!isWatched) return change();
    return this.#require().then(change).catch(async (error) => {
      if (isMissingFile(error)) await this.#require();
      throw error;
    });
  }

  async #require(): Promise<void> {
    await this.check();
    if (this.isGone) throw new DiskError("gone", this.#path, "the data directory has vanished");
  }

  async #whenBack<T>(path: string, change: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await this.#unlessGone(path, change);
      } catch (error) {
        if (!isGoneDirectory(error) || this.#task?.signal.aborted) throw error;
        await this.#back.promise;
      }
    }
  }
}

/** Returns a disk whose changes, and whose files that can be changed, go through `guard`. */
function guarded(disk: Disk, guard: Guard): Disk {
  return {
    get shortage(): string | undefined {
      return disk.shortage;
    },
    open: (path, options) =>
      options.readOnly ? disk.open(path, options) : guard(path, () => disk.open(path, options)),
    makeDirectory: (path, options) => guard(path, () => disk.makeDirectory(path, options)),
    rename: (from, to) => guard(to, () => disk.rename(from, to)),
    remove: (path) => guard(path, () => disk.remove(path)),
    removeDirectory: (path) => guard(path, () => disk.removeDirectory(path)),
    syncDirectory: (path) => guard(path, () => disk.syncDirectory(path)),
    openSync: (path) => disk.openSync(path),
    list: (path) => disk.list(path),
    freeBytes: (path) => disk.freeBytes(path),
    volumeBytes: (path) => disk.volumeBytes(path),
    lock: (path, options) => disk.lock(path, options),
  };
}
