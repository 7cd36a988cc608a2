/**
 * Spans and metrics for OpenTelemetry. Deno exports them if `OTEL_DENO` is set, and only then is
 * the library imported. Deno itself reads the other `OTEL_…` variables, for example for the
 * endpoint, sampling and the service name.
 *
 * @module
 */

import process from "node:process";
import type { Observable } from "@opentelemetry/api";
import type { MetricInstrument, MetricRow, Span, SpanAttributes, SpanName, Tracer } from "./mod.ts";
import { isDeno } from "./runtime.ts";

/** Name of the instrumentation scope. */
const SCOPE = "ursula";
/** Where an SDK of OpenTelemetry registers itself. */
const SDK = Symbol.for("opentelemetry.js.api.1");

function isOn(): boolean {
  const value = process.env["OTEL_DENO"];
  return value === "true" || value === "1";
}

/** A warning if telemetry is on, but nothing exports it. Only Deno does that by itself. */
export function telemetryWarning(): string | undefined {
  if (isDeno || !isOn() || SDK in globalThis) return undefined;
  return "OTEL_DENO is set, but on Node, telemetry also needs OpenTelemetry's SDK in NODE_OPTIONS; " +
    "see docs/operations.md";
}

/** Returns undefined without telemetry. @param version of the program */
export async function openTracer(version: string): Promise<Tracer | undefined> {
  if (!isOn()) return undefined;
  const { SpanStatusCode, trace } = await import("@opentelemetry/api");
  const tracer = trace.getTracer(SCOPE, version);
  return {
    begin(name: SpanName, facts: SpanAttributes): Span {
      const span = tracer.startSpan(name, { attributes: facts });
      return {
        end(last: SpanAttributes, failed = false): void {
          span.setAttributes(last);
          if (failed) span.setStatus({ code: SpanStatusCode.ERROR });
          span.end();
        },
      };
    },
  };
}

/**
 * Exports the node's metrics every `OTEL_METRIC_EXPORT_INTERVAL`. Does nothing without telemetry.
 *
 * @param instruments all metrics that `read` can return
 * @param read called for each export, which is skipped if this rejects
 */
export async function exportMetrics(
  version: string,
  instruments: readonly MetricInstrument[],
  read: () => Promise<readonly MetricRow[]>,
): Promise<void> {
  if (!isOn()) return;
  const { metrics } = await import("@opentelemetry/api");
  const meter = metrics.getMeter(SCOPE, version);
  const observed = new Map<string, Observable>();
  for (const { name, help: description, kind } of instruments) {
    observed.set(
      name,
      kind === "counter"
        ? meter.createObservableCounter(name, { description })
        : meter.createObservableGauge(name, { description }),
    );
  }
  meter.addBatchObservableCallback(async (result) => {
    const rows = await read().catch(() => []);
    for (const { name, value, labels } of rows) {
      const instrument = observed.get(name);
      if (instrument !== undefined) result.observe(instrument, value, labels);
    }
  }, [...observed.values()]);
}
