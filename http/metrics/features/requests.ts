import { ERRORS } from "../../../protocol/mod.ts";
import { durationFactsOf, type ShardFacts } from "../../../shard/mod.ts";
import { OPERATIONS, responsesOf, STATUSES, UPSTREAM_STATUSES } from "../../exchange.ts";
import { type Histogram, histogramOf, type JsonObject } from "../json.ts";
import { counter, histogram, type Section } from "../metric.ts";

/** Metrics of HTTP requests. */
export const REQUEST_METRICS: Section = {
  title: "Requests",
  metrics: [
    counter(
      "ursula_http_responses_total",
      "http.responses.*.*",
      "Responses. Route other: no known route. A " +
        "multi-write counts as multi_write, and each of its items for its own route. Status 0: " +
        "any unusual status. Statuses below 500 are missing until their first response.",
      "route",
      "status",
    ),
    histogram(
      "ursula_http_response_duration_seconds",
      "http.latency.*",
      "Latency from a request's headers to the start of its response, including the wait of " +
        "long-polls.",
      "route",
    ),
  ],
};

/** `http` in the JSON report: responses and their durations, by route. */
export function requestsReport(shards: readonly ShardFacts[]): JsonObject {
  const traffic = shards.flatMap(({ plane }) => plane?.traffic ?? []);
  const responses: Record<string, Record<number, number>> = {};
  const latency: Record<string, Histogram> = {};
  for (const [operation, route] of OPERATIONS.entries()) {
    const counts: Record<number, number> = {};
    for (const status of STATUSES) {
      const count = responsesOf(traffic, operation, status);
      // Counters of failures start at 0, because rate() and increase() ignore the first value.
      // Source: https://prometheus.io/docs/practices/instrumentation/#avoid-missing-metrics
      const isOwnFailure = status >= 500 && !UPSTREAM_STATUSES.includes(status) &&
        status !== ERRORS.bucket_full.status;
      if (count > 0 || isOwnFailure) counts[status] = count;
    }
    responses[route] = counts;
    const durations = durationFactsOf(traffic.map(({ durations }) => durations), operation);
    if (durations.count > 0) latency[route] = histogramOf(durations);
  }
  return { responses, latency };
}

/** `recent_failures` in the JSON report: by error code, how many seconds ago requests failed. */
export function failuresReport(shards: readonly ShardFacts[]): JsonObject {
  const ages: Record<string, number[]> = {};
  // Include failed reads of cold data. They can happen in the middle of a response whose
  // status is 200, so the failed requests alone wouldn't show them.
  const lists = shards.flatMap((
    { plane, coldTrouble },
  ) => [plane?.failures, coldTrouble.failedReads]);
  for (const [code, age] of lists.flatMap((list) => list ?? [])) {
    if (!ages[code]?.includes(age)) (ages[code] ??= []).push(age);
  }
  return ages;
}
