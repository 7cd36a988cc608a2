/**
 * What the parts of the JSON report are made of.
 *
 * @module
 */

import { DURATION_BOUNDS_MS, type DurationFacts } from "../../shard/mod.ts";

/** A histogram with cumulative buckets, as Prometheus has it. */
export interface Histogram {
  readonly count: number;
  readonly sum_seconds: number;
  /** `le` is the upper bound in seconds. */
  readonly buckets: readonly { readonly le: string; readonly count: number }[];
}

/** An object in the JSON. */
export type JsonObject = Readonly<Record<string, unknown>>;

/** Converts durations in milliseconds to a histogram in seconds. */
export function histogramOf({ count, sumMs, cumulative }: DurationFacts): Histogram {
  const le = (at: number) => {
    const ms = DURATION_BOUNDS_MS[at];
    return ms === undefined ? "+Inf" : String(ms / 1000);
  };
  const buckets = cumulative.map((count, at) => ({ le: le(at), count }));
  return { count, sum_seconds: sumMs / 1000, buckets };
}

/** Adds up a number of each item. */
export function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
