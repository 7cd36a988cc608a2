import { livesPrefix } from "../cold/lives.ts";
import { type ColdStore, markEnd } from "../cold/mod.ts";
import { backupsPrefix, holdsPrefix } from "./keys.ts";

/**
 * Writes the end marks of the folders whose keys prevent deletions: lives, backups and holds. A
 * process does this before it deletes anything; see `storage/cold/listing.ts`.
 *
 * @throws ColdError
 */
export async function writeEndMarks(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
): Promise<void> {
  const prefixes = [livesPrefix(formation), backupsPrefix(formation), holdsPrefix(formation)];
  await Promise.all(prefixes.map((prefix) => markEnd(store, prefix, signal)));
}
