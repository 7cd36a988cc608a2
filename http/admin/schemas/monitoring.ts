/**
 * Describes the admin routes for monitoring and tokens for OpenAPI.
 *
 * @module
 */

import type { NodeSample, NodeSamples, TokenStatus } from "../../../protocol/admin/api.ts";
import type { BusySender, BusyStreamList, BusyStreamStatus } from "../../../protocol/admin/busy.ts";
import { AT_BOTH_ADDRESSES } from "../../metrics/schemas.ts";
import { type Feature, json } from "../../openapi/description.ts";
import {
  choice,
  integer,
  list,
  map,
  named,
  nullable,
  number,
  object,
  text,
} from "../../openapi/schema.ts";

const SAMPLE = named(
  "Sample",
  object<NodeSample>({
    at_ms: number("When it was taken, in Unix time."),
    appends: integer("Successful appends since the previous sample. A batch counts once."),
    append_errors: integer("Appends that failed."),
    reads: integer("Successful reads."),
    read_errors: integer("Reads that failed."),
    append_ms_p50: nullable(number("The median duration of appends.")),
    append_ms_p99: nullable(number("The 99th percentile of their durations.")),
    live_readers: integer("Open live reads."),
    memory_bytes: integer("The memory of the process."),
    cpu: number("CPU cores in use."),
  }),
);

const BUSY = named(
  "BusyStreams",
  object<BusyStreamList>({
    streams: list(object<BusyStreamStatus>({
      stream: text("Its bucket and name."),
      appends_per_second: number(),
      bytes_per_second: number(),
      live_readers: integer(),
    })),
    senders: list(object<BusySender>({
      sender: text("A user, token or address."),
      connections: integer("Its live reads."),
      requests_per_second: number(),
      bytes_per_second: number(),
      refused: map(integer(), "Its refused requests, by the name of the limit."),
    })),
  }),
);

const TOKEN = named(
  "TokenStatus",
  object<TokenStatus>({
    name: text("Its name in the auth file."),
    id: text("The first digits of the token's hash, or the `iss` of an issuer."),
    type: choice(["token", "issuer"]),
    since: text("The day on which the node first had it.", { format: "date" }),
    last_used: nullable(text("The day on which a client last used it here.", { format: "date" })),
  }),
);

/** Health, metrics, load and tokens. */
export const MONITORING_SCHEMAS: Feature = {
  title: "Monitoring",
  routes: {
    ...AT_BOTH_ADDRESSES,
    "GET /__ursula/samples": {
      id: "getSamples",
      responses: {
        200: json(
          "The samples of this node, oldest first.",
          object<NodeSamples>({
            every_ms: integer("The time between two samples."),
            samples: list(SAMPLE),
          }),
        ),
      },
    },
    "GET /__ursula/busy-streams": {
      id: "listBusyStreams",
      details: "The node only counts while somebody asks, so the first response takes a second.",
      responses: { 200: json("The busiest come first.", BUSY) },
    },
    "GET /__ursula/tokens": {
      id: "listTokens",
      responses: { 200: json("The tokens and issuers.", object({ tokens: list(TOKEN) })) },
    },
  },
};
