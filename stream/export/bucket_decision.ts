/**
 * Decides what becomes of a bucket whose groups were backed up at different times.
 *
 * @module
 */

import type { BucketPhase } from "../commands.ts";
import type { SharedTables } from "./shared_tables.ts";

/**
 * Each log entry of a bucket's home group has two versions to give out. The first is for a create or
 * a delete. The second says that the bucket is still the same one (see `stream/write/buckets.ts`).
 */
const VERSIONS_PER_ENTRY = 2;

/** What one group knows about a bucket. */
export type BucketRecord = SharedTables["buckets"][number] & { readonly group: number };

/** The state that a bucket has after the recovery. */
export interface BucketDecision {
  readonly phase: BucketPhase;
  readonly version: number;
  /** Whether the groups agree already. If they don't, all of them get this phase and version. */
  readonly isAgreed: boolean;
}

/**
 * Decides whether a bucket is open or closed. The latest change wins, but a bucket with streams is
 * open.
 *
 * @param records those of all groups that know the bucket; at least one
 */
export function decideBucket(
  records: readonly BucketRecord[],
  homeGroup: number,
  groupCount: number,
): BucketDecision {
  const latest = records.reduce((one, other) => other.version > one.version ? other : one);
  const phase = records.some(({ streams }) => streams > 0) ? "open" : latest.phase;
  const isChanging = records.some((record) => record.isChanging);
  const isConsistent = phase === "open"
    ? isOpenWhereExpected(records, homeGroup, groupCount)
    : records.every((record) => record.phase === "closed");
  if (isConsistent && !isChanging) return { phase, version: latest.version, isAgreed: true };
  return { phase, version: versionAfter(latest.version), isAgreed: false };
}

/** Whether a bucket is open in its home group, and the other groups have what that one expects. */
function isOpenWhereExpected(
  records: readonly BucketRecord[],
  homeGroup: number,
  groupCount: number,
): boolean {
  const home = records.find(({ group }) => group === homeGroup);
  if (home?.phase !== "open") return false;
  const { groups } = home;
  // A bucket without a list of groups has to be in all of them.
  if (groups === undefined) {
    return records.length === groupCount && records.every(({ phase }) => phase === "open");
  }
  return records.every((record) => {
    if (record === home) return true;
    if (record.phase === "open") return groups.includes(record.group);
    // A closed record is fine if it belongs to an earlier bucket with the same name.
    return record.version < home.version;
  });
}

/** Returns the lowest version above `version` that a create or a delete can have. */
function versionAfter(version: number): number {
  const entry = Math.floor(version / VERSIONS_PER_ENTRY);
  return (entry + 1) * VERSIONS_PER_ENTRY;
}

/** Returns a log index such that it and all later entries produce versions above `version`. */
export function indexAfter(version: number): number {
  return Math.ceil(version / VERSIONS_PER_ENTRY) + 1;
}
