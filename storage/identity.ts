/**
 * Says which node and cluster a data directory belongs to, and how its last run ended.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { type Disk, DiskError, type DiskLock, isMissingFile, namesIn } from "../io/mod.ts";
import { isObject } from "../protocol/mod.ts";
import type { ProcessRun } from "./runs.ts";

/** The newest format version of a data directory that is in use. Unknown versions are rejected. */
export const DATA_FORMAT_VERSION = 2;

/**
 * The format version that is written as long as no group can have moved to another node. Older
 * releases can read it.
 */
const WHOLE_FORMAT_VERSION = 1;

/**
 * The format version while new journals replace the old ones. Older releases refuse it, so they can't
 * write to journals that are about to be deleted.
 */
const NEW_JOURNALS_FORMAT_VERSION = 3;

const FORMAT_VERSIONS: readonly unknown[] = [
  WHOLE_FORMAT_VERSION,
  DATA_FORMAT_VERSION,
  NEW_JOURNALS_FORMAT_VERSION,
];

/** Name of the identity file. */
export const IDENTITY_FILE = "identity.json";
/**
 * A copy of the identity, from which an operator can restore a deleted one. It also guards against
 * older releases, which rewrite the identity without the fields that they don't know, even if they
 * then refuse to start. Without the `runs` field, intact data would look like a stale copy.
 */
export const COPY_FILE = "identity.copy.json";

/** A folder that only one process can use at a time. */
export interface LockedFolder {
  /** Name of the folder in messages. */
  readonly what: string;
  /** Name of the folder's lock file. */
  readonly lock: string;
}

export const DATA_DIRECTORY: LockedFolder = { what: "data directory", lock: "lock" };
/** Folder of a cold store. The lock's name begins with a dot, which no key of an object does. */
export const COLD_FOLDER: LockedFolder = { what: "folder of cold objects", lock: ".lock" };

/** Maximum bytes to read from an identity file. A valid one has a few KiB. */
const FILE_BYTES_MAX = 64 << 10;

/** Disk space reserved for the next identity write. Enough for a cluster of 64 nodes. */
const RESERVED_BYTES = 8_192;

/** How a cluster has formed. All of its nodes keep this record. */
export interface FormationRecord {
  /** Random id of the cluster. */
  readonly id: string;
  /** First members of all groups, sorted by node id. Others joined later. */
  readonly members: readonly string[];
  /**
   * The members that haven't yet confirmed that the cluster has formed. Only the node that
   * formed it tracks them. On other nodes, this is empty.
   */
  readonly unconfirmed: readonly string[];
  /**
   * On the node that recovers a cluster: the first voters. The others join without data, so they
   * aren't in `members`.
   */
  readonly voters?: readonly string[];
}

/** Kind of cold store that the data refers to. */
export type ObjectsIn = "s3" | "fs" | "memory";

/** Journals that are committed, but may not be in their place yet; see `node/journals/`. */
export interface NewJournals {
  /** Number of the journals that they replace. */
  readonly oldCount: number;
  /** For each new journal, the sequence numbers of its first and last segment. */
  readonly segments: readonly (readonly [first: number, last: number])[];
}

