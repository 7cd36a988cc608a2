/**
 * Detects that a cluster was started from an old disk without `--restored`, and has lost entries.
 *
 * Its logs are then shorter than they were, or a later term has reused their indexes. Groups don't
 * remember the terms from before command version 20, so only shorter logs show for those.
 *
 * @module
 */

import {
  type CopiedTermStart,
  type CopyChanges,
  creatingEntryOf,
  isBehind,
  isCreatedBy,
  parseLogPosition,
  TERM_STARTS_MAX,
} from "../../protocol/mod.ts";
import { isCopyOf } from "./target/plan.ts";
import { noteOf, progressOf } from "./target/progress.ts";
import type { SourceDescription } from "./source/source.ts";

/**
 * The state of a cluster's Raft logs: where each group's log ends now (`cursor`), and the starts of
 * the Raft terms that each group still remembers (`terms`).
 */
export type Logs = Pick<CopyChanges, "cursor" | "terms">;

/**
 * Returns whether the logs have lost an entry up to `position`, which they had at time `ms`. Also
 * returns true if the remembered term starts don't reach back far enough to tell.
 */
export function hasLostPosition(
  { cursor, terms = [] }: Logs,
  position: string,
  ms: number,
): boolean {
  const now = parseLogPosition(cursor), then = parseLogPosition(position);
  if (now.cluster !== then.cluster) return false;
  return isBehind(now, then) || terms.some((starts, group) => {
    const later = starts.filter((start) => start.ms > ms);
    return later.length === TERM_STARTS_MAX ||
      later.some(({ index }) => index <= (then.indexes[group] ?? 0));
  });
}

/**
 * Returns what the original's cluster has lost of the original of `copy`: the entry that created
 * it, later writes, or nothing. Returns undefined if the logs are inconclusive.
 *
 * @param logs must be newer than the copy
 */
export function lossOfOriginal(
  logs: Logs,
  copy: SourceDescription,
): "creation" | "writes" | "nothing" | undefined {
  const { incarnation = "" } = progressOf(copy) ?? {}, creation = creatingEntryOf(incarnation);
  if (creation === undefined) return undefined;
  if (!isCreatedBy(parseLogPosition(logs.cursor), incarnation)) return "creation";
  const copiedMs = lastCopiedMs(copy) ?? 0, starts = logs.terms?.[creation.group] ?? [];
  const afterLoss = starts.find(isAfter(copiedMs));
  if (afterLoss !== undefined) return afterLoss.index <= creation.index ? "creation" : "writes";
  return starts.some(({ ms }) => ms <= copiedMs) ? "nothing" : undefined;
}

/**
 * Compares an original with its copy. Returns `behind` if the original has lost writes that the
 * copy has, and `diverged` if it has also accepted different writes since.
 *
 * @param logsOf fetches the logs of the original's cluster
 */
export async function lossIn(
  original: SourceDescription,
  copy: SourceDescription,
  logsOf: () => Promise<Logs | undefined>,
): Promise<"behind" | "diverged" | undefined> {
  const copiedMs = lastCopiedMs(copy), { written_ms } = original;
  if (!isCopyOf(copy, original) || copiedMs === undefined || written_ms === undefined) return;
  // Nothing is lost if a later copy in the other direction has brought the writes back.
  const backMs = isCopyOf(original, copy) ? noteOf(original).writtenMs : undefined;
  if (backMs !== undefined && backMs >= (copy.copied_ms ?? 0)) return;
  if (written_ms <= copiedMs) return written_ms < copiedMs ? "behind" : undefined;
  if ((original.term_ms ?? 0) <= copiedMs) return;
  const starts = (await logsOf())?.terms?.[creatingEntryOf(original.incarnation)?.group ?? -1];
  return starts?.some(isAfter(copiedMs)) ? "diverged" : undefined;
}

/** Returns the time of the newest write that was copied, on the original stream's clock. */
function lastCopiedMs(copy: SourceDescription): number | undefined {
  const { deliveredMs, writtenMs } = noteOf(copy);
  return deliveredMs ?? writtenMs;
}

/**
 * Returns a test for whether a Raft term's start shows that the write at `writtenMs` was lost. It
 * does if the log jumps from an entry before that time straight to one after it.
 */
function isAfter(writtenMs: number): (start: CopiedTermStart) => boolean {
  return ({ previous_ms, ms }) => previous_ms < writtenMs && writtenMs < ms;
}
