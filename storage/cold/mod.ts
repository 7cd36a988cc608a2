/**
 * Cold storage: objects with the older data of streams, which is no longer kept in memory.
 *
 * To flush data:
 *
 * ```ts
 * const object = { formation, group, number, term, bytes }; // a new number for new bytes
 * await putObject(store, object, pieces); // whole and durable, or repeat it
 * // ... commit a reference: number, term and bytes once, offset and length for each range
 * ```
 *
 * To read, with one reader for all objects of a store:
 *
 * ```ts
 * for await (const piece of reader.read(object, offset, length, { signal })) send(piece);
 * ```
 *
 * To collect garbage, within one group:
 *
 * ```ts
 * for await (const key of store.list(groupPrefix({ formation, group }))) consider(key);
 * await store.delete(key); // once the group has condemned it
 * ```
 *
 * - The data of a key never changes. A put that failed may still have worked, so only repeat it
 *   with the same data. Two copies of an object can be compressed differently, so never compare
 *   their sizes or stored bytes.
 * - Nothing here logs, or retries a put. A {@linkcode ColdError} says what happened, and the caller
 *   decides what to do. Other requests are retried for a few seconds while S3 is unavailable.
 * - If each node keeps its own copies, a damaged or missing one is replaced from a peer's:
 *   `store.put(key, layout.size, checkedParts(peer, layout, parts))`.
 * - `s3.ts` is not exported here, because it loads the SDK. Import it only where you need it.
 *
 * @module
 */

export { FsColdStore, type FsColdStoreOptions, prepareColdFolder } from "./fs.ts";
export {
  type ColdObjectName,
  type ColdScope,
  COMPRESSED_TERM_MIN,
  formationPrefix,
  groupPrefix,
  mayBeCompressed,
  objectKey,
  objectNameOf,
  probeKey,
  probePrefix,
} from "./keys.ts";
export { type ColdObject, decodeHeader, HEADER_BYTES, ObjectLayout, plainBytes } from "./layout.ts";
export {
  checkedListing,
  collected,
  completeListing,
  incompleteListing,
  markEnd,
} from "./listing.ts";
export {
  beginLife,
  continueLife,
  deleteHeartbeat,
  forgetLife,
  type Life,
  LIVES_TIMING,
  type LivesTiming,
  ObjectUsers,
  readLives,
  type StoredBackup,
  writeHeartbeat,
} from "./lives.ts";
export { formationsOf, hasObjectsOf, markedFor, markKey, writeMark } from "./marker.ts";
export { MemoryColdStore } from "./memory.ts";
export { ColdMove, MovingStore } from "./move.ts";
export { checkedParts, checkObject, readLayout, storedParts } from "./object.ts";
export { encodeObject, plainRange, putObject } from "./object_writer.ts";
export { type ColdBackend, type ColdIo, openColdStore } from "./open.ts";
export {
  ColdReader,
  type ColdReaderOptions,
  type ColdReaderUsage,
  type ColdReadOptions,
} from "./reader.ts";
export {
  beginRecovering,
  copyObject,
  endRecovering,
  olderFormations,
  olderFormationsOf,
  RecoveredStore,
} from "./recovered.ts";
export type { S3AddressingStyle, S3Encryption } from "./s3.ts";
export {
  type ByteParts,
  ColdError,
  type ColdErrorKind,
  type ColdErrorOptions,
  type ColdStore,
  ColdStoreWrapper,
  isIncomplete,
  isLoss,
  type ObjectStat,
  sizesOf,
  unlessAborted,
  within,
} from "./store.ts";
export { StoreThread } from "./thread/mod.ts";
