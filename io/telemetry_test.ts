import assert from "node:assert/strict";
import { telemetryWarning } from "./telemetry.ts";

const COMPILED = { runtime: "compiled", isOn: true, hasSdk: false } as const;

Deno.test("telemetryWarning() says how to compile a server that exports telemetry", () => {
  assert.match(
    telemetryWarning(COMPILED) ?? "",
    /^OTEL_DENO has no effect .*"OTEL_DENO=true deno task compile"/,
  );
});

Deno.test("telemetryWarning() asks for the SDK on Node", () => {
  assert.match(telemetryWarning({ ...COMPILED, runtime: "node" }) ?? "", /SDK in NODE_OPTIONS/);
  assert.match(telemetryWarning({ ...COMPILED, runtime: "sea" }) ?? "", /with --require/);
});

Deno.test("telemetryWarning() returns nothing if telemetry is off, or is exported", () => {
  for (const runtime of ["compiled", "deno", "node", "sea"] as const) {
    assert.equal(telemetryWarning({ runtime, isOn: false, hasSdk: false }), undefined);
    assert.equal(telemetryWarning({ runtime, isOn: true, hasSdk: true }), undefined);
  }
  assert.equal(telemetryWarning({ ...COMPILED, runtime: "deno" }), undefined);
});
