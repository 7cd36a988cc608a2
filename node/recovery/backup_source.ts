import { isWindows } from "../../io/runtime.ts";
import { type BackupManifest, quotedFor } from "../../protocol/mod.ts";
import {
  intactBackups,
  listedBackups,
  manifestKey,
  readManifest,
  readState,
  readTable,
} from "../../storage/backups/mod.ts";
import { type ColdStore, olderFormations } from "../../storage/cold/mod.ts";
import type { RecoveredGroup, RecoverySource } from "./source.ts";

/** Options of {@linkcode BackupSource.open}. */
export interface BackupLocation {
  readonly store: ColdStore;
  readonly formation: string;
  /** Id of the backup; undefined for the latest one. */
  readonly id: string | undefined;
  /** Whether the backup is in the store that the new cluster uses as its cold store. */
  readonly isShared: boolean;
}

/** How many other backups to name if one is damaged. */
const ALTERNATIVES_MAX = 3;

/** A backup in a store or a folder. */
export class BackupSource implements RecoverySource {
  readonly name: string;
  readonly formations: readonly string[];
  readonly objects: ColdStore | undefined;
  readonly #store: ColdStore;
  readonly #manifest: BackupManifest;

  private constructor(
    { store, isShared }: BackupLocation,
    id: string,
    manifest: BackupManifest,
    older: readonly string[],
  ) {
    this.name = `${store.name}/${manifest.formation}/backups/${id}`;
    this.formations = [...new Set([manifest.formation, ...manifest.older_formations, ...older])];
    this.objects = isShared ? undefined : store;
    this.#store = store;
    this.#manifest = manifest;
  }

  /**
   * Finds a backup; undefined if the formation has none.
   * @throws ColdError if the manifest is missing or damaged, or the store can't be read
   */
  static async open(
    place: BackupLocation,
    signal?: AbortSignal,
  ): Promise<BackupSource | undefined> {
    const { store, formation } = place;
    const id = place.id ?? await latestOf(place, signal);
    if (id === undefined) return undefined;
    const manifest = await readManifest(store, formation, id, signal);
    const older = await olderFormations(store, formation, signal);
    return new BackupSource(place, id, manifest, older);
  }

  get formation(): string {
    return this.#manifest.formation;
  }

  get clusterId(): string {
    return this.#manifest.cluster_id;
  }

  get groupCount(): number {
    return this.#manifest.group_count;
  }

  read(group: number): Promise<RecoveredGroup> {
    const found = this.#manifest.groups[group];
    if (found === undefined) throw new Error(`invariant: ${this.name} has no group ${group}`);
    return Promise.resolve({
      pieces: readState(this.#store, found),
      table: (id) => readTable(this.#store, found, id),
      atMs: Date.parse(found.at),
    });
  }

  close(): void {}
}

/** Names the newest backups that are intact, as values of `--recover`. @throws ColdError */
export async function alternativesIn(
  { store, formation, isShared }: BackupLocation,
): Promise<string> {
  const names: string[] = [];
  for await (const id of intactBackups(store, formation)) {
    const name = isShared ? `${formation}/${id}` : `${store.name}/${manifestKey(formation, id)}`;
    if (names.push(`--recover ${quotedFor(isWindows, name)}`) === ALTERNATIVES_MAX) break;
  }
  return names.length === 0
    ? `no backup in ${store.name}/${formation} is intact`
    : `these backups are intact, the newest first: ${names.join(", ")}`;
}

/** @throws ColdError if the listing is incomplete, so that the latest backup is unknown */
async function latestOf(
  { store, formation }: BackupLocation,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const { ids, gap } = await listedBackups(store, formation, signal);
  if (gap === undefined) return ids[0];
  gap.message += ", or find the newest manifest, backups/NAME.json, with the store's own tools, " +
    "and pass its NAME to --recover";
  throw gap;
}
