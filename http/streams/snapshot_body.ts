import { type ErrorCode, parseDecimal } from "../../protocol/mod.ts";
import { type Reply, respondBodyError } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { BodyReader } from "../transport/body.ts";
import { BLOCK_BYTES } from "../transport/body_pieces.ts";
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
  const blocks = await blocksOf(bodies, request, limit, onBlock);
  if (typeof blocks !== "string") return blocks;
  return respondBodyError(blocks, limit, "snapshot", limit < bytesMax ? "--max-memory" : undefined);
}

/** A body of one block is read like that of an append, which is faster than a stream. */
async function blocksOf(
  bodies: BodyReader,
  request: HttpRequest,
  limit: number,
  onBlock: (block: Uint8Array) => void,
): Promise<readonly Uint8Array[] | ErrorCode> {
  const length = parseDecimal(request.headers.get("content-length") ?? "") ?? 0;
  if (length === 0 || length > BLOCK_BYTES) return await bodies.readBlocks(request, limit, onBlock);
  const block = await bodies.read(request, limit);
  if (typeof block === "string") return block;
  onBlock(block);
  return [block];
}