/** The content of the identity file. */
export interface Identity {
  /** Random id of the data directory. */
  readonly storeId: string;
  /** Missing until the cluster has formed. */
  readonly formation?: FormationRecord;
  readonly clusterId: string;
  readonly nodeId: number;
  /** Number of Raft groups in the cluster. */
  readonly groupCount: number;
  /** Number of journals in the directory. They are distributed over the shards. */
  readonly journalCount: number;
  /** If this is set, only a start may use the directory, and it has to finish the change first. */
  readonly newJournals?: NewJournals;
  /** Where the objects are that the data refers to; missing if there are none. */
  readonly objectsIn?: ObjectsIn;
  /** Whether the objects were being moved to a bucket in the last run; see `cold/move.ts`. */
  readonly isMoving?: true;
  /**
   * Ids of all lives of the cluster that this data belonged to, oldest first; see `cold/lives.ts`.
   * Missing if there never was a shared store.
   */
  readonly lives?: readonly string[];
  /**
   * Set once this node has seen the marker object that assigns the shared store to this
   * cluster.
   */
  readonly isMarked?: true;
  /**
   * Whether groups may have moved to other nodes. If so, older releases must not open the
   * directory: they would start such a group again, without its data.
   */
  readonly isPartial?: true;
  /** The processes that have used this data, the latest one last. Missing on a single node. */
  readonly runs?: readonly ProcessRun[];
  /**
   * For each other member, its latest process that this node knows of. Used to detect stale
   * disks.
   */
  readonly heard?: Readonly<Record<string, ProcessRun>>;
  /**
   * Set once another node has proved that this directory is a stale copy of another one. The
   * value is the time of the last write to that original directory, or 0 if that is unknown.
   */
  readonly originalWroteMs?: number;
  /** The last value of `--restored`, so that each value takes effect only once. */
  readonly restored?: string;
  /** How the last run made its writes durable. */
  readonly fsync: "always" | "never";
  /** Whether the last run has stopped normally. False while the node runs. */
  readonly clean: boolean;
  /** Id of the last boot on which the node ran. */
  readonly bootId: string;
  /** Whether any start was completed. Before that, some files can be missing. */
  readonly hasStarted: boolean;
}

/** The identity that a starting node is configured with. Missing values aren't checked. */
export interface ExpectedIdentity
  extends Partial<Pick<Identity, "clusterId" | "nodeId" | "groupCount">> {
  /** Kind of the configured cold store. */
  readonly objectsIn?: ObjectsIn | "none";
}

/** Thrown if the identity file is unreadable, or belongs to another node or cluster. */
export class IdentityMismatch extends Error {
  readonly path: string;

  /**
   * @param path of the identity file
   * @param detail contains both values
   */
  constructor(path: string, detail: string) {
    super(`${path}: ${detail}`);
    this.path = path;
    this.name = "IdentityMismatch";
  }
}

/**
 * Locks a data directory or a similar folder, and creates it if needed.
 *
 * @param isPrivate whether only its owner can enter a new folder; false inside a data directory
 * @throws DiskError `locked` if another process uses it
 */
export async function lockDirectory(
  disk: Disk,
  directory: string,
  { what, lock }: LockedFolder = DATA_DIRECTORY,
  isPrivate: boolean = true,
): Promise<DiskLock> {
  await disk.makeDirectory(directory, { isPrivate });
  try {
    return await disk.lock(`${directory}/${lock}`);
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== "locked") throw error;
    const detail = `another process uses this ${what}; stop it, or choose another one`;
    throw new DiskError("locked", directory, detail);
  }
}

/**
 * Reads the identity of a data directory; undefined if there is none.
 *
 * @throws IdentityMismatch if the file is damaged or has another format version
 */
export async function readIdentity(disk: Disk, directory: string): Promise<Identity | undefined> {
  const identity = await readFile(disk, `${directory}/${IDENTITY_FILE}`);
  if (!identity?.hasStarted || identity.runs !== undefined) return identity;
  const copy = await readCopy(disk, directory);
  return copy?.storeId === identity.storeId ? { ...fieldsToKeep(copy), ...identity } : identity;
}

async function readFile(disk: Disk, path: string): Promise<Identity | undefined> {
  try {
    return identityFrom(path, await readText(disk, path));
  } catch (error) {
    if (isMissingFile(error)) return undefined;
    throw error;
  }
}

/**
 * Returns the fields that must survive a start of an older release. `heard` isn't among them,
 * because the other nodes may have lost their `runs` in the same way.
 */
function fieldsToKeep({ runs, originalWroteMs, restored }: Identity): Partial<Identity> {
  return {
    ...(runs !== undefined && { runs }),
    ...(originalWroteMs !== undefined && { originalWroteMs }),
    ...(restored !== undefined && { restored }),
  };
}

/**
 * Replaces the identity, durably and atomically. Then reserves space for the next call, so that a
 * node also starts on a disk that other programs have filled.
 */
