/**
 * What `status` says about restores and copies.
 *
 * @module
 */

import type { NodeWarning, Transfer } from "../../protocol/mod.ts";
import { timeText } from "../verbs/backups.ts";
import type { ClusterView } from "../view.ts";
import { StreamSelection } from "./stream_selection.ts";
import { isRecent } from "./restore_record.ts";

/** A running `copy --follow` updates its record in the target more often than this. */
const SILENT_MS_MAX = 90_000;
/**
 * The codes of warnings that advise resuming held work. They are hidden on a standby, where
 * resuming would repeat the primary's work.
 */
const HOLDS = new Set(["messages_held", "jobs_held"]);

/**
 * Returns the records of restores and copies that the operator should see, and the warnings that
 * still apply.
 */
export function withTransfers(
  { nodes }: ClusterView,
  warnings: readonly NodeWarning[],
): { readonly warnings: readonly NodeWarning[]; readonly transfers: readonly Transfer[] } {
  const all = nodes.find(({ metrics }) => metrics?.transfers?.length)?.metrics?.transfers ?? [];
  const others = warnings.filter(({ code }) => !HOLDS.has(code));
  // The record of a standby remains after a failover. So it only counts while some work is still
  // held, or while the copy keeps updating it.
  const standbys = all.filter(({ following, updated_ms = 0 }) =>
    following && (others.length < warnings.length || Date.now() - updated_ms < SILENT_MS_MAX)
  );
  const restores = all.filter((one) => one.kind === "restore" && isRecent(one));
  return {
    warnings: standbys.length > 0 ? others : warnings,
    transfers: [...restores, ...standbys],
  };
}

/**
 * Describes in one line a cluster's record of an unfinished restore, or of a continuous copy for
 * which the cluster is the standby.
 */
export function transferText({ kind, to, source, updated_ms = 0 }: Transfer): string {
  const place = new StreamSelection(`/${to}`), at = timeText(new Date(updated_ms).toISOString());
  return kind === "restore"
    ? `the restore of ${place} from backup ${source} is unfinished; unless it is still running, ` +
      "run the same command again; with --overwrite, that discards newer writes to the remaining streams"
    : `${place} is a standby, last reported at ${at}; to switch to it, see docs/copy.md#fail-over`;
}
