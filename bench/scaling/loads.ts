/** The loads of `scaling`, and the requests that they consist of. @module */

import { appendRequest, CONTENT_TYPE, readRequest } from "../load/requests.ts";

/**
 * - `append`: appends to all streams, on any node
 * - `leader`: the same, but each on its stream's leader
 * - `hot`: appends to one stream
 * - `read`: reads of 4 kB
 * - `sse`: like `append`, but what counts is the deliveries to four readers a stream
 * - `multi`: like `append`, in multi-writes whose items count
 */
export const LOADS = ["append", "leader", "hot", "read", "sse", "multi"] as const;
/** One of {@linkcode LOADS}. */
export type Load = typeof LOADS[number];

/** How many streams get the load. */
export const STREAMS = 500;
/** Each message. Nothing else in a response has this character, so readers can just count it. */
export const MESSAGE = "~".repeat(256);
/** The content of each stream that `read` reads. */
export const HISTORY = MESSAGE.repeat(16);
/** What the names of those streams begin with. */
export const HISTORY_PREFIX = "history-";
/** The appends in a multi-write. */
export const ITEMS = 16;

const CONNECTIONS_A_SHARD = 64;
/** Multi-writes need fewer connections to keep a shard busy. */
const MULTI_CONNECTIONS_A_SHARD = 8;
const READERS_A_STREAM = 4;

/** A node that gets a load. */
export interface Target {
  readonly port: number;
  /** The numbers of the streams that it leads. */
  readonly streams: readonly number[];
}

/** A load on a server. */
export interface LoadPlan {
  readonly load: Load;
  readonly targets: readonly Target[];
  /** The shards of each node. */
  readonly shards: number;
  /** The path before a stream's name. */
  readonly prefix: string;
  /** Whether a node only gets requests for the streams that it leads. */
  readonly toLeaders: boolean;
}

const ALL_STREAMS = Array.from({ length: STREAMS }, (_, n) => n);

/** How many connections of each node have a request in flight. */
export function connectionsOf({ load, shards }: LoadPlan): number {
  return shards * (load === "multi" ? MULTI_CONNECTIONS_A_SHARD : CONNECTIONS_A_SHARD);
}

/** Returns the requests from which a node's connections pick at random. There may be none. */
export function requestsOf({ load, prefix, toLeaders }: LoadPlan, target: Target): string[] {
  const streams = (toLeaders ? target.streams : ALL_STREAMS).filter((n) =>
    load !== "hot" || n === 0
  );
  return streams.map((n) => {
    if (load === "read") return readRequest(`${prefix}${HISTORY_PREFIX}s${n}`, "offset=-1");
    if (load === "multi") return multiWriteRequest(prefix, n);
    return appendRequest(`${prefix}s${n}`, MESSAGE);
  });
}

/** Returns the request of each SSE reader. */
export function readersOf({ load, prefix }: LoadPlan): string[] {
  if (load !== "sse") return [];
  return ALL_STREAMS.flatMap((n) =>
    Array<string>(READERS_A_STREAM).fill(readRequest(`${prefix}s${n}`, "offset=now&live=sse"))
  );
}

/** Appends to the stream `first` and those after it. */
function multiWriteRequest(prefix: string, first: number): string {
  const items = Array.from({ length: ITEMS }, (_, at) => ({
    path: `${prefix}s${(first + at) % STREAMS}`,
    headers: { "content-type": CONTENT_TYPE },
    length: MESSAGE.length,
  }));
  return appendRequest("/__ursula/writes", `${JSON.stringify(items)}\n${MESSAGE.repeat(ITEMS)}`);
}
