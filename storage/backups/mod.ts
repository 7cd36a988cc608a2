/**
 * Reads backups of a cluster in a cold store.
 *
 * ```ts
 * const [newest] = await listBackups(store, formation);
 * const manifest = await readManifest(store, formation, newest);
 * for (const group of manifest.groups) {
 *   await GroupState.import(readState(store, group), options);
 *   for (const { number, term, length } of await objectsIn(readState(store, group))) copy(…);
 * }
 * ```
 *
 * A backup consists of a manifest, the state of each group, and the objects that these states refer
 * to. States and objects are shared between backups. `keys.ts` has the names of the files, and
 * `state_index.ts` explains how a part of a state is read. A folder with the same files is also a
 * backup; open it with `FsColdStore`.
 *
 * @module
 */

export { clustersIn, dateOfBackup, type StoredCluster, timeOfBackup } from "./clusters.ts";
export {
  damageIn,
  listBackups,
  listedBackups,
  readFile,
  readListedManifest,
  readManifest,
  readState,
  writeManifest,
} from "./backups.ts";
export {
  backupIdAt,
  backupIdOf,
  backupsPrefix,
  lifeInKey,
  manifestKey,
  type StateName,
  type StatePart,
  statePartKey,
  statePartOf,
} from "./keys.ts";
export { writeEndMarks } from "./end_marks.ts";
export { heldBackups, holdBackup, holdKey, releaseBackup } from "./holds.ts";
export { intactBackups } from "./intact.ts";
export { decodeManifest, encodeManifest } from "./manifest.ts";
export { BackupPruner } from "./prune.ts";
export { readSelectedState } from "./selected_state.ts";
export { IndexWriter } from "./state_index.ts";
export { verifyBackup, type VerifyOptions } from "./verify.ts";
export { storedBackups } from "./stored.ts";
export { objectsIn } from "../../stream/mod.ts";
export { filesOf, tablePartKey, tablePartOf } from "./keys.ts";
export { readTable } from "./backups.ts";
export { readSelectedTables } from "./selected_tables.ts";
