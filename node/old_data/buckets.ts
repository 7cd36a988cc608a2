/**
 * Finds old data in buckets.
 *
 * @module
 */

import {
  ColdError,
  type ColdStore,
  formationPrefix,
  formationsOf,
  LIVES_TIMING,
  markKey,
  olderFormations,
  readLives,
} from "../../storage/cold/mod.ts";
import type { BucketPlace } from "./notes.ts";
import { quoted } from "./shell.ts";

/** The cluster that looks for old data. */
export interface OwnCluster {
  readonly clusterId: string;
  readonly formation: string;
}

/**
 * Returns a sentence for each other cluster of the same name in the cluster's store.
 *
 * @param place of the store
 * @throws ColdError
 */
export async function earlierClusters(
  store: ColdStore,
  place: BucketPlace,
  { clusterId, formation }: OwnCluster,
  signal: AbortSignal,
): Promise<string[]> {
  const others = (await formationsOf(store, clusterId, signal)).filter((id) => id !== formation);
  if (others.length === 0) return [];
  const needed = await olderFormations(store, formation, signal);
  const markedMs = (await store.stat(markKey(formation), signal))?.modifiedMs ?? -Infinity;
  const ownLives = await readLives(store, formation, signal);
  const nowMs = Math.max(...ownLives.map(({ seenMs }) => seenMs));
  const sinceMs = Math.max(markedMs, nowMs - LIVES_TIMING.rememberedMs);
  // They show themselves in the older folder for as long as they need it.
  const ownProcesses = new Set(ownLives.flatMap(({ processes }) => [...processes.keys()]));
  const found: string[] = [];
  for (const other of others) {
    const url = urlOf(place, other);
    if (needed.includes(other)) {
      found.push(`has data of an earlier cluster in ${url}, which it still needs`);
      continue;
    }
    const isInUse = (await readLives(store, other, signal)).some(({ processes }) =>
      [...processes].some(([id, seenMs]) => seenMs > sinceMs && !ownProcesses.has(id))
    );
    found.push(
      isInUse
        ? `shares its bucket with another cluster of this name, which has run within the last week ` +
          `and keeps its own copy of the data in ${url}`
        : `has data and backups of an earlier cluster in ${url}; if that cluster is gone for good, ` +
          `and this one has a backup, run: ${removal(place, other)}`,
    );
  }
  return found;
}

/** Whether a store has anything of a cluster; undefined if it doesn't say. */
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
 * @param note path of its note, if the node can't see whether the data is gone
 */
export function leftByMove(place: BucketPlace, formation: string, note?: string): string {
  const forget = note === undefined
    ? ""
    : `; this node can't check that, so then run there: rm ${quoted(note)}`;
  return `has objects and backups from a move in ${urlOf(place, formation)}; once all nodes use ` +
    `their cold storage alone, and it has a backup, run: ${removal(place, formation)}${forget}`;
}

function urlOf({ bucket, root }: BucketPlace, formation: string): string {
  return `s3://${bucket}/${root && `${root}/`}${formation}/`;
}

function removal(place: BucketPlace, formation: string): string {
  const endpoint = place.endpoint === undefined ? "" : ` --endpoint-url ${quoted(place.endpoint)}`;
  return `aws s3 rm --recursive ${quoted(urlOf(place, formation))}${endpoint}`;
}
