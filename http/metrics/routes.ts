import { CLIENT_ADDRESS_PATH } from "../../protocol/mod.ts";
import { EVERYBODY, READ_OR_ADMIN, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { respondError, respondJson } from "../reply.ts";
import type { MetricsContext } from "./context.ts";
import { respondPublicHealth } from "./health.ts";
import { metricsJson, metricsText } from "./mod.ts";
import { health, readiness } from "./readiness.ts";

/** Routes of health checks and metrics. */
export const METRICS_ROUTES: Routes<MetricsContext> = {
  "/healthz": {
    GET: {
      purpose: "Check whether the process is up",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.healthz,
      limits: "none",
      handle: health,
    },
  },
  "/readyz": {
    GET: {
      purpose: "Check whether the node is ready",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.readyz,
      limits: "none",
      handle: ({ facts }) => facts().then(readiness),
    },
  },
  "/metrics": {
    GET: {
      purpose: "[Get metrics for Prometheus](metrics.md)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsText(await facts(), credentials),
    },
  },
  "/__ursula/metrics": {
    GET: {
      purpose: "[Get metrics as JSON](metrics.md)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsJson(await facts(), credentials),
    },
  },
  "/__ursula/health": {
    GET: {
      purpose: "[Get the health of the cluster](operations.md#health)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.metrics,
      handle: ({ facts }) => facts().then(({ health }) => respondPublicHealth(health)),
    },
  },
  [CLIENT_ADDRESS_PATH]: {
    GET: {
      purpose: "[Get the address that the server sees](security.md#limits)",
      access: READ_OR_ADMIN,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: ({ limiter }, { request, arrival }) =>
        limiter === undefined
          ? respondError("not_found")
          : respondJson(200, limiter.addresses.describe(request.headers, arrival)),
    },
  },
};
