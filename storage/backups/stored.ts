import type { BackupManifest } from "../../protocol/mod.ts";
import { ColdError, type ColdStore, type StoredBackup } from "../cold/mod.ts";
import { listBackups, readManifest } from "./backups.ts";
import { manifestKey, statePartOf } from "./keys.ts";

/**
 * Returns, by backup id, the data that garbage collection needs about each backup of a formation.
 * Manifests are immutable, so only new ones are read.
 *
 * @param known the last result
 * @throws ColdError
 */
export async function storedBackups(
  store: ColdStore,
  formation: string,
  known: ReadonlyMap<string, StoredBackup>,
  signal?: AbortSignal,
): Promise<Map<string, StoredBackup>> {
  const found = new Map<string, StoredBackup>();
  for (const id of await listBackups(store, formation, signal, known.keys())) {
    const backup = known.get(id) ?? await storedBackup(store, formation, id, signal);
    if (backup !== undefined) found.set(id, backup);
  }
  return found;
}

async function storedBackup(
  store: ColdStore,
  formation: string,
  id: string,
  signal: AbortSignal | undefined,
): Promise<StoredBackup | undefined> {
  const stat = await store.stat(manifestKey(formation, id), signal);
  // The backup was deleted after the listing.
  if (stat === undefined) return undefined;
  const storedMs = stat.modifiedMs ?? Infinity;
  try {
    const manifest = await readManifest(store, formation, id, signal);
    const olderFormations = manifest.older_formations;
    const { kept, retention_ms: retentionMs, groups } = manifest;
    const history = retentionMs !== undefined &&
      { history: { retentionMs, stampsMs: groups.map(({ stamp_ms }) => stamp_ms) } };
    return { storedMs, life: lifeOf(manifest), kept, olderFormations, ...history };
  } catch (reason) {
    if (!(reason instanceof ColdError)) throw reason;
    if (reason.kind === "not_found") return undefined;
    // An unreadable manifest may be from a later release, so assume a backup that never expires.
    if (reason.kind === "corrupt") return { storedMs, life: undefined, kept: true };
    throw reason;
  }
}

/** The life that wrote all states of a backup; undefined if there are several. */
function lifeOf({ groups }: BackupManifest): string | undefined {
  const lives = new Set(groups.map(({ files: [file] }) => file && statePartOf(file.key)?.life));
  const [life] = lives;
  return lives.size === 1 ? life : undefined;
}
