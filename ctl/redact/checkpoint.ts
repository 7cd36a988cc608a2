import { pathBelow, pathsOf } from "../../client/encoding/path.ts";
import { type Remote, unless } from "../copy/remote.ts";

/**
 * Deletes a stream's checkpoint, or only looks for it. Returns whether there was one. A checkpoint
 * can hold a secret in any form, and can be computed again, so it is deleted without a search.
 */
export async function dropCheckpoint(
  remote: Remote,
  name: string,
  { isDryRun }: { readonly isDryRun: boolean },
): Promise<boolean> {
  const path = pathBelow(pathsOf(name), "checkpoint");
  // Asking first spares a token the permission `checkpoint` if there is nothing to delete.
  if (await remote.send(path, { method: "HEAD" }).catch(unless(404)) === undefined) return false;
  if (!isDryRun) await remote.send(path, { method: "DELETE" }).catch(unless(404));
  return true;
}
