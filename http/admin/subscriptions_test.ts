import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";
import { pause } from "../../io/mod.ts";
import type { WebhookClient } from "../../io/egress/mod.ts";
import type { SubscriptionStatus } from "../../protocol/mod.ts";
import { responseOf } from "../transport/response.ts";
import { createAdminHandler } from "./plane.ts";

/** A node with its admin API. All webhooks have this result. */
async function given(send?: WebhookClient["send"]) {
  const webhooks = send && { client: { send }, check: () => Promise.resolve(undefined) };
  const node: GivenPlane = await givenPlane({}, {}, undefined, undefined, undefined, webhooks);
  const { runtime, clock } = node;
  const { context } = node.plane;
  const handler = createAdminHandler({
    serving: () => ({ nodeId: 1, node: runtime, context, streams: node.plane.handle }),
    console: true,
    hostNames: [],
    gate: undefined,
    onError: (reason) => node.errors.push(reason),
  });
  const order = async (method: string, path: string) => {
    const request = new Request(`http://localhost/__ursula/${path}`, { method });
    const response = responseOf(await clock.until(handler(request)));
    return { status: response.status, body: await response.json() };
  };
  return {
    ...node,
    order,
    pass: (ms: number) => clock.until(pause(clock, ms)),
    async list(): Promise<SubscriptionStatus[]> {
      return (await order("GET", "subscriptions")).body.subscriptions;
    },
    async subscribe(path: string, more: object) {
      const body = JSON.stringify({ pattern: "*", ...more });
      const { status } = await node.ask("PUT", `${path}/__ds/subscriptions/s`, body);
      assert.equal(status, 201);
    },
  };
}

const WEBHOOK = { type: "webhook", webhook: { url: "https://example.com" } };

Deno.test("GET subscriptions shows the state of each one", async () => {
  const node = await given(() => Promise.resolve({ status: 500, body: undefined }));
  await node.subscribe("/v1/stream", WEBHOOK);
  await node.subscribe("/demo", { type: "pull-wake", wake_stream: "wake" });
  const quiet = await node.list();
  assert.deepEqual(quiet.map(({ bucket, id, state }) => [bucket, id, state]), [
    [null, "s", "idle"],
    ["demo", "s", "idle"],
  ]);
  for (const path of ["/v1/stream/a", "/v1/stream/demo/b"]) {
    assert.equal((await node.ask("PUT", path, "event")).status, 201);
  }
  await node.pass(900);
  const [webhook, pullWake] = await node.list();
  assert.ok(webhook !== undefined && pullWake !== undefined);
  const { next_attempt_at, oldest_event_ms, failing_since, ...rest } = webhook;
  assert.ok(Date.parse(next_attempt_at ?? "") > Date.parse(failing_since ?? ""));
  assert.ok(oldest_event_ms >= 900);
  assert.deepEqual(rest, {
    messages_lost: 0,
    last_lost_at: null,
    last_lost_stream: null,
    bucket: null,
    id: "s",
    type: "webhook",
    url: "https://example.com",
    creator: null,
    state: "failing",
    streams_pending: 1,
    messages_waiting: 1,
    messages_running: 0,
    holder: null,
    lease_until: null,
    last_error: "the receiver responded with status 500",
  });
  assert.match(pullWake.last_error ?? "", /wake stream .* does not exist/);

  const claim = JSON.stringify({ worker: "w" });
  await node.ask("PUT", "/v1/stream/demo/wake", undefined, { "content-type": "application/json" });
  assert.equal((await node.ask("POST", "/demo/__ds/subscriptions/s/claim", claim)).status, 200);
  const claimed = (await node.list())[1];
  assert.deepEqual([claimed?.holder, claimed?.next_attempt_at], ["w", null]);
  assert.ok(Date.parse(claimed?.lease_until ?? "") > 0);
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("GET subscriptions says why events fail, and how many were given up", async () => {
  const node = await given(() => Promise.resolve({ status: 401, body: undefined }));
  const failures = { dead_letter_stream: "failures/s", max_attempts: 3 };
  await node.subscribe("/v1/stream", { ...WEBHOOK, concurrency: 2, ...failures });
  assert.equal((await node.ask("PUT", "/v1/stream/a", "event")).status, 201);
  await node.pass(900);
  const [failing] = await node.list();
  assert.deepEqual(
    [failing?.state, failing?.streams_failing, failing?.last_error],
    ["failing", 1, "the receiver responded with status 401"],
  );
  await node.pass(10_000);
  const [over] = await node.list();
  assert.deepEqual([over?.state, over?.given_up, over?.last_error], ["idle", 1, null]);
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("POST subscriptions/resume sends webhooks again after a recovery", async () => {
  let sent = 0;
  const node = await given(() => {
    sent++;
    return Promise.resolve({ status: 200, body: new TextEncoder().encode('{"done":true}') });
  });
  await node.subscribe("/v1/stream", WEBHOOK);
  for (const { state } of node.groups) {
    state.recoveries.add({ formation: "f0000001", index: state.index, number: 1 });
  }
  await node.ask("PUT", "/v1/stream/a", "event");
  await node.pass(5_000);
  assert.equal(sent, 0);
  assert.equal((await node.list())[0]?.state, "paused");
  const report = async () => (await (await node.ask("GET", "/__ursula/metrics")).json());
  assert.match((await report()).warnings[0]?.message, /holds back .* of 1 subscription.* resume$/);

  const resumed = await node.order("POST", "subscriptions/resume");
  assert.deepEqual(resumed, {
    status: 200,
    body: { subscriptions: 1, recovered: true, beside: null },
  });
  await node.pass(1_000);
  assert.equal(sent, 1);
  assert.deepEqual((await report()).warnings, []);
  const again = await node.order("POST", "subscriptions/resume");
  assert.deepEqual(again.body, { subscriptions: 0, recovered: false, beside: null });
  await node.close();
});

Deno.test("POST webhook-key creates a key, and keeps the old public key", async () => {
  const node = await given();
  const keys = async () => {
    const { keys } = await (await node.ask("GET", "/v1/stream/__ds/jwks.json")).json();
    return keys.map(({ kid }: { kid: string }) => kid);
  };
  const [old] = await keys();
  const { body: { kid } } = await node.order("POST", "webhook-key");
  assert.notEqual(kid, old);
  assert.deepEqual(await keys(), [kid, old]);
  await node.close();
});

Deno.test("a retry takes the id of an event as its offset, at both addresses", async () => {
  const node = await given();
  await node.ask("PUT", "/demo");
  const settings = { type: "pull-wake", wake_stream: "wake", concurrency: 1 };
  await node.subscribe("/demo", { ...settings, dead_letter_stream: "failures" });
  const asked = await node.ask("POST", "/demo/__ds/subscriptions/s/retry", '{"from":"0~1"}');
  assert.equal(asked.status, 200);
  const ordered = await node.order("POST", "subscriptions/retry?bucket=demo&id=s&from=0~1");
  assert.equal(ordered.status, 200);
  await node.close();
});

Deno.test("an order to retry all letters is refused if it names an event", async () => {
  const node = await given();
  await node.ask("PUT", "/demo");
  const settings = { type: "pull-wake", wake_stream: "wake", concurrency: 1 };
  await node.subscribe("/demo", { ...settings, dead_letter_stream: "failures" });
  for (const [action, status] of [["retry", 400], ["retry-one", 200]]) {
    const path = `subscriptions/${action}?bucket=demo&id=s&event=a.0`;
    assert.equal((await node.order("POST", path)).status, status);
  }
  await node.close();
});
