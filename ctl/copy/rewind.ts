/**
 * Reopens jobs whose results are lost because their output was replaced while their input stayed.
 * Outputs don't name their subscription, so all cursors of the input go back to those of the source.
 *
 * @module
 */

import type { CopyJob } from "./job.ts";
import { NO_MESSAGES } from "./pieces.ts";
import { sharedLength } from "./plan.ts";
import type { SourceDescription } from "./source.ts";
import type { Target } from "./target.ts";
import { TargetStream } from "./target_stream.ts";

/** Returns the inputs from which a stream of the target has other results than its source. */
export async function inputsLostWith(
  target: Target,
  name: string,
  { work }: SourceDescription,
): Promise<string[]> {
  const kept = new Map(work?.inputs.map(({ input, position }) => [input, position]));
  return (await target.inputsOf(name))
    .filter(({ input, position }) => kept.get(input) !== position).map(({ input }) => input);
}

/** Moves the cursors of an input back, and holds its open jobs. */
export async function rewind({ options, subscriptions }: CopyJob, name: string): Promise<void> {
  const { source, target, report } = options, outcome = report.outcomeOf(name);
  if (outcome === undefined) return;
  const { description } = (await source.open(name)).stream ?? {};
  const { stream: present } = await target.describe(name);
  if (description === undefined || present === null) return;
  const shared = sharedLength(description, present);
  const cursors = (await subscriptions.cursorsOf(description, true))
    .map((cursor) => ({ ...cursor, position: Math.min(cursor.position, shared ?? 0) }));
  if (shared === undefined || cursors.every(({ position }) => position === present.tail_position)) {
    return;
  }
  const { progress = "none", note = "", copied_ms, written_ms } = present;
  await new TargetStream(target, name, present, false)
    .step(NO_MESSAGES, {
      progress,
      note,
      cursors,
      live: options.isLive,
      shared: copied_ms !== written_ms,
    });
  const remark =
    "its jobs that the source hasn't finished run again, because their output was replaced";
  report.set(name, { ...outcome, hasHeldJobs: true, remark });
}
