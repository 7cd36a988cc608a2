import type { Unavailable } from "../../group/mod.ts";
import { byteString, record, uint } from "../../stream/codec/fields.ts";
import { type FromPeer, toAnyReplica, toLeader, toReplica } from "../rpc/question.ts";
import { REPLY_NO } from "./requests.ts";

/** Identifies an object of a group. */
export const objectName = record({ number: uint, term: uint, length: uint });

/** Questions about a group's objects in cold storage. */
export const COLD_QUESTIONS = {
  /** A name for a new object. */
  object: toLeader(
    {},
    record({ number: uint, term: uint }),
    (group, _, { numbers }) => numbers.allocate(group),
  ),
  /** Bytes of an object, at most `FETCH_BYTES_MAX`, from memory or the store. */
  fetch: toAnyReplica(
    { object: objectName, offset: uint, length: uint },
    byteString,
    (group, { object, offset, length }, shard): Promise<Uint8Array | Unavailable> =>
      shard.fetch(group, object, offset, length),
  ),
  /** Another node's request about objects. The result is sent back as the reply. */
  cold: toReplica(async (group, { from, bytes }: FromPeer, { cold }) =>
    await cold?.handle(group, from, bytes) ?? REPLY_NO
  ),
} as const;
