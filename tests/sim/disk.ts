/**
 * A simulated disk that loses data which was never synced.
 *
 * It has two states: what a running system sees (the page cache), and what is on the medium.
 * {@linkcode SimDisk.kill} ends the process and keeps the page cache. {@linkcode SimDisk.crash}
 * cuts the power. Then each sector and directory entry that wasn't synced has its old or its new
 * content, depending on the seed. Sectors are always written completely or not at all, and new
 * directories are durable immediately.
 *
 * @module
 */

import {
  type Clock,
  type Disk,
  DiskError,
  type DiskErrorCode,
  type DiskFile,
  type DiskLock,
  type SyncFile,
} from "../../io/mod.ts";
import { applied, Inode, Medium, parentOf, SECTOR_BYTES } from "./medium.ts";
import type { SimRandom } from "./random.ts";

const VOLUME_BYTES = Number.MAX_SAFE_INTEGER;
const EMFILE = "EMFILE: too many open files";

/** Operations that {@linkcode SimDisk.failAt} can let fail. */
export type SimDiskOperation =
  | "open"
  | "read"
  | "write"
  | "sync"
  | "rename"
  | "remove"
  | "truncate";

/** An operation that is going to fail. */
export interface SimDiskFault {
  readonly operation: SimDiskOperation;
  readonly code: DiskErrorCode;
  /** The fault happens after this number of operations of its kind. */
  left: number;
  /** Path of the operation, after it has failed. */
  path: string | undefined;
}

/** Options of a {@linkcode SimDisk}. */
export interface SimDiskOptions {
  readonly random: SimRandom;
  /** For the duration of operations. Without it, they end in the next microtask. */
  readonly clock?: Clock;
  /** Blocks the process's only thread, for operations that are synchronous. */
  readonly block?: (ms: number) => void;
  /** Maximum duration of an operation. The actual duration is random. @default 1 */
  readonly latencyMsMax?: number;
  /** Maximum size of all files together. @default Infinity */
  readonly capacityBytes?: number;
}

/** A simulated {@linkcode Disk}. See the module's comment for what it loses, and when. */
export class SimDisk implements Disk {
  readonly options: SimDiskOptions;
  #medium = new Medium();
  #locks = new Set<string>();
  #dead = false;
  #faults: SimDiskFault[] = [];
  #capacityBytes: number;

  /** Minimum duration of a sync. Faults use it for slow disks. */
  syncMsMin = 0;

  /** Number of files that are open for blocking reads. */
  openFiles = 0;
  /** Set while there are no file descriptors: the operations that wait for one, and since when. */
  #starved: { readonly sinceMs: number; readonly resume: () => void }[] | undefined;

  /** Number of calls of each operation. */
  readonly counts: Record<SimDiskOperation, number> = {
    open: 0,
    read: 0,
    write: 0,
    sync: 0,
    rename: 0,
    remove: 0,
    truncate: 0,
  };

  constructor(options: SimDiskOptions) {
    this.options = options;
    this.#capacityBytes = options.capacityBytes ?? Infinity;
  }

