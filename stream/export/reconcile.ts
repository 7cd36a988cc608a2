/**
 * Makes groups consistent that were backed up at different times.
 *
 * Some facts involve several groups, and a backup can contain one part without the other:
 *
 * - **Buckets.** Their home group knows which exist, and in which groups they can have streams. The
 *   latest change wins, and a bucket with streams is open. If groups disagree, all of them get
 *   the bucket.
 * - **Forks in another group than their path.** The home group of the path has a link, and the fork
 *   refers to it. Tokens of links are log indexes of the home group, so they show which part is
 *   newer. If a token is higher than the home group's index, the link is newer than its backup. Any
 *   other token that the home group doesn't know was removed.
 * - **Subscriptions.** Their home group decides which ones exist. All groups get them again once
 *   the cluster runs. Generations increase by a large number, so that requests from workers of the
 *   lost cluster are rejected.
 * - **Folds of buckets.** The home group of the bucket decides, and all groups get them again.
 *
 * @module
 */

import type { BucketPhase } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import { loseAllAtRisk } from "../subscriptions/losses.ts";
import type { StreamKey } from "../types.ts";
import { applyDelete } from "../write/lifecycle.ts";
import type { PathEntry } from "../write/paths.ts";
import { decideBucket, indexAfter } from "./bucket_decision.ts";
import type { LinkedFork, SharedTables } from "./shared_tables.ts";

/** The changes that make one group's state consistent with the other groups. */
export interface Reconciliation {
  /**
   * The group's log index is raised to at least this value. Versions and tokens come from log
   * indexes, so this keeps the group from using one twice.
   */
  readonly indexMin: number;
  readonly buckets: readonly {
    readonly id: string;
    readonly phase: BucketPhase;
    readonly version: number;
  }[];
  /**
   * Links to add, each from a path in this group to the group that stores the fork at that path.
   * They replace anything else at these paths.
   */
  readonly links: readonly PathEntry[];
  /** Links and path reservations to remove, because their fork doesn't exist in any group. */
  readonly unlinks: readonly PathEntry[];
  /**
   * Forks in this group that are unreachable, because their path's home group doesn't link to them.
   */
  readonly lost: readonly StreamKey[];
  /** Ids of this group's cursor sets whose subscription doesn't exist in its home group. */
  readonly orphanedCursorSets: readonly string[];
  /** Buckets of this home group whose folds have to be sent to all groups again. */
  readonly folded: readonly string[];
  /** Buckets for which this group has a fold, although their home group has none. */
  readonly unfolded: readonly string[];
}

/** A {@linkcode Reconciliation} that is still being collected. */
interface Changes extends Reconciliation {
  indexMin: number;
  readonly buckets: Reconciliation["buckets"][number][];
  readonly links: PathEntry[];
  readonly unlinks: PathEntry[];
  readonly lost: StreamKey[];
  readonly orphanedCursorSets: string[];
  readonly folded: string[];
  readonly unfolded: string[];
}

/** Returns the home group of a bucket or path. */
type HomeOf = (name: string) => number;

/** A fork, with the group that stores it. */
interface StoredFork extends LinkedFork {
  readonly group: number;
}

/**
 * Compares the data of all groups.
 *
 * @param all by group
 * @returns the changes by group
 */
export function reconcile(all: readonly SharedTables[], homeOf: HomeOf): Reconciliation[] {
  const changes = all.map((): Changes => ({
    indexMin: 0,
    buckets: [],
    links: [],
    unlinks: [],
    lost: [],
    orphanedCursorSets: [],
    folded: [],
    unfolded: [],
  }));
  reconcileBuckets(all, homeOf, changes);
  reconcileForks(all, changes);
  reconcileSubscriptions(all, changes);
  reconcileFolds(all, homeOf, changes);
  return changes;
}

function raiseIndex(change: Changes | undefined, index: number): void {
  if (change !== undefined) change.indexMin = Math.max(change.indexMin, index);
}

function reconcileBuckets(
  all: readonly SharedTables[],
  homeOf: HomeOf,
  changes: readonly Changes[],
): void {
  const known = all.flatMap(({ group, buckets }) => buckets.map((one) => ({ ...one, group })));
  for (const [id, records] of Map.groupBy(known, ({ id }) => id)) {
    const home = homeOf(id);
    const { phase, version, isAgreed } = decideBucket(records, home, all.length);
    raiseIndex(changes[home], indexAfter(version));
    if (isAgreed) continue;
    for (const { buckets } of changes) buckets.push({ id, phase, version });
  }
}

