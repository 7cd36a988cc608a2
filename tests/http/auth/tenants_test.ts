/** A token for one bucket learns nothing about the buckets of others. */

import assert from "node:assert/strict";
import { metricsJson } from "../../../http/metrics/mod.ts";
import { Gate } from "../../../http/auth/mod.ts";
import { givenPlane } from "../../fixtures/plane.ts";
import { readMetrics } from "../../fixtures/prometheus.ts";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";

const FILE = authFileOf({
  all: { scopes: ["read", "write"], buckets: ["*"] },
  admin: { scopes: ["admin"], buckets: [] },
  one: { scopes: ["read", "write"], buckets: ["tenant-one"] },
  tenants: { scopes: ["read"], buckets: ["tenant-*"] },
  none: { scopes: ["read"], buckets: [] },
});
const SUBSCRIPTION = "/v1/stream/__ds/subscriptions/s";
const SETTINGS = { type: "pull-wake", pattern: "tenant-one/*", wake_stream: "tenant-one/w" };

async function given() {
  const node = await givenPlane({}, {}, undefined, FILE);
  const ask = async (token: string, method: string, path: string, body?: object) => {
    const headers = { "content-type": "application/json", ...bearer(token) };
    const response = await node.ask(method, path, body && JSON.stringify(body), headers);
    return { status: response.status, text: await node.clock.until(response.text()) };
  };
  for (const bucket of ["tenant-one", "tenant-acme", "private"]) {
    assert.equal((await ask("all", "PUT", `/v1/stream/${bucket}/orders`, [1])).status, 201);
  }
  await node.clock.run(60_000);
  return { ...node, ask, [Symbol.asyncDispose]: () => node.close() };
}

Deno.test("metrics only have the buckets that a token covers, and all for operators", async () => {
  await using node = await given();
  const everything = ["private", "tenant-acme", "tenant-one"];
  const expected = {
    all: everything,
    admin: everything,
    one: ["tenant-one"],
    tenants: ["tenant-acme", "tenant-one"],
    none: [],
  };
  for (const [token, buckets] of Object.entries(expected)) {
    for (const path of ["/metrics", "/__ursula/metrics"]) {
      const { text } = await node.ask(token, "GET", path);
      assert.deepEqual(everything.filter((name) => text.includes(name)), buckets, token + path);
    }
  }
  const names = async (
    token: string,
  ) => [...readMetrics((await node.ask(token, "GET", "/metrics")).text).keys()];
  assert.deepEqual(await names("one"), await names("admin"));
});

Deno.test("only operators get the text of warnings, which can quote the auth file", async () => {
  await using node = await given();
  const facts = await node.clock.until(node.plane.context.facts());
  const fileProblems = ["tokens[1]: tenant-acme is not valid"];
  const shards = facts.shards.map((shard) => ({
    ...shard,
    plane: shard.plane && { ...shard.plane, fileProblems },
  }));
  const gate = new Gate({ text: FILE, keyFiles: new Map() }, node.clock, () => {});
  for (const [token, isShown] of [["admin", true], ["all", true], ["one", false]] as const) {
    const credentials = await gate.identify(new Headers(bearer(token)));
    assert.ok(typeof credentials === "object");
    const { warnings } = JSON.parse(String(metricsJson({ ...facts, shards }, credentials).body));
    assert.equal(warnings[0].code, "files");
    assert.equal(warnings[0].message.includes("tenant-acme"), isShown, token);
  }
});

Deno.test("a repeated PUT doesn't show streams that others have added to a subscription", async () => {
  await using node = await given();
  assert.equal((await node.ask("one", "PUT", SUBSCRIPTION, SETTINGS)).status, 201);
  assert.equal((await node.ask("one", "PUT", SUBSCRIPTION, SETTINGS)).status, 200);
  const streams = ["tenant-acme/orders"];
  assert.equal((await node.ask("all", "POST", `${SUBSCRIPTION}/streams`, { streams })).status, 204);
  const { status, text } = await node.ask("one", "PUT", SUBSCRIPTION, SETTINGS);
  assert.doesNotMatch(text, /tenant-acme/);
  assert.equal(status, 403);
});

Deno.test("the stream for dead letters has to be in a bucket of the token", async () => {
  await using node = await given();
  const own = { ...SETTINGS, concurrency: 1, dead_letter_stream: "tenant-one/dead" };
  assert.equal((await node.ask("one", "PUT", SUBSCRIPTION, own)).status, 201);
  for (const path of ["tenant-acme/orders", "tenant-acme/new", "/tenant-acme/new/"]) {
    const change = { dead_letter_stream: path };
    const put = await node.ask("one", "PUT", `${SUBSCRIPTION}2`, { ...own, ...change });
    const patch = await node.ask("one", "PATCH", SUBSCRIPTION, change);
    assert.deepEqual([put.status, patch.status], [403, 403], path);
  }
  assert.equal((await node.ask("all", "HEAD", "/tenant-acme/new")).status, 404);
  const change = { dead_letter_stream: "tenant-acme/dead" };
  assert.equal((await node.ask("all", "PATCH", SUBSCRIPTION, change)).status, 200);
  for (const path of [SUBSCRIPTION, "/v1/stream/__ds/subscriptions"]) {
    assert.doesNotMatch((await node.ask("one", "GET", path)).text, /tenant-acme/);
  }
});
