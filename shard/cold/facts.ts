import type { ColdReaderUsage } from "../../storage/cold/mod.ts";
import type { GroupState } from "../../stream/mod.ts";

/** Status of a shard's cold tier. */
export interface ColdFacts extends Readonly<ColdCounters> {
  /** Number of objects in the groups' states, including those that are waiting to be deleted. */
  readonly objects: number;
  /** Bytes of these objects that streams refer to. */
  readonly bytes: number;
  /** Stream bytes that haven't been flushed to an object. */
  readonly hotBytes: number;
  /** Bytes that were flushed, but stay in memory until this node has its own copy of the object. */
  readonly pinnedBytes: number;
  /** Bytes of objects in the cache for readers, or being fetched for them. */
  readonly cacheBytes: number;
  /** Number of requests that were sent to the store on behalf of readers. */
  readonly fetches: number;
  /** Cache hits and misses of readers, in blocks of 64 KiB. */
  readonly blocksFound: number;
  readonly blocksMissed: number;
}

/** Current problems with the cold store. All fields are undefined if there are none. */
export interface ColdTrouble {
  /** Why the last upload failed. Uploads are retried. */
  readonly uploads: string | undefined;
  /** Why a read failed within the last minute. */
  readonly reads: string | undefined;
  /** The latest error, if requests have kept failing for 30 seconds. */
  readonly outage?: string;
  /** The errors of recent reads, each with its age in seconds. */
  readonly failedReads?: readonly (readonly [code: string, age: number])[];
  /** Why a background task, such as deleting objects, failed. Tasks are retried. */
  readonly work?: string;
  /** Set if such a task has found a listing of the store incomplete. */
  readonly hasGap?: true;
  /** Other clusters that use the store. While there are any, no old objects are deleted. */
  readonly otherUsers?: readonly { readonly id: string; readonly seenMs: number }[];
  /** Clusters that this one was recovered from, and whose objects aren't all copied yet. */
  readonly recoveredFrom?: readonly string[];
  /** Set while the objects move to another store. */
  readonly move?: MoveProgress;
}

/** The progress of a move to another store. */
export interface MoveProgress {
  /** Name of the target store. */
  readonly to: string;
  /** Number of groups that may still have objects missing from the target store. */
  readonly groupsLeft: number;
  /** Nodes that the move waits for: they aren't connected, or don't upload to the target yet. */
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

/** Counters of a shard's cold tier since startup. Each component increments its own. */
export class ColdCounters {
  /** Successful flushes. */
  flushes = 0;
  /** Bytes written by successful flushes. */
  flushedBytes = 0;
  /** Failed uploads. Each attempt counts. */
  uploadFailures = 0;
  /** Commands refused because a group had too many hot bytes. */
  refusals = 0;
  /** Reads of clients that failed because of the store. */
  readFailures = 0;
  /** Objects deleted from the store. */
  deletedObjects = 0;
  /** Objects created by merges. */
  merges = 0;
  /** Message bytes written by merges. */
  mergedBytes = 0;
}
