/**
 * Decides what an input of the target needs for the positions of an output from another cluster.
 * This only looks at descriptions.
 *
 * @module
 */

import {
  areRecoveriesDistinct,
  ERA_BYTES,
  eraOf,
  isCreatedBefore,
} from "../../../client/workers/lineage.ts";
import type { CapturedStream, LineageSegment } from "../../../protocol/mod.ts";
import { commonLength } from "./plan.ts";
import type { SourceDescription } from "../source/source.ts";

/** Up to where an output has results for an input. */
export interface Position {
  readonly incarnation: string;
  readonly offset: number;
  readonly recovery?: string | undefined;
}

/**
 * - `known`: the two histories say which of the input's events have results
 * - `unknown`: they don't, and workers can see that
 * - `outdated`: they don't, but workers would trust a record from an earlier copy
 */
export type Standing = "known" | "unknown" | "outdated";

/** @param other the history of the source's input; empty if that is deleted */
export function standingOf(
  input: CapturedStream,
  other: readonly LineageSegment[],
  position: Position,
): Standing {
  const isNamed = ({ incarnation }: { incarnation: string }): boolean =>
    incarnation === position.incarnation;
  // An unrelated stream that is newer can have replaced a copy of this one, and its position.
  const isOtherComplete = commonLength(other, input.history) !== undefined ||
    predates(other[0]?.incarnation ?? "", input);
  if (isNamed(input) || isRecorded(input, position) || isOtherComplete && other.some(isNamed)) {
    return "known";
  }
  return input.history.some(isNamed) ? "outdated" : "unknown";
}

/** Whether an input's own history says which of its events a position stands for. */
function isRecorded(input: CapturedStream, position: Position): boolean {
  const { incarnation, offset } = position;
  const reach = Math.min(offset % ERA_BYTES, input.tail_position);
  return predates(incarnation, input) ||
    input.history.some((one) =>
      one.incarnation === incarnation && eraOf(one.shift) === eraOf(offset) && one.to >= reach &&
      !areRecoveriesDistinct(one, position)
    );
}

/** Whether a position is recorded, and can't be from another recovery with the same offsets. */
export function isSettled(input: CapturedStream, position: Position): boolean {
  const isIdentified = position.recovery !== undefined &&
    input.history.some(({ recovery }) => recovery === position.recovery);
  return isRecorded(input, position) && (eraOf(position.offset) === 0 || isIdentified);
}

function predates(incarnation: string, { history }: CapturedStream): boolean {
  return isCreatedBefore(incarnation, history[0]?.incarnation ?? "");
}

/**
 * Whether streams of two clusters were recovered from one, and have drawn the same offsets. Servers
 * and workers up to 0.7.0 can't tell their positions apart.
 */
export function areTwins(one: CapturedStream, other: SourceDescription): boolean {
  const era = eraOf(one.tail_offset);
  // A recovery leaves the offsets of a closed stream as they are.
  return one.incarnation === other.incarnation && era > 0 && era === eraOf(other.tail_offset) &&
    !one.closed && !other.closed;
}