export async function writeIdentity(
  disk: Disk,
  directory: string,
  identity: Identity,
): Promise<void> {
  const content = contentOf(identity);
  await replaceFile(disk, directory, IDENTITY_FILE, content);
  await reserve(disk, `${directory}/${IDENTITY_FILE}.new`);
  if (needsCopy(identity)) await writeCopy(disk, directory, content);
}

/** Adds the copy of the identity if the directory has none, as that of an older single node. */
export async function ensureCopy(disk: Disk, directory: string, identity: Identity): Promise<void> {
  if (!needsCopy(identity) || (await namesIn(disk, directory)).includes(COPY_FILE)) return;
  await writeCopy(disk, directory, contentOf(identity));
}

/** Removes the copy of an identity whose data has left the directory. */
export async function removeCopy(disk: Disk, directory: string): Promise<void> {
  if (!(await namesIn(disk, directory)).includes(COPY_FILE)) return;
  await disk.remove(`${directory}/${COPY_FILE}`);
}

/** Reads the copy of the identity; undefined if it is missing or damaged. */
export function readCopy(disk: Disk, directory: string): Promise<Identity | undefined> {
  return readFile(disk, `${directory}/${COPY_FILE}`).catch((error) => {
    // Ignore a damaged copy of the identity file, because the next write replaces it.
    if (error instanceof IdentityMismatch) return undefined;
    throw error;
  });
}

/** Before its first start is complete, a single node has nothing to lose. */
function needsCopy(identity: Identity): boolean {
  return identity.hasStarted || Object.keys(fieldsToKeep(identity)).length > 0;
}

function contentOf(identity: Identity): Uint8Array {
  const usual = identity.isPartial ? DATA_FORMAT_VERSION : WHOLE_FORMAT_VERSION;
  const format = identity.newJournals === undefined ? usual : NEW_JOURNALS_FORMAT_VERSION;
  const members = { format, ...identity };
  const text = JSON.stringify({ ...members, sum: sumOf(members) }, null, 2) + "\n";
  return new TextEncoder().encode(text);
}

async function writeCopy(disk: Disk, directory: string, content: Uint8Array): Promise<void> {
  await replaceFile(disk, directory, COPY_FILE, content).catch(ignoreFullDisk);
  await reserve(disk, `${directory}/${COPY_FILE}.new`).catch(ignoreFullDisk);
}

async function reserve(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, { create: true });
  try {
    await file.write(new Uint8Array(RESERVED_BYTES), 0).catch(ignoreFullDisk);
  } finally {
    file.close();
  }
}

function ignoreFullDisk(error: unknown): void {
  if (!(error instanceof DiskError) || error.code !== "full") throw error;
}

/**
 * Compares the identity with what a start expects.
 *
 * @throws IdentityMismatch with both values of the first difference
 */
export function checkIdentity(
  directory: string,
  found: Identity,
  expected: ExpectedIdentity,
): void {
  const path = `${directory}/${IDENTITY_FILE}`;
  const names = {
    clusterId: "cluster id",
    nodeId: "node id",
    groupCount: "group count",
  } as const;
  for (const [key, name] of Object.entries(names) as [keyof typeof names, string][]) {
    const [is, wanted] = [found[key], expected[key]];
    if (wanted === undefined || is === wanted) continue;
    const how = {
      clusterId: `; start it with --cluster-id ${is}, or choose another data directory`,
      nodeId: `; start it as before, with --join or --raft-node-id ${is}`,
      groupCount:
        `; start it with --raft-group-count ${is}, and don't delete this file. To change ` +
        "the count, move the streams to a new server with ursulactl copy",
    }[key];
    throw new IdentityMismatch(
      path,
      `has ${name} ${is}, but this node was started with ${wanted}${how}`,
    );
  }
  const [is, wanted] = [found.objectsIn, expected.objectsIn];
  if (wanted === undefined || is === undefined || is === wanted) return;
  // Allow a switch to S3 if the objects were being moved there. Whether that move is complete is
  // recorded in the bucket, not here.
  if (found.isMoving && wanted === "s3") return;
  const how = is === "fs" && wanted === "s3" ? "; copy it with --cold-move-to first" : "";
  throw new IdentityMismatch(
    path,
    `has data in the cold backend ${is}, but this node was started with ${wanted}${how}`,
  );
}

