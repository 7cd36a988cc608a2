/**
 * Enforces `bucket_bytes` for new streams whose size or bucket only the route handler knows.
 *
 * @module
 */

import { bucketOf } from "../../protocol/mod.ts";
import {
  type CreateStream,
  isJson,
  positionAt,
  RECORD_BYTES,
  type StreamKey,
} from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondFailure } from "../reply.ts";

const NO_DATA = { from: "now", maxBytes: 0, touch: false } as const;

/** Returns a rejection if the stream doesn't exist yet, and its bucket has no room for it. */
export async function refuseNewStream(
  { limiter, streams }: SharedContext,
  { usage }: Exchange,
  key: StreamKey,
  bytes: number = 0,
): Promise<Reply | undefined> {
  if (usage?.identity.limits.bucketBytes === undefined) return undefined;
  const found = await streams.read({ key, ...NO_DATA });
  if ("unavailable" in found) return respondFailure(found);
  if ("plan" in found) return undefined;
  return await limiter?.refuseBytes(
    usage,
    usage.areaOf({ bucket: bucketOf(key), key }),
    bytes,
    RECORD_BYTES + key.length,
  );
}

/** Returns a rejection if the bucket has no room for a new fork, including inherited data. */
export async function refuseFork(
  context: SharedContext,
  exchange: Exchange,
  key: StreamKey,
  { source, offset, subOffset }: NonNullable<CreateStream["fork"]>,
): Promise<Reply | undefined> {
  if (exchange.usage?.identity.limits.bucketBytes === undefined) return undefined;
  const found = await context.streams.read({ key: source, ...NO_DATA, wantsCheckpoint: true });
  if ("unavailable" in found) return respondFailure(found);
  // If the source doesn't exist, don't reject here: creating the fork will report the error.
  if (!("plan" in found)) return undefined;
  const { contentType, earliest, gaps, tail } = found.plan.facts;
  // In a JSON stream, the sub-offset counts messages instead of bytes. Their size is unknown
  // here, so assume that the fork inherits everything up to the tail.
  const isToTail = offset === undefined || (subOffset > 0 && isJson(contentType));
  const end = isToTail ? tail : Math.min(tail, positionAt(gaps, offset) + subOffset);
  const { snapshot, checkpoint } = found.plan;
  const bytes = Math.max(0, end - earliest) + (snapshot?.length ?? 0) +
    (checkpoint && checkpoint.offset <= end ? checkpoint.length : 0);
  return await refuseNewStream(context, exchange, key, bytes);
}
