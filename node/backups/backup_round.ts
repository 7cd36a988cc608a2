import { type Backoff, backoffMs, type Clock, pause, type Random } from "../../io/mod.ts";
import type { BackupFile } from "../../protocol/admin/schemas/backups.ts";
import type { BackupGroup, BackupManifest } from "../../protocol/mod.ts";
import type { BackupSetup, BackupStep, GroupAccess } from "../../shard/mod.ts";
import {
  backupIdAt,
  backupsPrefix,
  listBackups,
  manifestKey,
  readManifest,
  tablePartOf,
  timeOfBackup,
  writeManifest,
} from "../../storage/backups/mod.ts";
import { ColdError, type ColdStore, olderFormations } from "../../storage/cold/mod.ts";
import { newId } from "../formation/store.ts";

/** What is needed to make a backup. */
export interface BackupParts {
  /** All groups of the cluster. */
  readonly access: GroupAccess;
  /** The store that all nodes share; undefined if each has its own. */
  readonly store: ColdStore | undefined;
  readonly setup: BackupSetup;
  readonly clock: Clock;
  readonly random: Random;
}

/** A backup that has just been made. */
export interface NewBackup {
  readonly id: string;
  readonly manifest: BackupManifest;
}

/** Groups to ask at the same time. Each shard only saves one. */
const GROUPS_AT_ONCE = 16;
/** Pause before a group is asked again. */
const BACKOFF: Backoff = { minMs: 20, maxMs: 1_000 };
/** How often a leader may fail to save its group. */
const FAILURES_MAX = 3;
/** How long a group may be without a leader. */
const LEADERLESS_MS_MAX = 60_000;
/** Less than the time between backups, so that the clock catches up with their ids. */
const ID_STEP_MS_MAX = 1_000;

/** What ends a backup: later ones, an operator, or the end of its holds. */
export type BackupKind = "automatic" | "kept" | "temporary";

/**
 * Makes a backup of the whole cluster: asks the leader of each group to save its state, then stores
 * a manifest, which makes the backup complete. Without a common store, it only returns the manifest.
 *
 * @param onGroup called with the number of groups that are saved
 * @throws Error if a group can't be saved; ColdError
 * @throws the signal's reason
 */
export async function makeBackup(
  parts: BackupParts,
  kind: BackupKind,
  signal: AbortSignal,
  onGroup: (count: number) => void = () => {},
): Promise<NewBackup> {
  const { clock, setup, store, access: { groupCount } } = parts;
  const { formation, clusterId, version } = setup;
  const beganAt = isoTime(clock.wallMs());
  const [newest] = store === undefined ? [] : await listBackups(store, formation, signal);
  const last = store === undefined || newest === undefined
    ? undefined
    : await readable(store, formation, newest, signal);
  // Objects of these may be copied and deleted at any time from now on.
  const older = store === undefined ? [] : await olderFormations(store, formation, signal);
  const failing = new AbortController();
  const round = new Round(parts, last, AbortSignal.any([signal, failing.signal]));
  const kept = kind !== "automatic";
  const retentionMs = kept ? 0 : setup.retentionMs ?? 0;
  const groups: BackupGroup[] = [];
  const left = Array.from({ length: groupCount }, (_, group) => group).values();
  let saved = 0;
  const saveSome = async () => {
    for (const group of left) {
      const { stamp_ms, ...rest } = await round.save(group);
      groups[group] = { ...rest, ...retentionMs > 0 && stamp_ms !== undefined && { stamp_ms } };
      onGroup(++saved);
    }
  };
  try {
    await Promise.all(Array.from({ length: GROUPS_AT_ONCE }, saveSome));
  } catch (reason) {
    // The other groups are of no use any more.
    failing.abort(reason);
    throw reason;
  }
  round.checkTime();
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
  const id = idAfter(newest, parts);
  if (store === undefined) return { id, manifest };
  await writeManifest(store, id, manifest, signal);
  await checkFiles(store, { id, manifest }, signal);
  return { id, manifest };
}

/** One backup while it is being made. */
class Round {
  readonly parts: BackupParts;
  readonly last: BackupManifest | undefined;
  readonly signal: AbortSignal;
  readonly #name: string;
  /** The keys of all backups, once a group with tables needs them. */
  #stored: Promise<Set<string>> | undefined;
  /** When the first group that needs it soonest has to be part of a complete backup. */
  #untilMs = Infinity;

  constructor(
    parts: BackupParts,
    last: BackupManifest | undefined,
    signal: AbortSignal,
  ) {
    this.parts = parts;
    this.last = last;
    this.signal = signal;
    this.#name = newId(parts);
  }

