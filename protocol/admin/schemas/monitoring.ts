/** Schemas and types for health, load and tokens. @module */

import { HEALTH_CODES, type HealthCode } from "../../health/codes.ts";
import {
  choice,
  type Infer,
  integer,
  list,
  map,
  named,
  nullable,
  number,
  object,
  optional,
  text,
} from "../../schema.ts";

/** What a node has done since the last sample. */
export type NodeSample = Infer<typeof NODE_SAMPLE>;
export const NODE_SAMPLE = named(
  "Sample",
  object({
    at_ms: number("When it was taken, in Unix time."),
    appends: integer("Successful appends since the previous sample. A batch counts once."),
    append_errors: integer("Appends that failed."),
    reads: integer("Successful reads."),
    read_errors: integer("Reads that failed."),
    append_ms_p50: nullable(number("The median append latency.")),
    append_ms_p99: nullable(number("The 99th percentile of the append latency.")),
    live_readers: integer("Open live reads."),
    memory_bytes: integer("The memory of the process, in bytes."),
    cpu: number("CPU cores in use."),
    busy: optional(number("The busy share of the busiest shard, from 0 to 1. Only on Linux.")),
  }),
);

/** What a node has done lately. Lost when the node restarts. */
export type NodeSamples = Infer<typeof NODE_SAMPLES>;
export const NODE_SAMPLES = object({
  every_ms: integer("The time between two samples."),
  samples: list(NODE_SAMPLE),
});

/** A stream's load. Rates cover the last 5 to 10 seconds, or the time since the last query. */
export type BusyStreamStatus = Infer<typeof BUSY_STREAM_STATUS>;
export const BUSY_STREAM_STATUS = object({
  stream: text("Its bucket and name."),
  appends_per_second: number(),
  bytes_per_second: number(),
  live_readers: integer(),
});

/** The load from one caller: a user, a token or an address. */
export type BusyCaller = Infer<typeof BUSY_CALLER>;
export const BUSY_CALLER = object({
  sender: text("The caller: a user, token or address."),
  connections: integer("Its live reads."),
  requests_per_second: number(),
  bytes_per_second: number(),
  refused: map(integer(), "Its rejected requests, by the rate limit or quota that was reached."),
});

/** The busiest streams and callers among the clients that are connected to a node. */
export type BusyStreamList = Infer<typeof BUSY_STREAM_LIST>;
export const BUSY_STREAM_LIST = named(
  "BusyStreams",
  object({
    streams: list(BUSY_STREAM_STATUS),
    senders: list(BUSY_CALLER),
  }),
);

/** An access token, or an issuer of tokens. Its dates are in UTC, and look like `2030-01-31`. */
export type TokenStatus = Infer<typeof TOKEN_STATUS>;
export const TOKEN_STATUS = named(
  "TokenStatus",
  object({
    name: text("Its name in the auth file."),
    id: text("The first digits of the token's hash, or the `iss` of an issuer."),
    type: choice(["token", "issuer"]),
    since: text("The day on which the node first had it.", { format: "date" }),
    last_used: nullable(text("The day on which a client last used it here.", { format: "date" })),
  }),
);

/** Access tokens in the auth file of a node. */
export type TokenList = Infer<typeof TOKEN_LIST>;
export const TOKEN_LIST = object({ tokens: list(TOKEN_STATUS) });

/** Health of a cluster. */
export type Health = Infer<typeof HEALTH>;
export const HEALTH = named(
  "Health",
  object({
    code: choice(
      Object.keys(HEALTH_CODES) as HealthCode[],
      "The situation, as a machine-readable code.",
    ),
    severity: choice(
      [...new Set(Object.values(HEALTH_CODES).map(({ severity }) => severity))],
      "How urgent it is.",
    ),
    /** Contains no addresses, paths or stream names, because clients can read it. */
    sentence: text("The situation, in human-readable form."),
    /**
     * Each command works on its own. Run the next one only if the health's `sentence` is still the
     * same afterwards.
     */
    commands: list(text(), "What to run, one after the other. Empty at the address for clients."),
    nodes: list(integer(), "The nodes that the sentence is about."),
    failing: optional(
      list(choice(["subscriptions", "folds"]), "What fails although the cluster works."),
    ),
  }),
);
