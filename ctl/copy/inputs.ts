/**
 * Keeps the positions of a copied output valid in the inputs that the target keeps.
 *
 * A position names an incarnation of the source. To a worker, an input without a record of that
 * incarnation looks recreated, so its finished jobs would run again.
 *
 * @module
 */

import { findPathBelow, isStreamName, pathsOf } from "../../client/encoding/path.ts";
import { inParallel } from "../../client/parallel.ts";
import { ERA_BYTES, eraOf, isCreatedBefore } from "../../client/workers/lineage.ts";
import { type CapturedStream, parseEventId } from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import { hasSameMessages } from "./compare.ts";
import type { JobOptions } from "./job.ts";
import { lineageAfter } from "./lineage.ts";
import { commonLength } from "./plan.ts";
import { isUntouched, originOf, progressOf } from "./progress.ts";
import { unless } from "./remote.ts";
import { Changed, type SourceDescription } from "./source.ts";
import { hasWork } from "./state.ts";
import type { Target } from "./target.ts";
import { storeState } from "./target_stream.ts";
import { capturePath, ursulaStream } from "./ursula_reader.ts";

/** A retried dead letter counts as an input of its own: its stream's name with this suffix. */
const RETRY = /\/\d{20}$/;
/** Begins the name of an input that is in another cluster than its output. */
const REMOTE = "_remote/";
const INPUTS_AT_A_TIME = 4;
const MANUAL = "see docs/reference/jobs.md#output-positions";

interface Position {
  readonly incarnation: string;
  readonly offset: number;
}

/** Returns the streams that an input can stand for. A real name can end with an offset, too. */
export function streamsOf(input: string): string[] {
  return [...new Set([input.replace(RETRY, ""), input])];
}

/**
 * Prepares the inputs that aren't copied with an output from another cluster. Call this before
 * writing the output. Returns an input that the target's token may not manage, if there is one.
 *
 * @param cluster the id of the source's cluster
 * @throws {CliError} if workers would skip or repeat jobs
 */
export async function prepareInputs(
  options: JobOptions,
  cluster: string,
  { work }: SourceDescription,
): Promise<string | undefined> {
  const { source, target } = options;
  const all = (work?.inputs ?? []).flatMap(({ input, position }) => {
    const { offset, incarnation = "" } = parseEventId(position);
    return streamsOf(input)
      .filter((name) => !source.includes(name) && isLocalStream(name))
      .map((name) => ({ name, incarnation, offset: Number(offset) }));
  });
  let forbidden: string | undefined;
  const byName = Map.groupBy(all, ({ name }) => name);
  await inParallel(byName, INPUTS_AT_A_TIME, async ([name, positions]) => {
    const found = await capturePath(target.remote, name, { since: "0" }).catch(unless(403));
    const present = found?.stream;
    if (present === null) return;
    if (!present?.work) forbidden ??= name;
    else if (isAffected(present, positions) && !mirrors(present, originOf(cluster, name))) {
      await prepareInput(options, name, present, positions);
    }
  });
  return forbidden;
}

/** Whether a name can be that of a stream whose state the output's cluster shows. */
function isLocalStream(name: string): boolean {
  return !name.startsWith(REMOTE) && isStreamName(name) &&
    findPathBelow(pathsOf(name), "copy-state") !== undefined;
}

/** Whether the positions decide about any job that is open, or still to come. */
function isAffected(input: CapturedStream, positions: readonly Position[]): boolean {
  const isAhead = positions.some(({ offset }) => offset % ERA_BYTES > input.tail_position);
  return !!input.work?.cursors.some((cursor) => isAhead || hasWork(cursor, input));
}

/** Whether all events and records of a stream came from `origin`. */
function mirrors(stream: CapturedStream, origin: string): boolean {
  const progress = progressOf(stream);
  return progress?.origin === origin && isUntouched(stream, progress) &&
    stream.history[0]?.incarnation !== stream.incarnation;
}

async function prepareInput(
  { source, target }: JobOptions,
  name: string,
  present: CapturedStream,
  positions: readonly Position[],
): Promise<void> {
  const refusal = (why: string): CliError =>
    new CliError(`its results are for another version of /${name}, ${why}; ${MANUAL}`);
  await source.withStream(name, async (other) => {
    const history = other?.description.history ?? [];
    const isKnown = (position: Position): boolean =>
      history.some(({ incarnation }) => incarnation === position.incarnation) ||
      isRecorded(present, position);
    const hasJobs = present.work?.cursors.some((cursor) => hasWork(cursor, present));
    if (hasJobs && !positions.every(isKnown)) {
      throw refusal("which the source doesn't show, so open jobs could run twice");
    }
    const own = ursulaStream(target.remote, name, present);
    const shared = commonLength(history, present.history) ?? 0;
    const differs = positions.some((position) => isUnwritten(present, position)) ||
      other && !await hasSameMessages(other, own, shared, true);
    if (differs) throw refusal("which has other jobs at the same offsets");
    if (other) await recordShared(target, name, present, other.description);
  });
}

/** Whether an input's own records say which of its events a position stands for. */
function isRecorded(input: CapturedStream, { incarnation, offset }: Position): boolean {
  const reach = Math.min(offset % ERA_BYTES, input.tail_position);
  return incarnation === input.incarnation ||
    isCreatedBefore(incarnation, input.history[0]?.incarnation ?? "") ||
    input.history.some((one) => one.incarnation === incarnation && one.to >= reach);
}

/** Whether a position names offsets that a recovered input has yet to give to its own events. */
function isUnwritten(input: CapturedStream, { incarnation, offset }: Position): boolean {
  return incarnation === input.incarnation && offset > Number(input.tail_offset) &&
    isSameRecovery(offset, input.tail_offset);
}

function isSameRecovery(one: string | number, other: string): boolean {
  return eraOf(one) > 0 && eraOf(one) === eraOf(other);
}

/**
 * Records in a stream of the target how many of its messages the source's stream has had.
 *
 * @throws {Changed}
 */
export async function recordShared(
  target: Target,
  name: string,
  { history, incarnation }: CapturedStream,
  { history: other = [] }: SourceDescription,
): Promise<void> {
  if (lineageAfter(history, other).length === history.length) return;
  // The step only succeeds at the current tail.
  const { stream: now } = await target.describe(name);
  if (now?.incarnation !== incarnation) throw new Changed(`/${name} was replaced meanwhile`);
  await storeState(target, name, now, { lineage: lineageAfter(now.history, other) });
}

/**
 * Checks that an input of another cluster can replace the target's.
 *
 * @throws {CliError} if both clusters were recovered from it, and have drawn the same offsets
 */
export function checkOffsets(source: SourceDescription, present: CapturedStream): void {
  // A recovery leaves the offsets of a closed stream as they are.
  const collides = source.incarnation === present.incarnation && !source.closed &&
    !present.closed && isSameRecovery(source.tail_offset, present.tail_offset);
  if (collides && source.work?.cursors.length) {
    throw new CliError(`two recoveries have given it the same offsets for other jobs; ${MANUAL}`);
  }
}
