/**
 * Finds old data in buckets.
 *
 * @module
 */

import { quoted } from "../../protocol/mod.ts";
import { storedBackups } from "../../storage/backups/mod.ts";
import {
  ColdError,
  type ColdStore,
  formationPrefix,
  formationsOf,
  LIVES_TIMING,
  markKey,
  olderFormations,
  readLives,
  type StoredBackup,
} from "../../storage/cold/mod.ts";
import type { BucketLocation } from "./notes.ts";

/** The cluster that looks for old data. */
export interface OwnCluster {
  readonly clusterId: string;
  readonly formation: string;
}

/** Finds the data of earlier clusters with the same name in this cluster's cold store. */
export class EarlierClusters {
  readonly store: ColdStore;
  readonly #place: BucketLocation;
  readonly #own: OwnCluster;
  /** Cache of the backups found, by formation and backup id, so each manifest is read once. */
  readonly #backups = new Map<string, ReadonlyMap<string, StoredBackup>>();

  /** @param place the location of `store` */
  constructor(store: ColdStore, place: BucketLocation, own: OwnCluster) {
    this.store = store;
    this.#place = place;
    this.#own = own;
  }

  /**
   * Returns a sentence about each earlier cluster. Only advises removing a folder if no running
   * cluster needs it for its streams or its backups.
   *
   * @throws ColdError
   */
  async describe(signal: AbortSignal): Promise<string[]> {
    const { store } = this, { clusterId, formation } = this.#own;
    const others = (await formationsOf(store, clusterId, signal)).filter((id) => id !== formation);
    if (others.length === 0) return [];
    const needed = await olderFormations(store, formation, signal);
    const inUse = await this.#inUse(others, signal);
    for (const user of [formation, ...inUse]) {
      const known = this.#backups.get(user) ?? new Map();
      this.#backups.set(user, await storedBackups(store, user, known, signal));
    }
    return others.map((other) => {
      const url = urlOf(this.#place, other), has = `has data of an earlier cluster in ${url}`;
      if (needed.includes(other)) return `${has}, which it still needs`;
      if (inUse.includes(other)) {
        return "shares its bucket with another cluster of this name, which has run within the " +
          `last week and keeps its own copy of the data in ${url}`;
      }
      const [newest, ...older] = this.#backupsThatNeed(other, formation);
      if (newest !== undefined) {
        const more = older.length === 0 ? "" : ` and ${older.length} before it`;
        return `${has}, which it still needs for the backup ${newest}${more}; automatic backups ` +
          "expire, and to replace the others, run ursulactl backup, and then ursulactl " +
          "backup prune --keep N";
      }
      if (inUse.some((user) => this.#backupsThatNeed(other, user).length > 0)) {
        return `${has}, which another cluster of this name still needs for its backups`;
      }
      return `has data and backups of an earlier cluster in ${url}; if that cluster is gone for ` +
        `good, and this one has a backup, run: ${removal(this.#place, other)}`;
    });
  }

  /** The formations whose folders other processes have used lately. */
  async #inUse(others: readonly string[], signal: AbortSignal): Promise<string[]> {
    const { store } = this, { formation } = this.#own;
    const markedMs = (await store.stat(markKey(formation), signal))?.modifiedMs ?? -Infinity;
    const ownLives = await readLives(store, formation, signal);
    const nowMs = Math.max(...ownLives.map(({ seenMs }) => seenMs));
    const sinceMs = Math.max(markedMs, nowMs - LIVES_TIMING.rememberedMs);
    // Ignore our own processes, which announce themselves in older folders that they still need.
    const ownProcesses = new Set(ownLives.flatMap(({ processes }) => [...processes.keys()]));
    const found: string[] = [];
    for (const other of others) {
      const isInUse = (await readLives(store, other, signal)).some(({ processes }) =>
        [...processes].some(([id, seenMs]) => seenMs > sinceMs && !ownProcesses.has(id))
      );
      if (isInUse) found.push(other);
    }
    return found;
  }

  /**
   * The ids of the backups of `user` that were made before it had copied the objects of `older`, newest
   * first. An object whose stream was deleted in the meantime is never copied.
   */
  #backupsThatNeed(older: string, user: string): string[] {
    return [...this.#backups.get(user) ?? []]
      .filter(([, backup]) => backup.olderFormations?.includes(older) ?? true).map(([id]) => id);
  }
}

/** Returns whether a store has any object of a formation; undefined if the request fails. */
export async function hasFolder(
  store: ColdStore,
  formation: string,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  try {
    for await (const _key of store.list(formationPrefix(formation), signal)) return true;
    return false;
  } catch (reason) {
    if (!(reason instanceof ColdError)) throw reason;
    return reason.kind === "no_bucket" ? false : undefined;
  }
}

/**
 * Returns the sentence for a place that the cluster has moved from, or had begun to move to.
 *
 * @param note path of the place's note, if the node can't check whether the data is gone
 */
export function leftByMove(place: BucketLocation, formation: string, note?: string): string {
  const forget = note === undefined
    ? ""
    : `; this node can't check that, so then run there: rm ${quoted(note)}`;
  return `has objects and backups from a move in ${urlOf(place, formation)}; once all nodes use ` +
    `their cold storage alone, and it has a backup, run: ${removal(place, formation)}${forget}`;
}

function urlOf({ bucket, root }: BucketLocation, formation: string): string {
  return `s3://${bucket}/${root && `${root}/`}${formation}/`;
}

function removal(place: BucketLocation, formation: string): string {
  const endpoint = place.endpoint === undefined ? "" : ` --endpoint-url ${quoted(place.endpoint)}`;
  return `aws s3 rm --recursive ${quoted(urlOf(place, formation))}${endpoint}`;
}
