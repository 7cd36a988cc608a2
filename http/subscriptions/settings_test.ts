import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";

const PATH = "/v1/stream/__ds/subscriptions/one";
const PULL = { type: "pull-wake", pattern: "team/*", wake_stream: "team/wakes", concurrency: 2 };

async function given() {
  const scopes = ["read", "write"];
  const file = authFileOf({
    all: { scopes, buckets: ["*"] },
    other: { scopes, buckets: ["other"] },
  });
  const send = () => Promise.resolve({ status: 200, body: undefined });
  const webhooks = { client: { send }, check: () => Promise.resolve(undefined) };
  const { ask, lines, close } = await givenPlane({}, {}, undefined, file, undefined, webhooks);
  const json = async (method: string, body: object, who = "all") =>
    await (await ask(method, PATH, JSON.stringify(body), bearer(who))).json();
  return { ask, json, lines, [Symbol.asyncDispose]: close };
}

Deno.test("settings without effect are accepted, and named in the response and the log", async () => {
  await using node = await given();
  const webhook = { url: "https://example.com/", headers: { authorization: "secret" } };
  const known = { type: "webhook", pattern: "team/*", webhook, wake_stream: null };
  const created = await node.json("PUT", { ...known, "max\nattempts": 3 });
  assert.deepEqual(created.ignored_settings, ["webhook.headers", "max\nattempts"]);
  const confirmed = await node.json("PUT", { ...known, wake_stream: "team/wakes" });
  assert.deepEqual(confirmed.ignored_settings, ["webhook.headers", "wake_stream"]);
  assert.deepEqual((await node.json("PATCH", { webhook })).ignored_settings, ["webhook.headers"]);
  assert.ok(!("ignored_settings" in await node.json("PATCH", { lease_ttl_ms: 2_000 })));
  const logged = node.lines.filter((line) => line.includes("webhook.headers"));
  assert.equal(logged.length, 3);
  assert.doesNotMatch(logged.join(), /secret|\n/);
  const many = Object.fromEntries(Array.from({ length: 999 }, (_, at) => [`${at}`.repeat(99), 1]));
  await node.json("PATCH", { webhook: { ...webhook, ...many } });
  assert.ok(node.lines.every((line) => line.length < 3_000));
});

Deno.test("a conflict names the settings that differ, and what helps", async () => {
  await using node = await given();
  await node.json("PUT", PULL);
  const rows: [settings: object, message: RegExp][] = [
    [{ dead_letter_stream: "team/failures" }, /\(dead_letter_stream, max_attempts\); .* PATCH/],
    [{ concurrency: 3 }, /\(concurrency\); .* PATCH/],
    [{ concurrency: undefined, lease_ttl_ms: 2_000 }, /\(lease_ttl_ms\); .* PATCH/],
    [{ pattern: "team/a", description: "" }, /\(pattern, description\); pattern can't .* its jobs/],
    [{ streams: ["team/a"] }, /\(streams\); .*\/streams/],
  ];
  for (const [settings, message] of rows) {
    const { error } = await node.json("PUT", { ...PULL, ...settings });
    assert.equal(error.code, "SUBSCRIPTION_ALREADY_EXISTS");
    assert.match(error.message, message);
  }
  const foreign = { ...PULL, pattern: "other/*", wake_stream: "other/wakes" };
  assert.doesNotMatch((await node.json("PUT", foreign, "other")).error.message, /pattern/);
});

Deno.test("PATCH removes each setting with null, and says why another can't change", async () => {
  await using node = await given();
  await node.json("PUT", { ...PULL, lease_ttl_ms: 2_000, dead_letter_stream: "team/failures" });
  const changed = await node.json("PATCH", { dead_letter_stream: null, lease_ttl_ms: null });
  assert.deepEqual([changed.dead_letter_stream, changed.lease_ttl_ms], [undefined, 30_000]);
  assert.equal((await node.json("PUT", PULL)).id, "one");
  const refusal = async (body: object) => (await node.json("PATCH", body)).error.message;
  assert.match(await refusal({ pattern: "**" }), /pattern can't change: use another id/);
  assert.match(await refusal({ leaseMs: 1 }), /leaseMs is no setting; .* lease_ttl_ms/);
});

Deno.test("PATCH refuses a webhook for a pull subscription, and changes nothing", async () => {
  await using node = await given();
  await node.json("PUT", PULL);
  const change = { webhook: { url: "https://example.com/" }, dead_letter_stream: "team/failures" };
  const response = await node.ask("PATCH", PATH, JSON.stringify(change), bearer("all"));
  assert.equal(response.status, 400);
  assert.match((await response.json()).error.message, /webhook.* another id.* its jobs are done/);
  assert.equal((await node.ask("HEAD", "/team/failures", undefined, bearer("all"))).status, 404);
  const same = await node.json("PATCH", { webhook: null });
  assert.deepEqual([same.type, same.dead_letter_stream], ["pull-wake", undefined]);
});
