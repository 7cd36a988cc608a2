import type { BusyCaller, BusyStreamList } from "./schemas/monitoring.ts";

/**
 * The limits for which a caller's requests can be rejected. `fair_share` applies when a caller uses
 * more than its share of an overloaded node.
 */
export const LIMIT_NAMES = [
  "connections",
  "requests",
  "bytes",
  "bucket_bytes",
  "subscriptions",
  "fair_share",
] as const;

/** One of {@linkcode LIMIT_NAMES}. */
export type LimitName = typeof LIMIT_NAMES[number];

/** For sorting by load, this many bytes weigh as much as one request. */
const BYTES_PER_REQUEST = 4_096;

/** Adds up what several nodes or shards report. The busiest come first. */
export function mergeBusy(lists: readonly BusyStreamList[]): BusyStreamList {
  const streams = sums(lists.flatMap(({ streams }) => streams), ({ stream }) => stream);
  const callers = sums(lists.flatMap(({ senders }) => senders), ({ sender }) => sender);
  const work = (perSecond: number, bytes: number) => perSecond + bytes / BYTES_PER_REQUEST;
  return {
    streams: streams.sort((one, other) =>
      work(other.appends_per_second, other.bytes_per_second) -
        work(one.appends_per_second, one.bytes_per_second) || other.live_readers - one.live_readers
    ),
    senders: callers.sort((one, other) =>
      refusalsOf(other) - refusalsOf(one) ||
      work(other.requests_per_second + other.connections, other.bytes_per_second) -
        work(one.requests_per_second + one.connections, one.bytes_per_second)
    ),
  };
}

/** Returns the total number of a caller's rejected requests. */
export function refusalsOf({ refused }: BusyCaller): number {
  return Object.values(refused).reduce((sum, count) => sum + count, 0);
}

/** Formats a caller's rejections, such as `12 (requests), 1 (connections)`. */
export function describeRefusals({ refused }: BusyCaller): string {
  return Object.entries(refused).map(([limit, count]) => `${count} (${limit})`).join(", ");
}

/** Adds up the figures of rows with the same name. */
function sums<T extends object>(rows: readonly T[], nameOf: (row: T) => string): T[] {
  return Array.from(Map.groupBy(rows, nameOf).values(), (same) => same.reduce(plus, {}) as T);
}

function plus(sum: object, row: object): object {
  const total: Record<string, unknown> = { ...sum };
  for (const [name, value] of Object.entries(row)) {
    const before = total[name];
    if (typeof value === "number") {
      total[name] = Math.round(10 * (Number(before ?? 0) + value)) / 10;
    } else total[name] = typeof value === "object" ? plus(before ?? {}, value) : value;
  }
  return total;
}
