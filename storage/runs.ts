/**
 * The processes that have used a data directory, so that an old copy of it can be told from the
 * original.
 *
 * Each process adds itself to the list, with a random id, and notes the time of its latest write.
 * Other nodes remember what they have heard last. If the list doesn't have that, the data was put back
 * to an earlier state. A copy that has been written to since then has another process in its place.
 *
 * @module
 */

/** A process that has used a data directory. */
export interface ProcessRun {
  /** A random id. */
  readonly id: string;
  /**
   * Its latest noted write, in ms since the Unix epoch. These times ascend even if the clock was set
   * back.
   */
  readonly wroteMs: number;
}

/** Number of runs that a data directory remembers. A node that crashes at every start adds many. */
const RUNS_MAX = 16;

/** Adds a run, or notes another write of the last one. */
export function withRun(
  runs: readonly ProcessRun[],
  id: string,
  wallMs: number,
): readonly ProcessRun[] {
  const last = runs.at(-1);
  const wroteMs = Math.max(wallMs, (last?.wroteMs ?? 0) + 1);
  const others = last?.id === id ? runs.slice(0, -1) : runs.slice(1 - RUNS_MAX);
  return [...others, { id, wroteMs }];
}

/** Whether data with these runs lacks something that it had when `heard` was its last one. */
export function isOldCopy(runs: readonly ProcessRun[], heard: ProcessRun): boolean {
  const same = runs.find(({ id }) => id === heard.id);
  if (same !== undefined) return same.wroteMs < heard.wroteMs;
  // A full list has forgotten the runs before its first one.
  const [first] = runs;
  return runs.length < RUNS_MAX || first === undefined || heard.wroteMs >= first.wroteMs;
}
