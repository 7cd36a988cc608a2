/**
 * The two probes of the cold store. A small one finds a node that has no access, and a large one
 * finds a node whose route is too slow for real objects.
 *
 * @module
 */

import { FITNESS, type Fitness } from "../../peer/mod.ts";
import { type Direction, type MonitoredStore, PART_BYTES } from "../cold/monitored_store.ts";

/** This fills whole packets, but takes little from the real transfers on a slow link. */
const SMALL_PROBE_BYTES = 2 << 10;

/** What a probe sends, when it runs, and how it reports to other nodes. */
export interface ProbeKind {
  /** This node's own key in the store. */
  readonly key: string;
  readonly bytes: number;
  /** Timeout of the upload, and of the download. */
  readonly timeoutMs: number;
  /** Most attempts within the timeout. */
  readonly attempts: number;
  /** Pause after a success. */
  readonly pauseMs: number;
  /** Pause between two checks whether a probe is needed. */
  readonly idleMs: number;
  /**
   * For how long a success counts. This is less than the timeout, so that a success from before an
   * outage has expired by the time that another node's probe has failed.
   */
  readonly successMs: number;
  /** The flags that report the result. */
  readonly works: Fitness;
  readonly fails: Fitness;
  /** Whether to probe, given the flags of this node and of the others. */
  isNeeded(own: Fitness, others: readonly Fitness[]): boolean;
  /** Whether real requests fare no better than a probe that has been failing since `sinceMs`. */
  isConfirmed(direction: Direction, sinceMs: number, own: Fitness): boolean;
}

/** Runs while this node's requests fail or hang, and while the probe fails on any node. */
export function smallProbe(key: string, real: MonitoredStore): ProbeKind {
  const { storeIsSuspect, storeWorks: works, storeFails: fails } = FITNESS;
  return {
    key,
    bytes: SMALL_PROBE_BYTES,
    timeoutMs: 8_000,
    // Requests to a hung disk can't be aborted, so they would pile up.
    attempts: real.isShared ? 16 : 3,
    pauseMs: 1_000,
    idleMs: 250,
    successMs: 2_500,
    works,
    fails,
    isNeeded: (own, others) =>
      (own & (storeIsSuspect | fails)) !== 0 || others.some((flags) => flags & fails),
    isConfirmed: (direction, sinceMs) => !real.isBusy && !real.hasSucceeded(direction, sinceMs),
  };
}

/**
 * Runs while this node's large requests stall, or another node needs a witness. It is expensive, so
 * it doesn't run if even the small probe fails, and its store must be a `YieldingStore`.
 *
 * @param objectBytes size of the largest flush
 */
export function largeProbe(key: string, objectBytes: number): ProbeKind {
  const { coldStore, storeFails, transfersStall, transfersWork, transfersFail } = FITNESS;
  const needsWitness = (flags: Fitness) => (flags & (transfersFail | coldStore)) === transfersFail;
  return {
    key,
    bytes: Math.min(Math.ceil(objectBytes), PART_BYTES),
    timeoutMs: 30_000,
    // Further attempts would take bandwidth from the first.
    attempts: 1,
    pauseMs: 10_000,
    idleMs: 1_000,
    successMs: 25_000,
    works: transfersWork,
    fails: transfersFail,
    isNeeded: (own, others) =>
      (own & storeFails) === 0 && ((own & transfersStall) !== 0 || others.some(needsWitness)),
    isConfirmed: (_direction, _sinceMs, own) => (own & transfersStall) !== 0,
  };
}
