/**
 * Keeps the positions of outputs valid when two versions of their input meet.
 *
 * @module
 */

import type { LineageSegment } from "../../../protocol/mod.ts";
import { commonLength, haveSameOrigin } from "./plan.ts";

/** Keeps repeated restores from filling a lineage, whose length the server limits. */
const REMEMBERED_MAX = 16;

/**
 * Returns a stream's history, plus empty segments that record how many of its messages each
 * incarnation and recovery of another version had.
 */
export function lineageAfter(
  history: readonly LineageSegment[],
  other: readonly LineageSegment[],
): readonly LineageSegment[] {
  const shared = commonLength(history, other), lineage = [...history];
  if (shared === undefined) return lineage;
  const unknown = other
    .map((segment) => ({ ...segment, to: Math.min(segment.to, shared) }))
    // A recovery that shares no message can still have the same offsets.
    .filter(({ to, recovery }) => to > 0 || recovery)
    .filter((segment) =>
      !history.some((one) => haveSameOrigin(one, segment) && one.to >= segment.to)
    );
  for (const segment of unknown.slice(-REMEMBERED_MAX)) {
    const { to } = segment, around = lineage.find((one) => one.to >= to);
    if (around && around.to > to) lineage.push({ ...around, to });
    lineage.push(segment);
    lineage.sort((a, b) => a.to - b.to);
  }
  return lineage;
}
