import type { ColdReaderUsage } from "../../storage/cold/mod.ts";
import type { GroupState } from "../../stream/mod.ts";

/** Status of a shard's cold tier. */
export interface ColdFacts extends Readonly<ColdCounters> {
  /** Objects that the groups know, including those that will be deleted. */
  readonly objects: number;
  /** Bytes of these objects that streams refer to. */
  readonly bytes: number;
  /** Bytes of streams that are in no object. */
  readonly hotBytes: number;
  /** Bytes that are both in objects and in memory, until this node has its own copy. */
  readonly pinnedBytes: number;
  /** Bytes of objects in the cache for readers, or being fetched for them. */
  readonly cacheBytes: number;
  /** Requests to the store for readers. */
  readonly fetches: number;
  /** Blocks of 64 KiB that readers found in memory, and those that they had to wait for. */
  readonly blocksFound: number;
  readonly blocksMissed: number;
}

/** Why the cold store fails. Fields are undefined if all is well. */
export interface ColdTrouble {
  /** Why the last upload failed. It will be repeated. */
  readonly uploads: string | undefined;
  /** Why a read failed within the last minute. */
  readonly reads: string | undefined;
  /** The errors of recent reads, each with its age in seconds. */
  readonly failedReads?: readonly (readonly [code: string, age: number])[];
  /** Why a background task fails, such as deleting objects. It will be repeated. */
  readonly work?: string;
  /** Other users of the store. Because of them, no old objects are deleted. */
  readonly otherUsers?: readonly { readonly id: string; readonly seenMs: number }[];
  /** Lost clusters whose objects this one hasn't copied yet. */
  readonly recoveredFrom?: readonly string[];
  /** Set while the objects move to another store. */
  readonly move?: MoveProgress;
}

/** How far the move to another store is. */
export interface MoveProgress {
  /** Name of that store. */
  readonly to: string;
  /** Groups of the cluster that may have objects which are not there. */
  readonly groupsLeft: number;
  /** Nodes that aren't connected, or don't take part yet. */
  readonly waitsFor: readonly number[];
}

/** Collects the status of a shard's cold tier. */
export function coldFactsOf(
  groups: Iterable<{ readonly state: GroupState }>,
  usage: ColdReaderUsage,
  counters: ColdCounters,
): ColdFacts {
  let [objects, bytes, hotBytes, pinnedBytes] = [0, 0, 0, 0];
  for (const { state } of groups) {
    objects += state.cold.objects.count;
    bytes += state.cold.objects.liveBytes;
    hotBytes += state.hotBytes;
    pinnedBytes += state.cold.pinnedBytes;
  }
  const { bytes: cacheBytes, fetches, blocksFound, blocksMissed } = usage;
  return {
    ...counters,
    objects,
    bytes,
    hotBytes,
    pinnedBytes,
    cacheBytes,
    fetches,
    blocksFound,
    blocksMissed,
  };
}

/** What a shard's cold tier has done since its start. Each part counts its own work. */
export class ColdCounters {
  /** Successful flushes. */
  flushes = 0;
  /** Bytes of the objects from these flushes. */
  flushedBytes = 0;
  /** Failed uploads. Each attempt counts. */
  uploadFailures = 0;
  /** Commands refused because a group had too many hot bytes. */
  refusals = 0;
  /** Reads of clients that failed because of the store. */
  readFailures = 0;
  /** Objects deleted from the store. */
  deletedObjects = 0;
  /** Objects that replaced others. */
  merges = 0;
  /** Bytes of messages in these objects. */
  mergedBytes = 0;
}
