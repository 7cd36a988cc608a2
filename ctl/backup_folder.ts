/**
 * Backups in a folder. It has the layout of the cluster's store, so `--recover` reads both:
 *
 * | path | |
 * | --- | --- |
 * | `FORMATION/GROUP/NAME.object` | objects |
 * | `FORMATION/backups/GROUP/NAME.state` | parts of the groups' states |
 * | `FORMATION/backups/ID.json` | a manifest, which lists the files of a backup |
 * | `.unfinished/` | files that are being written, checksums of those that no manifest lists yet, and the manifest of a backup that is being removed |
 *
 * @module
 */

import { createHash } from "node:crypto";
import { dirname } from "node:path";
import {
  type BackupFile,
  backupFiles,
  isBackupFile,
  isBackupId,
  type NamedBackup,
  parseManifest,
} from "../protocol/mod.ts";
import { CallError } from "./client.ts";
import { CliError, messageOf, UsageError } from "./errors.ts";
import type { LockedFile, Machine } from "./machine.ts";

const UNFINISHED = ".unfinished";
const CHECKSUMS = "checksums.jsonl";
const REMOVED = "removed.json";

/**
 * A file to fetch. `sha256` is optional, because the checksum of a cold data object is only known
 * after the download.
 */
export type WantedFile = Omit<BackupFile, "sha256"> & Partial<BackupFile>;

/** A local folder that contains backups. The module comment describes its layout. */
export class BackupFolder {
  readonly path: string;
  readonly #machine: Machine;

  /** @throws {UsageError} */
  constructor(machine: Machine, path: string) {
    // An unset shell variable must not select the root folder.
    if (path === "") throw new UsageError("the name of the folder is empty");
    this.#machine = machine;
    this.path = path.replace(/(?<=.)\/+$/, "");
  }

  /** Returns the backups, newest first, and an error message for each unreadable manifest. */
  async list(): Promise<{ readonly backups: NamedBackup[]; readonly problems: string[] }> {
    const { files } = this.#machine;
    const backups: NamedBackup[] = [];
    const problems: string[] = [];
    for (const formation of await files.list(this.path)) {
      for (const name of await files.list(`${this.path}/${formation}/backups`)) {
        const id = name.replace(/\.json$/, "");
        if (id === name || !isBackupId(id)) continue;
        const key = `${formation}/backups/${name}`;
        try {
          const text = await this.#machine.readTextFile(`${this.path}/${key}`);
          backups.push({ id, manifest: parseManifest(text) });
        } catch (error) {
          problems.push(`${key}: ${messageOf(error)}`);
        }
      }
    }
    backups.sort((one, other) => one.id < other.id ? 1 : -1);
    return { backups, problems };
  }

  /** Verifies a file's size and checksum. Returns the problem, or undefined if there is none. */
  async problemOf({ key, size, sha256 }: BackupFile): Promise<string | undefined> {
    const { files } = this.#machine;
    const path = `${this.path}/${key}`;
    try {
      const found = await files.sizeOf(path);
      if (found === undefined) return `${key}: the file is missing`;
      if (found !== size) return `${key}: the file has ${found} bytes instead of ${size}`;
      const hash = createHash("sha256");
      for await (const part of files.read(path)) hash.update(part);
      if (hash.digest("hex") !== sha256) return `${key}: the checksum is wrong`;
    } catch (error) {
      return `${key}: ${messageOf(error)}`;
    }
  }

  /**
   * Locks the folder, so that other processes can't remove backups. Returns undefined if the
   * folder is read-only, or wasn't created by `backup --to`.
   *
   * @throws {CliError} when another process uses the folder
   */
  async lockToRead(): Promise<LockedFile | undefined> {
    const { files } = this.#machine;
    const path = `${this.path}/${UNFINISHED}/${CHECKSUMS}`;
    let lock: LockedFile | undefined;
    try {
      if (await files.sizeOf(path) === undefined) return undefined;
      lock = await files.lock(path);
    } catch {
      return undefined;
    }
    if (lock !== undefined) return lock;
    throw new CliError(`${this.path}: another ursulactl is using this folder`);
  }

