/**
 * Names of the files in a backup.
 *
 * | key | |
 * | --- | --- |
 * | `FORMATION/backups/ID.json` | a manifest, which makes a backup complete |
 * | `FORMATION/backups/GROUP/INDEX-LIFE-RANDOM-PART.state` | a part of a group's state |
 * | `FORMATION/backups/GROUP/TABLE-PART.table` | a part of a table of parked streams; backups share it |
 *
 * ID is a time. LIFE is the start of the id of the life that wrote the state (see
 * `storage/cold/lives.ts`), because copies of a cluster use the same folder.
 *
 * @module
 */

import { isBackupId, isStoreKey } from "../../protocol/mod.ts";
import { checkedKey, formationPrefix } from "../cold/keys.ts";

const MANIFEST = /^([^/]+)\/backups\/([^/]+)\.json$/;
const STATE = /^([^/]+)\/backups\/(0|[1-9]\d*)\/(\d+)-([0-9a-z]+)-([0-9a-f]+)-(\d+)\.state$/;
const TABLE = /^([^/]+)\/backups\/(0|[1-9]\d*)\/([0-9a-f]+)-(\d+)\.table$/;
/** Numbers in keys are zero-padded to these widths, so that listings sort numerically. */
const INDEX_DIGITS = 12;
const PART_DIGITS = 5;
/** Length to which a life's id is truncated in a key. */
const LIFE_LENGTH = 16;

/** Identifies a group's saved state. The keys of all its files (parts) contain these fields. */
export interface StateName {
  readonly formation: string;
  readonly group: number;
  /** Index of the last log entry that the state includes. */
  readonly index: number;
  /** Id (or id prefix) of the life that wrote the state; empty if the cluster has no life. */
  readonly life: string;
  /** Makes the name unique; hex digits. */
  readonly random: string;
}

/** One of the files into which a group's saved state is split. */
export interface StatePart extends StateName {
  /** Number of the part, from 0. */
  readonly part: number;
}

/** Prefix of all files of a formation's backups. */
export function backupsPrefix(formation: string): string {
  return `${formationPrefix(formation)}backups/`;
}

/** Prefix of the holds on a formation's backups. */
export function holdsPrefix(formation: string): string {
  return `${backupsPrefix(formation)}holds/`;
}

/** Id of a backup that is written at this time, in ms since the Unix epoch. */
export function backupIdAt(ms: number): string {
  return new Date(ms).toISOString().toLowerCase().replace(/[:.]/g, "-");
}

/** Key of a backup's manifest. @throws RangeError if the id isn't valid */
export function manifestKey(formation: string, id: string): string {
  if (!isBackupId(id)) throw new RangeError(`not a valid id of a backup: ${id}`);
  return `${backupsPrefix(formation)}${id}.json`;
}

/** Id of the backup whose manifest has this key; undefined for other keys. */
export function backupIdOf(key: string): string | undefined {
  const [, , id = ""] = MANIFEST.exec(key) ?? [];
  return isBackupId(id) ? id : undefined;
}

/** Key of one file of a group's saved state. @throws RangeError if a value can't be in a key */
export function statePartKey({ formation, group, index, life, random, part }: StatePart): string {
  const words = [
    String(index).padStart(INDEX_DIGITS, "0"),
    lifeInKey(life),
    random,
    String(part).padStart(PART_DIGITS, "0"),
  ];
  return checkedKey(`${backupsPrefix(formation)}${group}/${words.join("-")}.state`);
}

/** Returns the prefix of a life's id that is used in the keys of saved states. */
export function lifeInKey(life: string): string {
  return life.slice(0, LIFE_LENGTH) || "0";
}

/** Parses the key of a file of a group's saved state; undefined for other keys. */
export function statePartOf(key: string): StatePart | undefined {
  const match = STATE.exec(key);
  if (match === null || !isStoreKey(key)) return undefined;
  const [, formation = "", group, index, life = "", random = "", part] = match;
  const name = { formation, life, random };
  return { ...name, group: Number(group), index: Number(index), part: Number(part) };
}

/** One of the files into which a backed-up table of idle streams is split. */
export interface TablePart extends Pick<StatePart, "formation" | "group" | "part"> {
  readonly id: string;
}

/** Key of one file of a backed-up table. @throws RangeError if a value can't be in a key */
export function tablePartKey({ formation, group, id, part }: TablePart): string {
  const number = String(part).padStart(PART_DIGITS, "0");
  return checkedKey(`${backupsPrefix(formation)}${group}/${id}-${number}.table`);
}

/** Parses the key of a table; undefined for other keys. */
export function tablePartOf(key: string): TablePart | undefined {
  const [, formation, group, id = "", part] = TABLE.exec(key) ?? [];
  if (formation === undefined || !isStoreKey(key)) return undefined;
  return { formation, group: Number(group), id, part: Number(part) };
}

/**
 * Filters the files in a group's backup. Returns those of the table with this `id`, or, if `id` is
 * omitted, those of the group's saved state.
 */
export function filesOf<F extends { readonly key: string }>(files: readonly F[], id?: string): F[] {
  return files.filter(({ key }) => tablePartOf(key)?.id === id);
}
