/**
 * Describes the routes that are about the server itself for OpenAPI.
 *
 * @module
 */

import { CLIENT_ADDRESS_PATH, type ClientAddress } from "../../protocol/client_address.ts";
import { type Health, HEALTH_CODES } from "../../protocol/mod.ts";
import { TRANSFER } from "../copies/schemas/state.ts";
import { type Feature, inPath, json, type Outcome } from "../openapi/description.ts";
import {
  choice,
  flag,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
} from "../openapi/schema.ts";
import { ETAG, IF_NONE_MATCH } from "../openapi/terms.ts";

/** These objects have a field for each metric, too. */
const AND_MORE = { additionalProperties: true };

const GROUP = named(
  "GroupMetrics",
  object(
    {
      id: integer("The number of the group."),
      leader_id: nullable(integer("The leader, if this node knows it.")),
      leads: flag("Whether this node leads it."),
      voters: list(integer(), "The nodes that vote."),
      learners: list(integer(), "The nodes that have a replica, but don't vote."),
      current_term: integer("The Raft term."),
      last_log_index: integer("The last entry in this node's log."),
      committed_index: integer("The last entry that a majority has."),
      last_applied_index: integer("The last entry that this node has applied."),
      lag: integer("How many entries this node lacks, as far as it knows."),
      streams: integer("How many streams the group has."),
      parked_streams: optional(integer("How many of them this replica has parked.")),
      hot_bytes: integer("Their bytes that are not in cold storage yet."),
      cold_bytes: integer("Their bytes in cold storage."),
    },
    undefined,
    AND_MORE,
  ),
);

const METRICS = named(
  "NodeMetrics",
  object(
    {
      node_id: integer("The node that responds."),
      cluster_id: text("The name of its cluster."),
      version: text("Its release."),
      uptime_ms: integer("The time since it started."),
      ready: flag("Whether `/readyz` responds with 200."),
      draining: flag("Whether an operator has told it to lead no groups."),
      stopping: flag("Whether it is shutting down."),
      erased_within_ms: nullable(
        integer("How long it keeps deleted data, with `--erase-interval`."),
      ),
      transfers: optional(
        list(
          TRANSFER,
          "Unfinished restores, and copies into the cluster, if the node leads group 0.",
        ),
      ),
      warnings: list(
        object({
          code: text("The subject, such as `disk` or `clock`."),
          node_id: integer("The node that is affected."),
          message: text("The problem, and what to do."),
        }),
        "What an operator should know.",
      ),
      raft_groups: list(GROUP, "The groups that it has a replica of."),
    },
    "Also has the values of all metrics for Prometheus.",
    AND_MORE,
  ),
);

const HEALTH = named(
  "Health",
  object<Health>({
    code: choice(Object.keys(HEALTH_CODES), "The situation, for programs."),
    severity: choice(
      [...new Set(Object.values(HEALTH_CODES).map(({ severity }) => severity))],
      "How urgent it is.",
    ),
    sentence: text("The situation, for people."),
    commands: list(text(), "What to run, one after the other. Empty at the address for clients."),
    nodes: list(integer(), "The nodes that the sentence is about."),
    failing: optional(
      list(choice(["subscriptions", "folds"]), "What fails although the cluster works."),
    ),
  }),
);

const plain = (meaning: string): Outcome => ({ meaning, content: { "text/plain": text() } });

/** The routes that both addresses have. */
export const AT_BOTH_ADDRESSES: Feature["routes"] = {
  "GET /healthz": { id: "checkProcess", responses: { 200: plain("The process runs.") } },
  "GET /readyz": {
    id: "checkReadiness",
    details: "If the node isn't ready, you get 503 `not_ready` with the reason.",
    responses: { 200: plain("The node can serve requests.") },
  },
  "GET /metrics": {
    id: "getPrometheusMetrics",
    responses: { 200: plain("The metrics of this node.") },
  },
  "GET /__ursula/metrics": {
    id: "getMetrics",
    responses: { 200: json("The metrics of this node.", METRICS) },
  },
  "GET /__ursula/health": {
    id: "getHealth",
    responses: { 200: json("The cluster, as this node sees it.", HEALTH) },
  },
  "GET /__ursula/openapi.json": {
    id: "getOpenApi",
    responses: { 200: json("The routes of this address, in OpenAPI 3.1.", { type: "object" }) },
  },
};

/** Health, metrics, the console and this description. */
export const SERVER_SCHEMAS: Feature = {
  title: "The server",
  routes: {
    ...AT_BOTH_ADDRESSES,
    [`GET ${CLIENT_ADDRESS_PATH}`]: {
      id: "getClientAddress",
      responses: {
        200: json(
          "Whom the server takes for the sender.",
          named(
            "ClientAddress",
            object<ClientAddress>({
              address: text("The address for which your limits count."),
              is_forwarded: flag("Whether a trusted proxy has named it."),
              is_trusted_proxy: flag("Whether it is in `--trusted-proxy`."),
              ignored: list(
                text(),
                "Addresses in `X-Forwarded-For` and `Forwarded` that were not believed.",
              ),
            }),
          ),
        ),
      },
    },
    "GET /__ursula/console/{name}": {
      id: "getConsoleFile",
      parameters: [
        inPath("name", text("The name of the file.", { minLength: 1, examples: ["index.html"] })),
        IF_NONE_MATCH,
      ],
      responses: {
        200: { meaning: "The file.", headers: [ETAG], content: { "text/*": text() } },
        304: { meaning: "What you have is still current.", headers: [ETAG] },
      },
    },
  },
};