  /** Has a group's state saved: by its leader, or by the replica whose tables the store has already. */
  async save(group: number): Promise<BackupGroup> {
    const { clock, access } = this.parts;
    const last = this.last?.groups[group];
    let node = last?.saved_by;
    const tables = last && node !== undefined ? await this.#tablesOf(last) : undefined;
    let leaderlessMs: number | undefined;
    let failures = 0;
    let pauses = 0;
    let beganMs = clock.monotonicMs();
    for (;;) {
      this.signal.throwIfAborted();
      const backup = `${this.#name}-${failures}`;
      const fields = { backup, last: last?.files[0]?.key, ...tables && { tables } };
      const saved = node === undefined
        ? undefined
        : await access.askNode?.(node, group, "back_up_replica", fields);
      const isSaving = saved && "step" in saved && saved.step && saved.step.progress !== "failed";
      if (!isSaving) node = undefined;
      const result = isSaving ? saved : await access.ask(group, "back_up", fields);
      const nowMs = clock.monotonicMs();
      if ("unavailable" in result) {
        leaderlessMs ??= nowMs;
        if (nowMs - leaderlessMs > LEADERLESS_MS_MAX) {
          throw new Error(
            `group ${group} has no leader, or its leader runs a release that makes no backups`,
          );
        }
      } else {
        leaderlessMs = undefined;
        const { step } = result;
        if (step === undefined) throw new Error(`the leader of group ${group} makes no backups`);
        if (step.progress === "failed") {
          if (++failures >= FAILURES_MAX) throw new Error(`group ${group}: ${step.error}`);
          beganMs = nowMs;
        } else if (step.progress !== "running") {
          this.#untilMs = Math.min(this.#untilMs, beganMs + step.keepsMs);
          return groupOf(group, step, last);
        }
      }
      await pause(clock, backoffMs(BACKOFF, ++pauses), this.signal);
    }
  }

  /** Leaves out files that are lost, so that they are stored again. */
  async #tablesOf({ files }: BackupGroup): Promise<BackupFile[]> {
    const { store, setup: { formation } } = this.parts;
    this.#stored ??= Array.fromAsync(store?.list(backupsPrefix(formation), this.signal) ?? [])
      .then((keys) => new Set(keys));
    const stored = await this.#stored;
    return files.filter(({ key }) => tablePartOf(key) && stored.has(key));
  }

  /** @throws Error if objects that a state refers to may be gone */
  checkTime(): void {
    if (this.parts.clock.monotonicMs() < this.#untilMs) return;
    throw new Error("it took longer than --bootstrap-max-age, so old data may be missing");
  }
}

function groupOf(group: number, step: BackupStep, last: BackupGroup | undefined): BackupGroup {
  const times = { at: isoTime(step.atMs), stamp_ms: step.stampMs };
  if (step.progress === "unchanged" && last !== undefined) return { ...last, ...times };
  const { index, streams, files, nodeId, savedBy } = step;
  return {
    group,
    ...times,
    index,
    streams,
    files,
    ...nodeId !== undefined && { node_id: nodeId },
    ...savedBy !== undefined && { saved_by: savedBy },
  };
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
    if (reason instanceof ColdError && ["not_found", "corrupt"].includes(reason.kind)) {
      return undefined;
    }
    throw reason;
  }
}

/** Checks that nobody has deleted files before the manifest named them. */
async function checkFiles(
  store: ColdStore,
  { id, manifest: { formation, groups } }: NewBackup,
  signal: AbortSignal,
): Promise<void> {
  const found = new Set(await Array.fromAsync(store.list(backupsPrefix(formation), signal)));
  for (const { key } of groups.flatMap(({ files }) => files)) {
    // Some stores list new files only after a while.
    if (found.has(key) || await store.stat(key, signal) !== undefined) continue;
    // mark: a new backup is withdrawn because one of its files is gone
    await store.delete(manifestKey(formation, id), signal);
    throw new Error(`${key} was deleted in the meantime`);
  }
}

/**
 * Ids are in order, even if a clock was set back. The step is then random: a concurrent or withdrawn
 * backup follows the same `newest`, and nodes cache manifests by id.
 */
function idAfter(newest: string | undefined, { clock, random }: BackupParts): string {
  const id = backupIdAt(clock.wallMs());
  if (newest === undefined || newest < id) return id;
  return backupIdAt(timeOfBackup(newest) + 1 + Math.floor(random.next() * ID_STEP_MS_MAX));
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