function reconcileForks(all: readonly SharedTables[], changes: readonly Changes[]): void {
  for (const { home, token } of all.flatMap(({ forks, ended }) => [...forks, ...ended])) {
    raiseIndex(changes[home], token + 1);
  }
  const stored = all.flatMap(({ group, forks }) => forks.map((fork) => ({ ...fork, group })));
  const forksByKey = Map.groupBy(stored, ({ key }) => key);
  const pathsByKey = new Map(all.flatMap(({ paths }) => paths.map((path) => [path.key, path])));
  for (const [key, forks] of forksByKey) {
    const path = pathsByKey.get(key);
    const kept = forkToKeep(forks, path, all);
    for (const fork of forks) if (fork !== kept) changes[fork.group]?.lost.push(key);
    if (kept === undefined) continue;
    const { group: target, home, token } = kept;
    const isLinked = path?.token === token && path.linked;
    if (!isLinked) changes[home]?.links.push({ key, target, token, deadlineMs: 0, linked: true });
  }
  const leadsNowhere = ({ key, token }: PathEntry): boolean =>
    !forksByKey.get(key)?.some((fork) => fork.token >= token);
  for (const { group, paths } of all) changes[group]?.unlinks.push(...paths.filter(leadsNowhere));
}

/**
 * Returns the newest fork at a path that wasn't removed.
 *
 * @param path what the path's home group has at that path
 */
function forkToKeep(
  forks: readonly StoredFork[],
  path: PathEntry | undefined,
  all: readonly SharedTables[],
): StoredFork | undefined {
  let newest: StoredFork | undefined;
  for (const fork of forks) {
    const isNewerThanHome = fork.token > (all[fork.home]?.index ?? 0);
    const wasRemoved = fork.token !== path?.token && !isNewerThanHome;
    if (!wasRemoved && fork.token > (newest?.token ?? 0)) newest = fork;
  }
  return newest;
}

function reconcileSubscriptions(all: readonly SharedTables[], changes: readonly Changes[]): void {
  const subscribed = all.map(({ subscriptions }) => new Set(subscriptions));
  for (const { group, cursorSets } of all) {
    for (const { id, home, revision } of cursorSets) {
      raiseIndex(changes[home], revision + 1);
      if (!subscribed[home]?.has(id)) changes[group]?.orphanedCursorSets.push(id);
    }
  }
}

function reconcileFolds(
  all: readonly SharedTables[],
  homeOf: HomeOf,
  changes: readonly Changes[],
): void {
  const folded = all.map(({ folds }) => new Set(folds.map(({ bucket }) => bucket)));
  for (const { group, folds } of all) {
    for (const { bucket, version } of folds) {
      const home = homeOf(bucket);
      raiseIndex(changes[home], version + 1);
      if (!folded[home]?.has(bucket)) changes[group]?.unfolded.push(bucket);
      else if (home === group) changes[home]?.folded.push(bucket);
    }
  }
}

/** Applies the changes to the state of a group, which must not be in use yet. */
export function applyReconciliation(state: GroupData, change: Reconciliation): void {
  state.index = Math.max(state.index, change.indexMin);
  for (const { id, phase, version } of change.buckets) {
    const bucket = state.buckets.obtain(id);
    bucket.phase = phase;
    bucket.version = version;
    bucket.groups = undefined;
    state.buckets.intend(bucket, undefined);
    state.buckets.removeIfDeleted(bucket, state.stampMs);
  }
  for (const key of change.lost) applyDelete(state, { type: "delete", key });
  for (const { key, token } of change.unlinks) state.paths.unlink(key, token);
  for (const path of change.links) {
    if (state.streams.load(path.key)) applyDelete(state, { type: "delete", key: path.key });
    state.paths.add(path);
  }
  state.folds.restart(change.folded, state.index);
  for (const id of change.unfolded) state.removeBucketFold(id);
  for (const id of change.orphanedCursorSets) state.cursorSets.remove(id, 0, state.stampMs);
  state.subscriptions.restart(state.index);
  state.cursorSets.restart();
  loseAllAtRisk(state);
}