  /** Ends the process: its operations never complete. The next process finds all its data. */
  kill(): SimDisk {
    const next = new SimDisk({ ...this.options, capacityBytes: this.#capacityBytes });
    next.#medium = this.#medium;
    next.syncMsMin = this.syncMsMin;
    this.#dead = true;
    return next;
  }

  /** Cuts the power: data that wasn't synced is lost completely, partly or not at all. */
  crash(): SimDisk {
    const next = this.kill();
    next.#medium = this.#medium.crashed(this.options.random);
    return next;
  }

  /** A copy of what the disk would have after a power failure now. The process goes on. */
  copy(): SimDisk {
    const copy = new SimDisk({ ...this.options, capacityBytes: this.#capacityBytes });
    copy.#medium = this.#medium.crashed(this.options.random);
    return copy;
  }

  /** Lets the `nth` operation of this kind from now fail. 1 is the next one. */
  failAt(
    operation: SimDiskOperation,
    nth: number,
    code: DiskErrorCode = "failed",
  ): SimDiskFault {
    const fault = { operation, left: nth, code, path: undefined };
    this.#faults.push(fault);
    return fault;
  }

  setCapacity(bytes: number): void {
    this.#capacityBytes = bytes;
  }

  /** Takes all file descriptors away, or gives them back. Open files keep working. */
  starve(isStarved: boolean): void {
    const waiting = this.#starved;
    this.#starved = isStarved ? waiting ?? [] : undefined;
    if (!isStarved) waiting?.forEach(({ resume }) => resume());
  }

  get shortage(): string | undefined {
    const { sinceMs = Infinity } = this.#starved?.[0] ?? {};
    return (this.options.clock?.monotonicMs() ?? 0) - sinceMs >= 1_000 ? EMFILE : undefined;
  }

  /** Runs an operation that needs a file descriptor, once there is one. */
  #withHandle<T>(operation: () => Promise<T>): Promise<T> {
    const waiting = this.#starved, sinceMs = this.options.clock?.monotonicMs() ?? 0;
    if (waiting === undefined) return operation();
    return new Promise<void>((resume) => waiting.push({ sinceMs, resume })).then(operation);
  }

  /** Flips one bit of a file, in the cache and on the medium. */
  rot(path: string, position: number, bit = 0): void {
    const inode = this.#inode(path);
    inode.bytes[position] = (inode.bytes[position] ?? 0) ^ (1 << bit);
    const sector = inode.stable.get(Math.floor(position / SECTOR_BYTES));
    if (sector) sector[position % SECTOR_BYTES] = inode.bytes[position] ?? 0;
  }

  /** Returns a file's content as a running system sees it. */
  content(path: string): Uint8Array {
    const inode = this.#inode(path);
    return inode.bytes.slice(0, inode.length);
  }

  /** Whether the file would be unchanged after a power failure now. */
  isDurable(path: string): boolean {
    const inode = this.#medium.names.get(path);
    return inode !== undefined && inode === this.#medium.durableNames.get(path) &&
      inode.stable.size === 0 && inode.stableLength === inode.length;
  }

  /** Returns all files, sorted. */
  paths(): string[] {
    return [...this.#medium.names.keys()].sort();
  }

  /** Removes a file, or a folder with all that is in it, as `rm -r` does. */
  removeAll(path: string): void {
    const { directories } = this.#medium;
    const isIn = (name: string) => `${name}/`.startsWith(`${path}/`);
    for (const name of this.paths().filter(isIn)) this.#medium.change(name, undefined);
    for (const name of [...directories].filter(isIn)) directories.delete(name);
  }

  /** Moves a folder with all that is in it, as `mv` does. */
  moveAll(from: string, to: string): void {
    const medium = this.#medium, isIn = (name: string) => `${name}/`.startsWith(`${from}/`);
    if (medium.directories.has(to)) throw new Error(`${to} exists`);
    for (const name of [...medium.directories].filter(isIn)) {
      medium.directories.delete(name);
      medium.directories.add(to + name.slice(from.length));
    }
    for (const name of this.paths().filter(isIn)) {
      medium.change(name, { path: to + name.slice(from.length), inode: this.#inode(name) });
    }
  }

  /** Whether a path names this file. Only for {@linkcode SimFile}. */
  names(path: string, inode: Inode): boolean {
    return this.#medium.names.get(path) === inode;
  }

  /** Returns the size of all files together. */
  usedBytes(): number {
    return this.#medium.usedBytes();
  }

  open(path: string, options: { create: boolean }): Promise<DiskFile> {
    return this.#withHandle(() => this.#open(path, options));
  }

  #open(path: string, options: { create: boolean }): Promise<DiskFile> {
    return this.run("open", path, () => {
      let inode = this.#medium.names.get(path);
      if (inode === undefined) {
        if (!options.create || !this.#medium.directories.has(parentOf(path))) throw missing(path);
        inode = new Inode();
        this.#medium.change(undefined, { path, inode });
      }
      return new SimFile(this, path, inode);
    });
  }

  /** `failAt()` doesn't apply here, because the checkers also read tables. Use `rot()` instead. */
  openSync(path: string): SyncFile {
    if (this.#starved !== undefined) throw new DiskError("shortage", path, EMFILE);
    const inode = this.#inode(path);
    this.openFiles++;
    return {
      read: (into, position) => {
        const hasFolder = this.#medium.directories.has(parentOf(path));
        if (hasFolder && !this.names(path, inode)) throw missing(path);
        const found = inode.bytes.subarray(position, inode.length).subarray(0, into.length);
        into.set(found);
        return found.length;
      },
      close: () => void this.openFiles--,
    };
  }

  makeDirectory(path: string): Promise<void> {
    return this.run(undefined, path, () => {
      for (let at = path; at !== "/"; at = parentOf(at)) this.#medium.directories.add(at);
    });
  }

  list(path: string): Promise<string[]> {
    return this.run(undefined, path, () => {
      const { directories, names } = this.#medium;
      if (!directories.has(path)) throw missing(path);
      const found = [...directories, ...names.keys()].filter((name) =>
        name !== "/" && parentOf(name) === path
      );
      return found.map((name) => name.slice(name.lastIndexOf("/") + 1)).sort();
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.run("rename", from, () => {
      const inode = this.#medium.names.get(from);
      if (inode === undefined) throw missing(from);
      this.#medium.change(from, { path: to, inode });
    });
  }

  remove(path: string): Promise<void> {
    return this.run("remove", path, () => {
      if (!this.#medium.names.has(path)) throw missing(path);
      this.#medium.change(path, undefined);
    });
  }

  removeDirectory(path: string): Promise<void> {
    return this.run("remove", path, () => {
      const { directories, names } = this.#medium;
      if (!directories.has(path)) throw missing(path);
      if ([...directories, ...names.keys()].some((name) => name.startsWith(`${path}/`))) {
        throw new DiskError("failed", path, "the folder is not empty");
      }
      directories.delete(path);
    });
  }

  syncDirectory(path: string): Promise<void> {
    return this.#withHandle(() => this.#syncDirectory(path));
  }

  #syncDirectory(path: string): Promise<void> {
    const medium = this.#medium;
    const taken = new Set(medium.changes.filter((change) => change.directory === path));
    return this.run("sync", path, () => {
      if (!medium.directories.has(path)) throw missing(path);
      // Skip changes that another sync has completed meanwhile, because later ones may be durable
      // already.
      for (const change of medium.changes) {
        if (taken.has(change)) applied(medium.durableNames, change);
      }
      medium.changes = medium.changes.filter((change) => !taken.has(change));
    }, this.syncMsMin);
  }

  freeBytes(path: string): Promise<number> {
    return this.run(undefined, path, () => this.roomBytes());
  }

  /** Most of it is used by others. */
  volumeBytes(path: string): Promise<number> {
    return this.run(undefined, path, () => VOLUME_BYTES);
  }

  lock(path: string, { readOnly } = { readOnly: false }): Promise<DiskLock> {
    return this.run(undefined, path, () => {
      if (!this.#medium.directories.has(parentOf(path))) throw missing(path);
      if (this.#locks.has(path)) {
        throw new DiskError("locked", path, "another process holds this lock");
      }
      if (!this.#medium.names.has(path)) {
        if (readOnly) throw missing(path);
        this.#medium.change(undefined, { path, inode: new Inode() });
      }
      this.#locks.add(path);
      return { release: () => void this.#locks.delete(path) };
    });
  }

  /**
   * Calls `work` after the duration of the operation. Only for {@linkcode SimFile}.
   *
   * @param msMin minimum duration
   */
  run<T>(
    operation: SimDiskOperation | undefined,
    path: string,
    work: () => T,
    msMin = 0,
  ): Promise<T> {
    const failure = this.failing(operation, path);
    return new Promise((resolve, reject) => {
      const end = () => {
        if (this.#dead) return;
        try {
          if (failure) throw failure;
          resolve(work());
        } catch (error) {
          reject(error);
        }
      };
      const { clock, random, latencyMsMax = 1 } = this.options;
      if (clock) clock.setTimer(msMin + random.next() * latencyMsMax, end);
      else queueMicrotask(end);
    });
  }

  /** Counts the operation, and returns the error if it must fail. */
  failing(operation: SimDiskOperation | undefined, path: string): DiskError | undefined {
    if (operation === undefined) return undefined;
    this.counts[operation]++;
    for (const fault of this.#faults) {
      if (fault.operation === operation && --fault.left === 0) {
        fault.path = path;
        return new DiskError(fault.code, path, `${operation}: made to fail`);
      }
    }
  }

  /** Returns how many bytes files can grow. */
  roomBytes(): number {
    if (this.#capacityBytes === Infinity) return Number.MAX_SAFE_INTEGER;
    return Math.max(0, this.#capacityBytes - this.#medium.usedBytes());
  }

  /** Whether the process that uses this disk has died. */
  get dead(): boolean {
    return this.#dead;
  }

  #inode(path: string): Inode {
    const inode = this.#medium.names.get(path);
    if (inode === undefined) throw missing(path);
    return inode;
  }
}

class SimFile implements DiskFile {
  readonly disk: SimDisk;
  readonly path: string;
  readonly inode: Inode;

  constructor(disk: SimDisk, path: string, inode: Inode) {
    this.disk = disk;
    this.path = path;
    this.inode = inode;
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.disk.run("read", this.path, () => {
      const found = this.inode.bytes.subarray(position, this.inode.length).subarray(0, into.length);
      into.set(found);
      return found.length;
    });
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return this.disk.run("write", this.path, () => this.#put(bytes, position));
  }

  writeSync(bytes: Uint8Array, position: number): void {
    if (this.disk.dead) return;
    const failure = this.disk.failing("write", this.path);
    if (failure) {
      // A failed write can leave anything behind. Here, it leaves its first part.
      this.#put(
        bytes.subarray(0, Math.floor(this.disk.options.random.next() * bytes.length)),
        position,
      );
      throw failure;
    }
    this.#put(bytes, position);
  }

  sync(): Promise<void> {
    const { inode } = this;
    const failure = this.disk.failing("sync", this.path);
    if (failure) {
      inode.dropUnsynced();
      return this.disk.run(undefined, this.path, () => {
        throw failure;
      });
    }
    return this.disk.run(undefined, this.path, inode.syncing(), this.disk.syncMsMin);
  }

  syncSync(): void {
    // A process can die in the middle of an event. The rest of it must not take this for a success.
    if (this.disk.dead) throw new DiskError("failed", this.path, "the process has died");
    const failure = this.disk.failing("sync", this.path);
    if (failure) {
      this.inode.dropUnsynced();
      throw failure;
    }
    this.disk.options.block?.(this.disk.syncMsMin);
    this.inode.syncing()();
  }

  size(): Promise<number> {
    return this.disk.run(undefined, this.path, () => this.inode.length);
  }

  isAt(path: string): Promise<boolean> {
    return Promise.resolve(this.disk.names(path, this.inode));
  }

  truncate(length: number): Promise<void> {
    return this.disk.run("truncate", this.path, () => this.inode.resize(length));
  }

  close(): void {}

  #put(bytes: Uint8Array, position: number): void {
    const room = this.disk.roomBytes() + this.inode.length - position;
    this.inode.write(room < bytes.length ? bytes.subarray(0, Math.max(0, room)) : bytes, position);
    if (room < bytes.length) throw new DiskError("full", this.path, "no space left");
  }
}

function missing(path: string): DiskError {
  return new DiskError("not_found", path, "no such file or folder");
}
