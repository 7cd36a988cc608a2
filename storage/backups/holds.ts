/**
 * Holds, which keep a backup from being deleted while a client reads it.
 *
 * A hold is an empty object, `FORMATION/backups/holds/ID-READER.hold`. It is in the store because
 * any node may be the next to prune backups. The reader renews it periodically, so the hold expires
 * if the reader is killed. The hold of an unfinished restore lasts a day, and only prevents
 * automatic pruning.
 *
 * @module
 */

import { BACKUP_HOLD_MS, RESTORE_HOLD_MS } from "../../protocol/mod.ts";
import { checkedKey } from "../cold/keys.ts";
import { type ColdStore, completeListing } from "../cold/mod.ts";
import { holdsPrefix } from "./keys.ts";

const HOLD = /\/([^/]+)-(restore)?[0-9a-f]+\.hold$/;

/** A reader's claim on a backup, which keeps the backup from being deleted while it is read. */
export interface Hold {
  readonly formation: string;
  /** Id of the backup. */
  readonly id: string;
  /** A hex id chosen by the reader. Has the prefix `restore` for an unfinished restore. */
  readonly reader: string;
}

/** Creates or renews a hold, which keeps a backup from being deleted. @throws ColdError */
export function holdBackup(store: ColdStore, hold: Hold, signal?: AbortSignal): Promise<void> {
  return store.put(holdKey(hold), 0, [new Uint8Array(0)], signal);
}

/** Removes a reader's hold, if any, so that the backup can be deleted again. @throws ColdError */
export function releaseBackup(store: ColdStore, hold: Hold, signal?: AbortSignal): Promise<void> {
  return store.delete(holdKey(hold), signal);
}

/**
 * Returns the ids of the backups that have a hold. Deletes expired holds.
 *
 * @param nowMs the time by the store's clock, or earlier
 * @param known keys of holds that may still exist, against which the store's listing is checked
 * @throws ColdError
 */
export async function heldBackups(
  store: ColdStore,
  formation: string,
  nowMs: number,
  signal?: AbortSignal,
  withRestores: boolean = true,
  known: Iterable<string> = [],
): Promise<Set<string>> {
  const held = new Set<string>();
  for (const key of await completeListing(store, holdsPrefix(formation), { known, signal })) {
    const [, id, isRestore] = HOLD.exec(key) ?? [];
    const stat = await store.stat(key, signal);
    if (id === undefined || stat === undefined) continue;
    const ageMs = nowMs - (stat.modifiedMs ?? Infinity);
    if (ageMs > (isRestore ? RESTORE_HOLD_MS : BACKUP_HOLD_MS)) await store.delete(key, signal);
    else if (withRestores || !isRestore) held.add(id);
  }
  return held;
}

/** Key of a hold. */
export function holdKey({ formation, id, reader }: Hold): string {
  return checkedKey(`${holdsPrefix(formation)}${id}-${reader}.hold`);
}
