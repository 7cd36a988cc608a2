import { createHash } from "node:crypto";
import { type Clock, pause } from "../../io/mod.ts";
import type { BackupFile, BackupGroup, BackupManifest } from "../../protocol/mod.ts";
import { checkedListing, ColdError, type ColdStore, isLoss } from "../cold/mod.ts";
import { backupIdOf, backupsPrefix, filesOf, manifestKey } from "./keys.ts";
import { decodeManifest, encodeManifest } from "./manifest.ts";

/** Size of each range request for a file. All requests for a file run concurrently. */
const READ_BYTES = 1 << 20;
/** Bytes to hash before yielding to the event loop. This takes about a millisecond. */
const HASH_BYTES = 128 << 10;

/** How to read files of a backup. */
export interface ReadFileOptions {
  readonly signal?: AbortSignal;
  /** If set, hashing yields to the event loop between chunks. */
  readonly clock?: Clock;
}

/** The backups that a store has listed. */
export interface ListedBackups {
  /** The newest first. */
  readonly ids: string[];
  /** An error of the kind `incomplete`, if there may be more backups. */
  readonly gap: ColdError | undefined;
}

/**
 * Lists a formation's backups as far as the store allows.
 *
 * @param known ids of backups that may still exist, against which the listing is checked
 * @throws ColdError
 */
export async function listedBackups(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
  known: Iterable<string> = [],
): Promise<ListedBackups> {
  const { keys, gap } = await checkedListing(store, backupsPrefix(formation), {
    known: Array.from(known, (id) => manifestKey(formation, id)),
    isShallow: true,
    signal,
  });
  return { ids: [...keys].flatMap((key) => backupIdOf(key) ?? []).sort().reverse(), gap };
}

/** Ids of all of a formation's backups, the newest first. @throws ColdError, also `incomplete` */
export async function listBackups(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
  known?: Iterable<string>,
): Promise<string[]> {
  const { ids, gap } = await listedBackups(store, formation, signal, known);
  if (gap !== undefined) throw gap;
  return ids;
}

/**
 * Reads and checks the manifest of a backup.
 *
 * @throws ColdError `not_found` if there is no such backup; `corrupt` if it can't be read
 * @throws RangeError if the id can't be one
 */
export async function readManifest(
  store: ColdStore,
  formation: string,
  id: string,
  signal?: AbortSignal,
): Promise<BackupManifest> {
  const key = manifestKey(formation, id);
  const stat = await store.stat(key, signal);
  if (stat === undefined) {
    throw new ColdError("not_found", store.name, key, "there is no such backup");
  }
  return decodeManifest(await store.get(key, 0, stat.size, signal), store.name, key);
}

/**
 * Reads the manifest of a backup that was just listed; undefined if it was deleted in the meantime.
 *
 * @throws ColdError
 */
export async function readListedManifest(
  store: ColdStore,
  formation: string,
  id: string,
  signal?: AbortSignal,
): Promise<BackupManifest | undefined> {
  try {
    return await readManifest(store, formation, id, signal);
  } catch (reason) {
    const isMissing = reason instanceof ColdError && reason.kind === "not_found";
    // Only report the backup as gone if a new listing agrees. Otherwise, one wrong `not_found` from
    // the store would get the backup's files deleted as unreferenced.
    if (isMissing && !(await listBackups(store, formation, signal)).includes(id)) return undefined;
    throw reason;
  }
}

/** Writes a manifest, which completes the backup. @throws ColdError */
export async function writeManifest(
  store: ColdStore,
  id: string,
  manifest: BackupManifest,
  signal?: AbortSignal,
): Promise<void> {
  const bytes = encodeManifest(manifest);
  await store.put(manifestKey(manifest.formation, id), bytes.length, [bytes], signal);
}

/**
 * Reads the state of a group, as `GroupState.export` made it. Every file is checked before any of
 * its bytes are handed out.
 *
 * @throws ColdError `not_found`, `corrupt` with the key of the file; others as `ColdStore.get`
 */
export async function* readState(
  store: ColdStore,
  { files }: Pick<BackupGroup, "files">,
  options?: ReadFileOptions,
): AsyncGenerator<Uint8Array> {
  for (const file of filesOf(files)) yield* await readFile(store, file, options);
}

/** Reads a backed-up table of parked streams. @throws ColdError as {@linkcode readState} */
export async function* readTable(
  store: ColdStore,
  { files }: Pick<BackupGroup, "files">,
  id: string,
): AsyncGenerator<Uint8Array> {
  for (const file of filesOf(files, id)) yield* await readFile(store, file);
}

/** Reads and checks a file of a backup, in pieces. @throws ColdError as {@linkcode readState} */
export async function readFile(
  store: ColdStore,
  { key, size, sha256 }: BackupFile,
  { signal, clock }: ReadFileOptions = {},
): Promise<Uint8Array[]> {
  const stat = await store.stat(key, signal);
  if (stat === undefined) throw new ColdError("not_found", store.name, key, "the file is missing");
  if (stat.size !== size) {
    const detail = `the file has ${stat.size} bytes instead of ${size}`;
    throw new ColdError("corrupt", store.name, key, detail);
  }
  const starts = Array.from({ length: Math.ceil(size / READ_BYTES) }, (_, at) => at * READ_BYTES);
  const pieces = await Promise.all(
    starts.map((at) => store.get(key, at, Math.min(READ_BYTES, size - at), signal)),
  );
  const hash = createHash("sha256");
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at += HASH_BYTES) {
      hash.update(piece.subarray(at, at + HASH_BYTES));
      if (clock !== undefined) await pause(clock, 0);
    }
  }
  if (hash.digest("hex") === sha256) return pieces;
  throw new ColdError("corrupt", store.name, key, "the checksum is wrong");
}

/**
 * Returns a message if a file of a backup is missing or damaged; undefined if it is intact.
 *
 * @throws ColdError if the store can't be read
 */
export async function damageIn(
  store: ColdStore,
  file: BackupFile,
  options?: ReadFileOptions,
): Promise<string | undefined> {
  try {
    await readFile(store, file, options);
  } catch (reason) {
    if (isLoss(reason)) return reason.message;
    throw reason;
  }
}
