/**
 * Reopens jobs whose results are lost because their output was replaced while their input stayed.
 *
 * All cursors of the input go back to those of the source. An output's position names at most the
 * subscription that last moved it, so the lost results can be those of any subscription.
 *
 * @module
 */

import { areRecoveriesDistinct } from "../../../client/workers/lineage.ts";
import { streamsOf } from "./inputs.ts";
import type { CopyJob } from "../job.ts";
import type { StreamSelection } from "../stream_selection.ts";
import { sharedLength } from "./plan.ts";
import { joinRemarks } from "../report.ts";
import type { SourceDescription } from "../source/source.ts";
import { hasWork } from "./state.ts";
import type { Target } from "./target.ts";
import { storeState } from "./target_stream.ts";

/**
 * Returns the input streams whose results would be lost if the target's stream `name` were
 * replaced: those for which it has stored another position than the source's stream has.
 */
export async function inputsLostWith(
  target: Target,
  name: string,
  { work }: SourceDescription,
): Promise<string[]> {
  const kept = new Map(work?.inputs.map((one) => [one.input, one]));
  const lost = (await target.inputsOf(name)).filter((one) => {
    const other = kept.get(one.input);
    return other?.position !== one.position || areRecoveriesDistinct(one, other);
  });
  return [...new Set(lost.flatMap(({ input }) => streamsOf(input)))];
}

/**
 * Moves the cursors in the target's stream `name` back to where they are in the source. The jobs
 * that this reopens are held until an operator resumes them.
 */
export async function rewind(
  { options, rules, subscriptions }: CopyJob,
  name: string,
): Promise<void> {
  const { source, target, report } = options;
  const { description } = (await source.open(name)).stream ?? {};
  const { stream: present } = await target.describe(name);
  if (description === undefined || present === null) return;
  const shared = sharedLength(description, present);
  const cursors = (await subscriptions.cursorsOf(description, true))
    .map((cursor) => ({ ...cursor, position: Math.min(cursor.position, shared ?? 0) }));
  if (shared === undefined || !cursors.some((cursor) => hasWork(cursor, present))) {
    return;
  }
  await storeState(target, name, present, { cursors, live: rules.isLive });
  const remark =
    "its jobs that the source hasn't finished run again, because their output was replaced";
  const outcome = report.outcomeOf(name);
  if (outcome === undefined) return;
  report.set(name, { ...outcome, hasHeldJobs: true, remark: joinRemarks(outcome.remark, remark) });
}

/**
 * Returns a remark for the operator on whether the jobs run again whose results are lost when a
 * stream is replaced.
 *
 * @param lost the input streams of these jobs
 */
export function remarkOn(lost: readonly string[], place: StreamSelection): string | undefined {
  if (lost.length === 0) return undefined;
  const outside = lost.find((input) => !place.includes(input));
  return outside === undefined
    ? "it loses results of jobs, so all subscriptions of their inputs go back to where they are in the source"
    : `it loses results of jobs that don't run again, because their input, such as /${outside}, isn't copied with it`;
}
