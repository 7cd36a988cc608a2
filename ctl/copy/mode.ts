/**
 * The four jobs that `restore` and `copy` do, and the rules that follow from each.
 *
 * @module
 */

import type { RetentionRule } from "./target/retention.ts";

/**
 * The purpose of a command. A copy counts as a migration until it has read both sides' records.
 * The first `--follow` into a new standby remains a migration, because the two look the same.
 */
export type Mode =
  /** The source is a backup. */
  | { readonly is: "restore"; readonly dropsRetention: boolean }
  /** Neither side has been a standby of the other. */
  | { readonly is: "migration"; readonly follows: boolean }
  /** The target has been kept up to date from this source with `--follow` before. */
  | { readonly is: "standby"; readonly follows: boolean }
  /**
   * The streams were copied in the other direction before. `swapsRoles` is true if the source was
   * the standby most recently, so that the target now becomes the standby.
   */
  | { readonly is: "failback"; readonly follows: boolean; readonly swapsRoles: boolean };

/** How a {@linkcode Mode} treats streams, buckets and subscriptions. */
export interface Rules {
  /**
   * Whether the source is a running server rather than a backup. That server can be the same
   * cluster as the target.
   */
  readonly isLive: boolean;
  /**
   * Whether a copy is deleted or replaced when its original is. If so, streams aren't compared with
   * their originals right after they are copied, but only at the end.
   */
  readonly mirrors: boolean;
  /**
   * Whether the clusters are a primary and its standby. Either may be the one in use, so the target
   * can have the only good data.
   */
  readonly isPair: boolean;
  /** Whether streams that only the target has are examined, too. */
  readonly visitsTarget: boolean;
  /** Whether the target's active subscriptions are paused, and become copies of the source's. */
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