/**
 * Whether acknowledged writes may be missing, so that the node must rejoin as a new member. This is
 * the case if the last run didn't fsync and didn't stop cleanly, and the machine has rebooted
 * since. A run that didn't know its boot id is no evidence of a reboot.
 */
export function mayHaveLostWrites(found: Identity, bootId: string): boolean {
  return hasUnsyncedWrites(found) && found.bootId !== "" && found.bootId !== bootId;
}

/** Whether the last run didn't fsync and didn't stop cleanly. */
export function hasUnsyncedWrites(found: Identity): boolean {
  return found.fsync === "never" && !found.clean;
}

/** Reads a small file. @throws DiskError */
export async function readText(disk: Disk, path: string): Promise<string> {
  const file = await disk.open(path, { create: false, readOnly: true });
  try {
    const bytes = new Uint8Array(Math.min(await file.size(), FILE_BYTES_MAX));
    await file.read(bytes, 0);
    return new TextDecoder().decode(bytes);
  } finally {
    file.close();
  }
}

/** Returns the CRC-32 of the identity's other fields, as hex, to detect a damaged file. */
function sumOf(members: Readonly<Record<string, unknown>>): string {
  return crc32(JSON.stringify(members)).toString(16).padStart(8, "0");
}

function identityFrom(path: string, text: string): Identity {
  let value: Record<string, unknown>;
  try {
    value = JSON.parse(text);
  } catch {
    throw new IdentityMismatch(path, "is damaged: it is not valid JSON");
  }
  const { format, storeId, clusterId, nodeId, groupCount, journalCount } = value;
  if (!FORMAT_VERSIONS.includes(format)) {
    const readable = `${FORMAT_VERSIONS[0]} to ${FORMAT_VERSIONS.at(-1)}`;
    const detail = `has data format ${format}, but this version of Ursula reads ${readable}`;
    throw new IdentityMismatch(path, detail);
  }
  const { sum, ...members } = value;
  if (sum !== sumOf(members)) {
    throw new IdentityMismatch(path, "is damaged: its checksum is wrong");
  }
  // Older releases don't write `hasStarted`. It defaults to true, because their identity files all
  // come from completed starts.
  const { fsync, clean, bootId, hasStarted = true } = value;
  const formation = formationFrom(value);
  const { objectsIn, lives, isMarked, runs, heard, originalWroteMs, restored } = value;
  const isChanging = format === NEW_JOURNALS_FORMAT_VERSION;
  const isPartial = isChanging ? value.isPartial === true : format === DATA_FORMAT_VERSION;
  const isWhole = typeof storeId === "string" && typeof clusterId === "string" &&
    formation !== "damaged" && isObjectsIn(objectsIn) &&
    (!isChanging || isNewJournals(value.newJournals, journalCount)) &&
    (lives === undefined || isTexts(lives)) &&
    (runs === undefined || Array.isArray(runs) && runs.every(isRun)) &&
    (heard === undefined || isObject(heard) && Object.values(heard).every(isRun)) &&
    (originalWroteMs === undefined || typeof originalWroteMs === "number") &&
    (restored === undefined || typeof restored === "string") &&
    [nodeId, groupCount, journalCount].every(Number.isSafeInteger) &&
    (fsync === "always" || fsync === "never") && typeof clean === "boolean" &&
    typeof bootId === "string" && typeof hasStarted === "boolean";
  if (!isWhole) {
    throw new IdentityMismatch(path, "is damaged: a field is missing or has the wrong type");
  }
  return {
    storeId,
    ...(formation !== undefined && { formation }),
    clusterId,
    nodeId: nodeId as number, // like the next two; checked above
    groupCount: groupCount as number,
    journalCount: journalCount as number,
    ...(isChanging && { newJournals: value.newJournals as NewJournals }),
    ...(objectsIn !== undefined && { objectsIn }),
    ...(value.isMoving === true && { isMoving: true }),
    ...(lives !== undefined && { lives }),
    ...(isMarked === true && { isMarked }),
    ...(runs !== undefined && { runs }),
    ...(heard !== undefined && { heard: heard as Record<string, ProcessRun> }),
    ...(originalWroteMs !== undefined && { originalWroteMs }),
    ...(restored !== undefined && { restored }),
    ...(isPartial && { isPartial }),
    fsync,
    clean,
    bootId,
    hasStarted,
  };
}

