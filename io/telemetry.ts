/**
 * Spans and metrics for OpenTelemetry. Deno exports them if `OTEL_DENO` is set, and only then is
 * the library imported. Deno itself reads the other `OTEL_…` variables, for example for the
 * endpoint, sampling and the service name.
 *
 * @module
 */

import process from "node:process";
// Pinned to 1.9, because the API silently ignores an SDK that uses an older minor version of it.
import type { Observable } from "@opentelemetry/api";
import { isEmbedded } from "./embedded.ts";
import type { MetricInstrument, MetricRow, Span, SpanAttributes, SpanName, Tracer } from "./mod.ts";
import { isCompiled, isDeno } from "./runtime.ts";

/** Name of the instrumentation scope. */
const SCOPE = "ursula";
/** Where an SDK of OpenTelemetry registers itself. */
const SDK = Symbol.for("opentelemetry.js.api.1");

function isOn(): boolean {
  const value = process.env["OTEL_DENO"];
  return value === "true" || value === "1";
}

/** What decides whether telemetry is exported. */
export interface TelemetrySetup {
  /** The runtime. `compiled` is an executable from `deno compile`, `sea` one from `npm run binary`. */
  readonly runtime: "deno" | "compiled" | "node" | "sea";
  /** Whether `OTEL_DENO` asks for telemetry. */
  readonly isOn: boolean;
  /** Whether an SDK has registered itself, as Deno's does if it is enabled. */
  readonly hasSdk: boolean;
}

function ownSetup(): TelemetrySetup {
  const runtime = isEmbedded ? "sea" : !isDeno ? "node" : isCompiled ? "compiled" : "deno";
  return { runtime, isOn: isOn(), hasSdk: SDK in globalThis };
}

/**
 * A warning if telemetry is on, but nothing exports it. Only Deno does that by itself, and
 * `deno compile` stores the value that `OTEL_DENO` has at compile time in the executable.
 */
export function telemetryWarning(
  { runtime, isOn, hasSdk }: TelemetrySetup = ownSetup(),
): string | undefined {
  if (runtime === "deno" || !isOn || hasSdk) return undefined;
  if (runtime === "compiled") {
    return "OTEL_DENO has no effect in this executable, because it was compiled without it; " +
      'build it with "OTEL_DENO=true deno task compile", or run the server uncompiled; ' +
      "see docs/operations.md";
  }
  if (runtime === "sea") {
    return "OTEL_DENO is set, but this executable also needs OpenTelemetry's SDK in NODE_OPTIONS, " +
      "with --require instead of --import; see docs/operations.md";
  }
  return "OTEL_DENO is set, but on Node, telemetry also needs OpenTelemetry's SDK in NODE_OPTIONS; " +
    "see docs/operations.md";
}

/**
 * Creates the tracer, or returns undefined if telemetry is off.
 *
 * @param version the version of this program
 */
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
