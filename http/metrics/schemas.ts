/**
 * Describes the routes that are about the server itself for OpenAPI.
 *
 * @module
 */

import { NODE_METRICS } from "../../protocol/admin/schemas/metrics.ts";
import { HEALTH } from "../../protocol/admin/schemas/monitoring.ts";
import { CLIENT_ADDRESS_PATH, type ClientAddress } from "../../protocol/client_address.ts";
import { type Feature, inPath, json, type Outcome } from "../openapi/description.ts";
import { flag, list, named, objectFor, text } from "../../protocol/schema.ts";
import { ETAG, IF_NONE_MATCH } from "../openapi/terms.ts";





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
    responses: { 200: json("The metrics of this node.", NODE_METRICS) },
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
            objectFor<ClientAddress>({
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
