import { isUnavailable, type ReadRequest, type ReadResult } from "../../group/mod.ts";
import { SharedRuns } from "../../io/mod.ts";

/**
 * Combines equal reads that go to another shard at the same time, because each result has a copy of
 * its bytes. Without this, 300 clients that open a long document at the same time would copy it 300
 * times.
 *
 * Reads that have waited for a failed one get its failure, instead of waiting a second time.
 */
export function sharedReads(): SharedRuns<ReadResult> {
  return new SharedRuns<ReadResult>(isUnavailable);
}

/**
 * Returns a string that is the same for equal reads. It includes the group, because the path of a
 * fork can be read in two different groups.
 */
export function readNameOf(group: number, request: ReadRequest): string {
  return `${group} ${JSON.stringify(request)}`;
}