  /**
   * Locks the folder, so that backups can be added or removed.
   *
   * @throws {CliError} if another process holds the lock
   */
  async change(): Promise<FolderChange> {
    const { files } = this.#machine;
    const unfinished = `${this.path}/${UNFINISHED}`;
    const lock = await writing(unfinished, files.lock(`${unfinished}/${CHECKSUMS}`, this.path));
    if (lock === undefined) {
      throw new CliError(`${this.path}: another ursulactl is using this folder`);
    }
    try {
      const names = await files.list(unfinished);
      for (const name of names) {
        if (name !== CHECKSUMS && name !== REMOVED) await files.remove(`${unfinished}/${name}`);
      }
      const { backups, problems } = await this.list();
      const change = new FolderChange(this, this.#machine, lock, backups, problems);
      if (names.includes(REMOVED) && problems.length === 0) await change.finishRemoval();
      return change;
    } catch (error) {
      lock.close();
      throw error;
    }
  }
}

/** Adds and removes backups while holding the folder's lock. */
export class FolderChange implements Disposable {
  /** The backups in the folder, newest first. */
  backups: readonly NamedBackup[];
  /** An error message for each manifest that couldn't be read. */
  readonly problems: readonly string[];
  readonly #folder: BackupFolder;
  readonly #machine: Machine;
  readonly #lock: LockedFile;
  /** The files that the folder is expected to contain, by key. */
  readonly #files: Map<string, BackupFile>;
  /** Downloaded files that no manifest lists yet. */
  readonly #unlisted: BackupFile[];
  /** Keys of files that this process has read or written. */
  readonly #checked = new Set<string>();

