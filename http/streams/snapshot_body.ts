import { type Reply, respondBodyError } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { SnapshotsContext } from "./context.ts";

/**
 * Reads the body of a request that uploads a snapshot. Returns its blocks, or the error response.
 *
 * @param bytesMax the limit, unless the node's memory sets a lower one
 */
export async function readSnapshotBody(
  { bodies, snapshots }: SnapshotsContext,
  request: HttpRequest,
  bytesMax: number,
  onBlock: (block: Uint8Array) => void,
): Promise<readonly Uint8Array[] | Reply> {
  const limit = Math.min(bytesMax, snapshots.bytesMax);
  const blocks = await bodies.readBlocks(request, limit, onBlock);
  if (typeof blocks !== "string") return blocks;
  return respondBodyError(blocks, limit, "snapshot", limit < bytesMax ? "--max-memory" : undefined);
}
