import { pathBelow, pathsOf } from "../../../client/encoding/path.ts";
import { CONTENT_TYPE, STREAM_INCARNATION } from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { isCopyOf, offsetAt } from "./plan.ts";
import { isOutage, unless } from "../remote.ts";
import type { SourceStream } from "../source/source.ts";
import type { Target } from "./target.ts";

/**
 * Publishes the pending snapshots of a backup in the restored stream, where they wait for its held
 * jobs again. Returns a remark if the target refuses one, which loses nothing but the compaction.
 */
export async function restorePending(
  { description, pending = [] }: SourceStream,
  target: Target,
  name: string,
): Promise<string | undefined> {
  const copy = pending.length > 0 ? (await target.describe(name)).stream : null;
  if (copy === null || !isCopyOf(copy, description)) return undefined;
  try {
    for (const { position, contentType, bytes } of pending) {
      const path = pathBelow(pathsOf(name), "snapshot", offsetAt(copy.offsets, position));
      const headers = { [CONTENT_TYPE]: contentType, [STREAM_INCARNATION]: copy.incarnation };
      // With these errors, the target already has a later snapshot.
      await target.remote.send(path, { method: "PUT", headers, body: await bytes() })
        .catch(unless("snapshot_conflict", "offset_trimmed"));
    }
  } catch (error) {
    if (!(error instanceof CallError) || isOutage(error)) throw error;
    return `its pending snapshot is left out: ${error.message}`;
  }
}
