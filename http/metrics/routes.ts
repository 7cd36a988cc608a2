import { NODE_METRICS } from "../../protocol/admin/schemas/metrics.ts";
import { HEALTH } from "../../protocol/admin/schemas/monitoring.ts";
import type { ClientAddress } from "../../protocol/client_address.ts";
import { CLIENT_ADDRESS_PATH } from "../../protocol/mod.ts";
import { flag, list, named, objectFor, text } from "../../protocol/schema.ts";
import { EVERYBODY, READ_OR_ADMIN, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { json, type Outcome } from "../openapi/description.ts";
import { respondError, respondJson } from "../reply.ts";
import type { MetricsContext } from "./context.ts";
import { respondPublicHealth } from "./health.ts";
import { metricsJson, metricsText } from "./mod.ts";
import { health, readiness } from "./readiness.ts";

const plain = (meaning: string): Outcome => ({ meaning, content: { "text/plain": text() } });

/** Routes of health checks and metrics. */
export const METRICS_ROUTES: Routes<MetricsContext> = {
  "/healthz": {
    GET: {
      id: "checkProcess",
      purpose: "Check whether the process is up",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.healthz,
      limits: "none",
      handle: health,
      responses: { 200: plain("The process runs.") },
    },
  },
  "/readyz": {
    GET: {
      id: "checkReadiness",
      purpose: "Check whether the node is ready",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.readyz,
      limits: "none",
      handle: ({ facts }) => facts().then(readiness),
      details: "If the node isn't ready, you get 503 `not_ready` with the reason.",
      responses: { 200: plain("The node can serve requests.") },
    },
  },
  "/metrics": {
    GET: {
      id: "getPrometheusMetrics",
      purpose: "[Get metrics for Prometheus](metrics.md)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsText(await facts(), credentials),
      responses: { 200: plain("The metrics of this node.") },
    },
  },
  "/__ursula/metrics": {
    GET: {
      id: "getMetrics",
      purpose: "[Get metrics as JSON](metrics.md)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsJson(await facts(), credentials),
      responses: { 200: json("The metrics of this node.", NODE_METRICS) },
    },
  },
  "/__ursula/health": {
    GET: {
      id: "getHealth",
      purpose: "[Get the health of the cluster](operations.md#health)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: ({ facts }) => facts().then(({ health }) => respondPublicHealth(health)),
      responses: { 200: json("The cluster, as this node sees it.", HEALTH) },
    },
  },
  [CLIENT_ADDRESS_PATH]: {
    GET: {
      id: "getClientAddress",
      purpose: "[Get the address that the server sees](security.md#rate-limits-and-quotas)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: ({ limiter }, { request, arrival }) =>
        limiter === undefined
          ? respondError("not_found")
          : respondJson(200, limiter.addresses.describe(request.headers, arrival)),
      responses: {
        200: json(
          "The caller, as the server identifies it.",
          named(
            "ClientAddress",
            objectFor<ClientAddress>({
              address: text("The address that your rate limits apply to."),
              is_forwarded: flag("Whether a trusted proxy has named it."),
              is_trusted_proxy: flag("Whether it is in `--trusted-proxy`."),
              ignored: list(
                text(),
                "Addresses in `X-Forwarded-For` and `Forwarded` that were not trusted.",
              ),
            }),
          ),
        ),
      },
    },
  },
};
