/** The streams and senders that keep a node busiest, among the clients that are connected to it. */
export interface BusyStreamList {
  readonly streams: readonly BusyStreamStatus[];
  /** Older releases don't tell. */
  readonly senders?: readonly BusySender[];
}

/** How busy a stream is. Rates are those of the last 5 to 10 seconds, or since somebody last asked. */
export interface BusyStreamStatus {
  /** Bucket and name, such as `demo/events`. */
  readonly stream: string;
  readonly appends_per_second: number;
  /** Older releases don't tell. */
  readonly bytes_per_second?: number;
  readonly live_readers: number;
}

/** Why a sender is refused: one of its limits, or more than its share of an overloaded node. */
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

/** What a user, token or address uses. */
export interface BusySender {
  /** Such as `user alice (login)`, `token ingest` or `address 192.0.2.1`. */
  readonly sender: string;
  /** Its live reads. */
  readonly connections: number;
  readonly requests_per_second: number;
  /** Bodies of requests and responses. */
  readonly bytes_per_second: number;
  /** Its refused requests, by the reason. They are forgotten 15 minutes after its last request. */
  readonly refused: Readonly<Partial<Record<LimitName, number>>>;
}

/** Bytes that count as much as a request, for the order of lists. */
const BYTES_PER_REQUEST = 4_096;

/** Adds up what several nodes or shards report. The busiest come first. */
export function mergeBusy(lists: readonly BusyStreamList[]): Required<BusyStreamList> {
  const streams = sums(lists.flatMap(({ streams }) => streams), ({ stream }) => stream);
  const senders = sums(lists.flatMap(({ senders = [] }) => senders), ({ sender }) => sender);
  const work = (perSecond: number, bytes = 0) => perSecond + bytes / BYTES_PER_REQUEST;
  return {
    streams: streams.sort((one, other) =>
      work(other.appends_per_second, other.bytes_per_second) -
        work(one.appends_per_second, one.bytes_per_second) || other.live_readers - one.live_readers
    ),
    senders: senders.sort((one, other) =>
      refusalsOf(other) - refusalsOf(one) ||
      work(other.requests_per_second + other.connections, other.bytes_per_second) -
        work(one.requests_per_second + one.connections, one.bytes_per_second)
    ),
  };
}

/** How many requests of a sender were refused. */
export function refusalsOf({ refused }: BusySender): number {
  return Object.values(refused).reduce((sum, count) => sum + count, 0);
}

/** The refusals of a sender for people, such as `12 (requests), 1 (connections)`. */
export function describeRefusals({ refused }: BusySender): string {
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
