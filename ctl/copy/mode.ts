/**
 * The four jobs that `restore` and `copy` do, and the rules that follow from each.
 *
 * @module
 */

import type { RetentionRule } from "./retention.ts";

/**
 * What a command is for. A copy counts as a migration until it has read the records of both sides.
 * The first `--follow` into a new standby stays one, because nothing tells the two apart.
 */
export type Mode =
  /** The source is a backup. */
  | { readonly is: "restore"; readonly dropsRetention: boolean }
  /** Neither side has been a standby of the other. */
  | { readonly is: "migration"; readonly follows: boolean }
  /** The target has followed the source before. */
  | { readonly is: "standby"; readonly follows: boolean }
  /** The source has been a copy of the target. With `swapsRoles`, it was the last one to follow. */
  | { readonly is: "failback"; readonly follows: boolean; readonly swapsRoles: boolean };

/** How a {@linkcode Mode} treats streams, buckets and subscriptions. */
export interface Rules {
  /** Whether the source is a running server, which can be the target itself. */
  readonly isLive: boolean;
  /** Whether a copy is deleted or replaced together with its source. It is compared later then. */
  readonly mirrors: boolean;
  /** Whether either side may be the one in use, so that the target can have the only good data. */
  readonly isPair: boolean;
  /** Whether streams that only the target has are examined, too. */
  readonly visitsTarget: boolean;
  /** Whether the target's subscriptions become held copies of the source's. */
  readonly demotes: boolean;
  readonly retention: RetentionRule;
}

export function rulesOf(mode: Mode): Rules {
  const isLive = mode.is !== "restore";
  return {
    isLive,
    mirrors: isLive && mode.follows,
    isPair: mode.is === "standby" || mode.is === "failback",
    visitsTarget: mode.is === "failback",
    demotes: mode.is === "failback" && mode.swapsRoles,
    retention: isLive ? "source" : mode.dropsRetention ? "drop" : "longer",
  };
}
