/**
 * Describes the admin routes for monitoring and tokens for OpenAPI.
 *
 * @module
 */

import { BUSY_STREAM_LIST, NODE_SAMPLES, TOKEN_LIST } from "../../../protocol/admin/schemas/monitoring.ts";
import { AT_BOTH_ADDRESSES } from "../../metrics/schemas.ts";
import { type Feature, json } from "../../openapi/description.ts";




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
          NODE_SAMPLES,
        ),
      },
    },
    "GET /__ursula/busy-streams": {
      id: "listBusyStreams",
      details: "The node only counts while somebody asks, so the first response takes a second.",
      responses: { 200: json("The busiest come first.", BUSY_STREAM_LIST) },
    },
    "GET /__ursula/tokens": {
      id: "listTokens",
      responses: { 200: json("The tokens and issuers.", TOKEN_LIST) },
    },
  },
};
