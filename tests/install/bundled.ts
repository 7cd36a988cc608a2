/**
 * Tests for both forms of the bundled server: the npm package and the single executable.
 *
 * @module
 */

import assert from "node:assert/strict";
import { cached } from "../cached.ts";
import { installSuite } from "../conformance/suite.ts";
import { judge } from "../conformance/verdict.ts";
import { runSuite } from "../conformance/vitest.ts";
import { send } from "../http/client.ts";
import { Collector } from "../http/collector.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { startServer } from "../server.ts";
import { run } from "./commands.ts";

const LONG_POLL_MS = 500;
/** The package that docs/operations.md names. */
export const SDK = "@opentelemetry/auto-instrumentations-node";
const SDK_VERSION = "0.85.0";

/** Variables with `ursula` on the PATH. */
type Env = Readonly<Record<string, string>>;

/** Runs the official suite against a server with two shards. */
export async function conformanceTest(env: Env): Promise<void> {
  const args = ["--core-count", "2", "--long-poll-timeout", `${LONG_POLL_MS}ms`];
  await using server = await startServer({ command: ["ursula"], env, args });
  const report = await runSuite(await installSuite(), "node", server.url, LONG_POLL_MS);
  assert.deepEqual(judge("bundle", report).problems, []);
}

/**
 * Exports spans and metrics with OpenTelemetry's SDK, whose hooks must see the bundle load `node:http`.
 *
 * @param options the `NODE_OPTIONS` that load the SDK
 */
export async function telemetryTest(env: Env, options: string): Promise<void> {
  const cwd = await cached(`opentelemetry-${SDK_VERSION}`, async (building) => {
    await Deno.writeTextFile(`${building}/package.json`, "{}");
    await run(building, [
      "npm",
      "install",
      "--no-audit",
      "--ignore-scripts",
      `${SDK}@${SDK_VERSION}`,
    ]);
  });
  await using collector = new Collector();
  const sdk = { NODE_OPTIONS: options, OTEL_NODE_RESOURCE_DETECTORS: "env,host" };
  await using server = await startServer({
    command: ["ursula"],
    args: ["--core-count", "1", "--raft-group-count", "2", "--max-memory", "2GiB"],
    cwd,
    env: { ...env, ...collector.env, ...sdk },
  });
  const url = `${server.url}/v1/stream/traced`, headers = { "content-type": "text/plain" };
  assertStatus(await send(url, "PUT", { headers }), 201);
  assertStatus(await send(url, "POST", { headers, body: "four" }), 204);
  const append = () => collector.spans.find(({ name }) => name === "append");
  await eventually(() => Promise.resolve(append() !== undefined), "the span is exported");
  assert.equal(append()?.attributes["ursula.bytes"], "4");
  assert.match(append()?.parentSpanId ?? "", /^[0-9a-f]{16}$/, "below the request's own span");
  const hasMetric = () => Promise.resolve(collector.metrics.has("ursula_group_hot_bytes"));
  await eventually(hasMetric, "the metrics are exported");
}
