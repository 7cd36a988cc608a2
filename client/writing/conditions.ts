/**
 * Keeps the `ifMatch` of an append with the incarnation that its offset came from.
 *
 * @module
 */

import { hasCode, ignoreErrors, UrsulaError } from "../errors.ts";
import type { ServerRequest } from "../transport/request.ts";
import type { AppendOptions, WriteTarget } from "./transfer.ts";

/** A retry loop that has failed this often doesn't read again, and would never end. */
const REFUSALS_MAX = 10;

/** The conditions of one append. */
export interface Conditions extends Omit<AppendOptions, "signal"> {
  /** If the client has supplied the incarnation, and not the program: the memory's `refusals`. */
  readonly refusals?: number | undefined;
}

/** Returns the conditions of an append. Call it at once, because a later read may change them. */
export function conditionsOf(
  target: WriteTarget,
  { ifMatch, seq, incarnation }: AppendOptions,
): Conditions {
  const isOpen = ifMatch && !(incarnation ?? target.incarnation);
  const remembered = isOpen ? target.memory?.forAppend(ifMatch) : undefined;
  const refusals = remembered ? target.memory?.refusals : undefined;
  return { ifMatch, seq, incarnation: incarnation ?? remembered, refusals };
}

/** Returns the error for the program, after the first request of an append has failed. */
export function refusalFor(
  { memory }: WriteTarget,
  { ifMatch, refusals }: Conditions,
  error: unknown,
): unknown {
  const isReplaced = refusals !== undefined && hasCode(error, "incarnation_mismatch");
  // A program repeats its command after `offset_mismatch`, so that must prove that nothing is stored.
  const isOutdated = isReplaced && !error.maybeApplied;
  if (isOutdated && memory) memory.refusals = refusals + 1;
  const message = "the stream was recreated or redacted: read it again with this stream object";
  const code = (refusals ?? 0) < REFUSALS_MAX ? "offset_mismatch" : "incarnation_mismatch";
  const refusal = isOutdated ? new UrsulaError(code, message, { ...error }) : error;
  // Other commands may have the same outdated offset, so only a read makes that one valid again.
  if (hasCode(refusal, "offset_mismatch") && refusal.offset && refusal.offset !== ifMatch) {
    memory?.noteEnd(refusal.offset, refusal.incarnation);
  }
  return refusal;
}

/** Fails as an append would if the stream doesn't end at `ifMatch`. The token must be able to read. */
export async function checkEnd(
  target: WriteTarget,
  conditions: Conditions,
  request: Pick<ServerRequest, "signal" | "author">,
): Promise<void> {
  const { ifMatch, incarnation = target.incarnation } = conditions;
  if (ifMatch === undefined) return;
  try {
    // Unlike a HEAD, this gets the code of an error.
    const query = { offset: "now", incarnation };
    const reading = target.connection.send(target.paths.flat, { ...request, query });
    const end = await ignoreErrors([403], reading);
    if (!end || Number(end.offset) === Number(ifMatch.replaceAll('"', ""))) return;
    const details = { status: 412, offset: end.offset, incarnation: end.incarnation };
    throw new UrsulaError("offset_mismatch", `the stream ends at ${end.offset}`, details);
  } catch (error) {
    throw refusalFor(target, conditions, error);
  }
}