function formationFrom(value: Record<string, unknown>): FormationRecord | undefined | "damaged" {
  const { formation, formationId, nodeId, storeId } = value;
  if (formation === undefined) {
    if (formationId === undefined) return undefined;
    // Format of single nodes in older releases.
    return typeof formationId === "string"
      ? { id: formationId, members: [`${nodeId}.${storeId}`], unconfirmed: [] }
      : "damaged";
  }
  if (!isObject(formation)) return "damaged";
  const { id, members, unconfirmed, voters }: { [K in keyof FormationRecord]?: unknown } =
    formation;
  if (typeof id !== "string" || !isTexts(members) || !isTexts(unconfirmed)) return "damaged";
  if (voters === undefined) return { id, members, unconfirmed };
  return isTexts(voters) ? { id, members, unconfirmed, voters } : "damaged";
}

function isObjectsIn(value: unknown): value is ObjectsIn | undefined {
  return value === undefined || value === "s3" || value === "fs" || value === "memory";
}

function isNewJournals(value: unknown, count: unknown): value is NewJournals {
  const isRange = (range: unknown) =>
    Array.isArray(range) && range.length === 2 && range.every(Number.isSafeInteger);
  return isObject(value) && Number.isSafeInteger(value.oldCount) &&
    Array.isArray(value.segments) && value.segments.length === count &&
    value.segments.every(isRange);
}

function isRun(value: unknown): value is ProcessRun {
  return isObject(value) && typeof value.id === "string" && typeof value.wroteMs === "number";
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((one) => typeof one === "string");
}

/**
 * Replaces a small file, durably and atomically. After a power failure, it has either the old or
 * the new content.
 *
 * @throws DiskError
 */
export async function replaceFile(
  disk: Disk,
  directory: string,
  name: string,
  content: Uint8Array,
): Promise<void> {
  const temporary = `${directory}/${name}.new`;
  const file = await disk.open(temporary, { create: true });
  try {
    await file.write(content, 0);
    await file.truncate(content.length);
    await file.sync();
  } finally {
    file.close();
  }
  await disk.rename(temporary, `${directory}/${name}`);
  await disk.syncDirectory(directory);
}

/**
 * Durably moves the files of a data directory to a folder inside it. The identity is moved last, so
 * that after an interruption, the next start still finds it and repeats the move.
 *
 * @param folders with files, relative to the directory; missing ones are ignored
 * @param last the file that is moved last
 * @throws DiskError
 */
export async function setAside(
  disk: Disk,
  directory: string,
  folders: readonly string[],
  last: string,
  into: string,
): Promise<void> {
  const aside = `${directory}/${into}`;
  await disk.makeDirectory(aside);
  await disk.syncDirectory(directory);
  for (const folder of folders) {
    const [from, to] = [`${directory}/${folder}`, `${aside}/${folder}`];
    const names = await namesIn(disk, from);
    if (names.length === 0) continue;
    await disk.makeDirectory(to);
    await syncUpTo(disk, aside, to);
    for (const name of names) await disk.rename(`${from}/${name}`, `${to}/${name}`);
    await disk.syncDirectory(to);
    await disk.syncDirectory(from);
  }
  await disk.rename(`${directory}/${last}`, `${aside}/${last}`);
  await disk.syncDirectory(aside);
  await disk.syncDirectory(directory);
}

/** Makes the folders between `folder` and `top` durable. */
async function syncUpTo(disk: Disk, top: string, folder: string): Promise<void> {
  for (let at = folder; at !== top;) {
    at = at.slice(0, at.lastIndexOf("/"));
    await disk.syncDirectory(at);
  }
}
