/**
 * Decides which scheduled messages a published copy gets and loses. Both sides can have changed them.
 *
 * @module
 */

import type { CapturedStream, CopiedMessage } from "../../../protocol/mod.ts";
import { hasSeen, isCopyOf } from "./plan.ts";
import { noteOf } from "./progress.ts";
import { Conflict, type SourceDescription } from "../source/source.ts";
import { type ScheduleChange, without } from "./state.ts";

export const NO_CHANGE: ScheduleChange = { cancelled: [], scheduled: [] };

/**
 * Returns which scheduled messages to add to the target's stream `present`, and which to cancel.
 *
 * @param known the scheduled messages that `present` has now
 * @throws {Conflict}
 */
export function scheduleChange(
  source: SourceDescription,
  scheduled: readonly CopiedMessage[],
  present: CapturedStream,
  known: readonly CopiedMessage[],
): ScheduleChange {
  const surplus = without(known, scheduled), missing = without(scheduled, known);
  const isStale = hasSeen(present, source);
  const doubles = deliveredByBoth(source, scheduled, present, known);
  if (present.written_ms === present.copied_ms || hasSeen(source, present)) {
    return { cancelled: surplus, scheduled: [...missing, ...doubles] };
  }
  // From here on, the target's stream may have changes of its own: its users have scheduled or
  // cancelled messages, or an older release has copied it.
  const own = surplus.filter(({ held }) => !held), keys = new Set(own.map(({ key }) => key));
  const added = isStale ? [] : missing.filter(({ key }) => key === undefined || !keys.has(key));
  const mayRevive = added.length > 0 &&
    (present.copied_ms ?? noteOf(source).writtenMs) !== undefined;
  if (mayRevive || own.length > 0 && isCopyOf(source, present)) throw scheduleConflict();
  return {
    cancelled: surplus.filter(({ held }) => held),
    scheduled: [...added, ...doubles],
    keepsOwn: own.length > 0 || added.length < missing.length,
  };
}

/**
 * Returns the scheduled messages that both sides would deliver. The caller schedules them again in
 * the target, which makes them held there.
 */
export function deliveredByBoth(
  source: SourceDescription,
  scheduled: readonly CopiedMessage[],
  present: CapturedStream,
  known: readonly CopiedMessage[],
): CopiedMessage[] {
  const active = hasSeen(present, source) ? [] : scheduled.filter(({ held }) => !held);
  return without(active, without(active, known.filter(({ held }) => !held)));
}

export function scheduleConflict(): Conflict {
  return new Conflict("both sides have changed it, and their scheduled messages differ");
}
