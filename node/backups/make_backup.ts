import type { Clock, LogLine, Random } from "../../io/mod.ts";
import type { BackupGroup, BackupManifest } from "../../protocol/mod.ts";
import type { BackupSetup, GroupAccess } from "../../shard/mod.ts";
import {
  backupIdAt,
  backupsPrefix,
  listedBackups,
  manifestKey,
  readManifest,
  timeOfBackup,
  writeManifest,
} from "../../storage/backups/mod.ts";
import { type ColdStore, collected, isLoss, olderFormations } from "../../storage/cold/mod.ts";
import { Round } from "./round.ts";
import { SavepointLost } from "./savepoints.ts";
import { SharedFiles, type VerificationTurns } from "./shared_files.ts";

/** Dependencies of {@linkcode makeBackup}. */
export interface BackupParts {
  /** All groups of the cluster. */
  readonly access: GroupAccess;
  /** The store that all nodes share; undefined if each has its own. */
  readonly store: ColdStore | undefined;
  readonly setup: BackupSetup;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: LogLine;
}

/** A backup that has just been made. */
export interface NewBackup {
  readonly id: string;
  readonly manifest: BackupManifest;
}

/** Maximum number of attempts. A backup restarts if a group changes its leader meanwhile. */
const ROUNDS_MAX = 5;
/**
 * A backup's id is a time. If the newest id is ahead of the clock, the next id is up to this
 * much later. That is less than the backup interval, so the clock catches up with the ids.
 */
const ID_STEP_MS_MAX = 1_000;

/**
 * Determines when a backup is deleted: after later backups (`automatic`), by an operator
 * (`kept`), or when its last hold ends (`temporary`).
 */
export type BackupKind = "automatic" | "kept" | "temporary";

/**
 * Makes a backup of the whole cluster: asks the leader of each group to save its state, then stores
 * a manifest, which makes the backup complete. Without a common store, it only returns the manifest.
 *
 * @param turns choose the shared files that an automatic backup verifies; others verify all
 * @param onGroup called with the number of groups that are saved
 * @throws Error if a group can't be saved; ColdError
 * @throws the signal's reason
 */
export async function makeBackup(
  parts: BackupParts,
  kind: BackupKind,
  turns: VerificationTurns,
  signal: AbortSignal,
  onGroup: (count: number) => void = () => {},
): Promise<NewBackup> {
  const { clock, setup, store, access: { groupCount } } = parts;
  const { formation, clusterId, version } = setup;
  const beganAt = isoTime(clock.wallMs());
  // If the listing has a gap, an older backup does as well: it only shares fewer files.
  const [newest] = store === undefined ? [] : (await listedBackups(store, formation, signal)).ids;
  const last = store === undefined || newest === undefined
    ? undefined
    : await readable(store, formation, newest, signal);
  // List the earlier formations (clusters that this one was recovered from) that may still
  // have some of its objects. From here on, those objects may be copied and deleted at any time.
  const older = store === undefined ? [] : await olderFormations(store, formation, signal);
  const kept = kind !== "automatic";
  const retentionMs = kept ? 0 : setup.retentionMs ?? 0;
  const shared = store && last &&
    new SharedFiles(
      store,
      parts,
      last,
      await keysIn(store, formation, signal),
      kept ? undefined : turns,
    );
  const saved = await saveGroups(() => new Round(parts, last, shared, signal).run(onGroup));
  const groups = saved.map(({ stamp_ms, ...rest }) => (
    { ...rest, ...retentionMs > 0 && stamp_ms !== undefined && { stamp_ms } }
  ));
  const manifest: BackupManifest = {
    format: 1,
    cluster_id: clusterId,
    formation,
    older_formations: older,
    group_count: groupCount,
    version,
    began_at: beganAt,
    ended_at: isoTime(clock.wallMs()),
    kept,
    ...kind === "temporary" && { temporary: true },
    ...retentionMs > 0 && { retention_ms: retentionMs },
    groups,
  };
  const id = await idAfter(newest, parts);
  if (store === undefined) return { id, manifest };
  await writeManifest(store, id, manifest, signal);
  await checkFiles(store, { id, manifest }, signal);
  return { id, manifest };
}

async function saveGroups(runRound: () => Promise<BackupGroup[]>): Promise<BackupGroup[]> {
  for (let rounds = 1;; rounds++) {
    try {
      return await runRound();
    } catch (reason) {
      if (!(reason instanceof SavepointLost) || rounds === ROUNDS_MAX) throw reason;
    }
  }
}

/** The keys of backups, as far as the store lists them. */
async function keysIn(
  store: ColdStore,
  formation: string,
  signal: AbortSignal,
): Promise<Set<string>> {
  return (await collected(store.list(backupsPrefix(formation), signal))).keys;
}

/** The manifest of the last backup; undefined if it can't be read. */
async function readable(
  store: ColdStore,
  formation: string,
  id: string,
  signal: AbortSignal,
): Promise<BackupManifest | undefined> {
  try {
    return await readManifest(store, formation, id, signal);
  } catch (reason) {
    if (isLoss(reason)) return undefined;
    throw reason;
  }
}

/** Withdraws the backup and throws if a file was deleted before the manifest was written. */
async function checkFiles(
  store: ColdStore,
  { id, manifest: { formation, groups } }: NewBackup,
  signal: AbortSignal,
): Promise<void> {
  const found = await keysIn(store, formation, signal);
  for (const { key } of groups.flatMap(({ files }) => files)) {
    // If the listing lacks a file, ask for it directly: some stores list new files with a delay.
    if (found.has(key) || await store.stat(key, signal) !== undefined) continue;
    // mark: a new backup is withdrawn because one of its files is gone
    await store.delete(manifestKey(formation, id), signal);
    throw new Error(`${key} was deleted in the meantime`);
  }
}

/**
 * Returns a backup id after `newest`, even if a clock was set back. In that case the step is
 * random, because a concurrent or withdrawn backup follows the same `newest`, and nodes cache
 * manifests by id.
 */
async function idAfter(
  newest: string | undefined,
  { access, clock, random }: BackupParts,
): Promise<string> {
  const nowMs = Math.floor(clock.wallMs()), newestMs = newest ? timeOfBackup(newest) : -1;
  const wantedMs = newestMs < nowMs
    ? nowMs
    : newestMs + 1 + Math.floor(random.next() * ID_STEP_MS_MAX);
  // Reserve the time in group 0, because several nodes can finish a backup in the same
  // millisecond.
  const reserved = await access.ask(0, "backup_time", { wantedMs });
  return backupIdAt("ms" in reserved ? reserved.ms : wantedMs);
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
