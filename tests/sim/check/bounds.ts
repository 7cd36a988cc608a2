/**
 * Checks that a node stays within its limits for disk space, and that its time is right.
 *
 * @module
 */

import type { Group } from "../../../group/mod.ts";
import { COLD_ROOT } from "../cold_setup.ts";
import type { SimDisk } from "../disk.ts";
import type { Plan } from "../plan.ts";
import { Violation } from "../violation.ts";

/** Segments that a journal may have even if it is empty. See `storage/journal/format.ts`. */
const SEGMENTS_FREE = 8;
/** Ratio between the size of an entry in the journal and its payload, for the smallest entries. */
const RECORD_OVERHEAD = 4;
/** Bytes of a RaftSnapshot besides messages: tables, and data about each stream. */
const SNAPSHOT_BYTES_FREE = 64 * 1024;
const SNAPSHOT_BYTES_PER_STREAM = 4 * 1024;
/** RaftSnapshots that a group can have at the same time: one, and another that is being written. */
const SNAPSHOTS = 2;
/** The log can grow to this multiple of its limit while another RaftSnapshot is written. */
const LOG_SLACK = 4;
/** A single node follows its wall clock at once if that is set ahead by no more than this. */
const CORRECTION_MS_MAX = 1_000;

/**
 * Checks that the disk has no more data than the streams and limits explain. Objects of the cold
 * tier have their own check.
 */
export function checkDiskUsage(disk: SimDisk, plan: Plan, groups: readonly Group[]): void {
  let bytes = plan.journals * SEGMENTS_FREE * plan.segmentBytes;
  for (const { state } of groups) {
    const snapshot = SNAPSHOT_BYTES_FREE + 2 * state.hotBytes +
      SNAPSHOT_BYTES_PER_STREAM * state.streamCount;
    const log = LOG_SLACK * Math.max(plan.snapshotLogBytesMin, 2 * snapshot);
    bytes += SNAPSHOTS * snapshot + RECORD_OVERHEAD * log;
  }
  const objects = disk.paths().filter((path) => path.startsWith(`${COLD_ROOT}/`));
  const inObjects = objects.reduce((sum, path) => sum + disk.content(path).length, 0);
  const used = disk.usedBytes() - inObjects;
  if (used <= bytes) return;
  throw new Violation("bounds", `${used} bytes on disk, where ${bytes} would be enough`);
}

/** Checks that group time follows the monotonic clock, and not the jumps of the wall clock. */
export class TimeChecker {
  readonly #offsets = new Map<Group, number>();

  /** Call this regularly while a node runs. */
  check(groups: readonly Group[], monotonicMs: number, wallMs: number): void {
    for (const group of groups) {
      const offset = group.nowMs - monotonicMs;
      const before = this.#offsets.get(group);
      // Group time is rounded to milliseconds.
      if (before !== undefined && Math.abs(offset - before) <= 1) continue;
      this.#offsets.set(group, offset);
      if (before === undefined) continue;
      const isCorrected = offset > before && offset - before <= CORRECTION_MS_MAX + 1;
      if (isCorrected && Math.abs(group.nowMs - wallMs) <= 1) continue;
      throw new Violation("time", `group ${group.id} went ahead by ${offset - before} ms`);
    }
  }
}