  /** Don't call this directly. Use {@linkcode BackupFolder.change}, which takes the lock first. */
  constructor(
    folder: BackupFolder,
    machine: Machine,
    lock: LockedFile,
    backups: readonly NamedBackup[],
    problems: readonly string[],
  ) {
    this.#folder = folder;
    this.#machine = machine;
    this.#lock = lock;
    this.backups = backups;
    this.problems = problems;
    this.#unlisted = lock.text.split("\n").flatMap(parseFile);
    const files = [...backups.flatMap(({ manifest }) => backupFiles(manifest)), ...this.#unlisted];
    this.#files = new Map(files.map((file) => [file.key, file]));
  }

  /**
   * Returns the file with its checksum, if the folder has an intact copy. An object's size can
   * differ from that on the node, because each node may compress its own copy.
   */
  async find({ key, sha256 }: WantedFile): Promise<BackupFile | undefined> {
    const file = this.#files.get(key);
    if (file === undefined || (sha256 ?? file.sha256) !== file.sha256) return undefined;
    if (this.#checked.has(key)) return file;
    if (await this.#folder.problemOf(file) !== undefined) return undefined;
    this.#checked.add(key);
    return file;
  }

  /** Writes a file. @throws {CallError} if `bytes` have the wrong size or checksum */
  async add(wanted: WantedFile, bytes: AsyncIterable<Uint8Array>): Promise<BackupFile> {
    const { key, size, sha256 } = wanted;
    const hash = createHash("sha256");
    let file: BackupFile = { key, size: 0, sha256: "" };
    const checked = async function* () {
      let got = 0;
      for await (const part of bytes) {
        hash.update(part);
        got += part.length;
        yield part;
      }
      file = { key, size: got, sha256: hash.digest("hex") };
      if (got === size && (sha256 ?? file.sha256) === file.sha256) return;
      throw new CallError(`${key} was damaged during the transfer`, 0);
    };
    await this.#write(key, checked());
    await writing(this.#folder.path, this.#lock.append(`${JSON.stringify(file)}\n`));
    this.#unlisted.push(file);
    this.#files.set(key, file);
    this.#checked.add(key);
    return file;
  }

  /** Completes a backup by writing its manifest. All its files must be in the folder. */
  async finish(backup: NamedBackup): Promise<void> {
    const folders = new Set<string>();
    for (const { key } of backupFiles(backup.manifest)) {
      for (let at = dirname(key); at !== "."; at = dirname(at)) folders.add(at);
    }
    for (const folder of [...folders, "."]) await this.#sync(folder);
    await this.#writeManifest(backup);
    const older: NamedBackup[] = [];
    for (const other of this.backups) older.push(await this.#withReplacedObjects(other));
    this.backups = [backup, ...older];
    // Delete the downloads that no manifest lists: earlier attempts may have fetched files that the
    // cluster no longer has.
    await this.#removeUnneeded(this.#unlisted.splice(0));
    await this.#lock.clear();
  }

  /**
   * Removes a backup, and files that no other one needs.
   * @throws {CliError} when a manifest can't be read, because it may need them
   */
  async remove(backup: NamedBackup): Promise<void> {
    const [problem] = this.problems;
    if (problem !== undefined) {
      throw new CliError(`${problem}; delete this file if you can't restore it`);
    }
    this.backups = this.backups.filter((one) => one !== backup);
    const { id, manifest: { formation } } = backup;
    const { path } = this.#folder;
    // Move the manifest aside first. After a crash, no incomplete backup is listed, and the
    // next run can still find the files to remove.
    const from = `${path}/${formation}/backups/${id}.json`;
    await writing(from, this.#machine.files.rename(from, `${path}/${UNFINISHED}/${REMOVED}`));
    await this.#sync(`${formation}/backups`);
    await this.finishRemoval();
  }

  /**
   * Completes `remove()`, which first moves the backup's manifest to a folder for unfinished work.
   * Deletes the files that only this manifest lists, and then the manifest.
   */
  async finishRemoval(): Promise<void> {
    const path = `${this.#folder.path}/${UNFINISHED}/${REMOVED}`;
    await this.#removeUnneeded(backupFiles(parseManifest(await this.#machine.readTextFile(path))));
    await this.#machine.files.remove(path);
  }

  [Symbol.dispose](): void {
    this.#lock.close();
  }

  /**
   * Updates the checksums in a backup's manifest. That is needed if a damaged object was downloaded
   * again, and the new file has other bytes than the manifest lists.
   */
  async #withReplacedObjects(backup: NamedBackup): Promise<NamedBackup> {
    const { id, manifest } = backup;
    const listed = manifest.objects ?? [];
    const objects = listed.map((file) =>
      this.#checked.has(file.key) && this.#files.get(file.key) || file
    );
    if (objects.every(({ sha256 }, at) => sha256 === listed[at]?.sha256)) return backup;
    const corrected = { id, manifest: { ...manifest, objects } };
    await this.#writeManifest(corrected);
    return corrected;
  }

  async #writeManifest({ id, manifest }: NamedBackup): Promise<void> {
    const key = `${manifest.formation}/backups/${id}.json`;
    const text = new TextEncoder().encode(`${JSON.stringify(manifest, null, 2)}\n`);
    await this.#write(key, new Blob([text]).stream());
    await this.#sync(dirname(key));
  }

  async #removeUnneeded(files: readonly BackupFile[]): Promise<void> {
    const needed = new Set(
      this.backups.flatMap(({ manifest }) => backupFiles(manifest).map(({ key }) => key)),
    );
    for (const { key } of files) {
      if (!needed.has(key)) await this.#machine.files.remove(`${this.#folder.path}/${key}`);
    }
  }

  async #write(key: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
    const { files } = this.#machine;
    const path = `${this.#folder.path}/${key}`;
    const unfinished = `${this.#folder.path}/${UNFINISHED}/${key.replaceAll("/", ".")}`;
    try {
      await writing(path, files.write(unfinished, bytes));
      await writing(path, files.rename(unfinished, path));
    } catch (error) {
      await files.remove(unfinished).catch(() => {});
      throw error;
    }
  }

  #sync(folder: string): Promise<void> {
    const path = `${this.#folder.path}/${folder}`;
    return writing(path, this.#machine.files.syncFolder(path));
  }
}

/** Parses a line of the checksums file. Skips a line that a crash has left incomplete. */
function parseFile(line: string): BackupFile[] {
  try {
    const file: unknown = JSON.parse(line);
    return isBackupFile(file) ? [file] : [];
  } catch {
    return [];
  }
}

/** Awaits a write, and adds the path to the error if it fails. */
async function writing<T>(path: string, result: Promise<T>): Promise<T> {
  try {
    return await result;
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new CliError(`cannot write ${path}: ${messageOf(error)}`);
  }
}
