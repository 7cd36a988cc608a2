/** How workers notice that their subscription doesn't work any more. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../../protocol/admin/api.ts";
import type { SubscriptionStatus } from "../../../protocol/admin/schemas/subscriptions.ts";
import { fresh, serve } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";

const api = serve();
const JSON_TYPE = "application/json";
let made = 0;

/** A pull-wake subscription of one stream. */
class Subscription {
  readonly id = `sub-${++made}`;
  readonly source = fresh();
  readonly wakes = fresh();

  async create(): Promise<void> {
    const body = {
      type: "pull-wake",
      streams: [this.source.replace("/v1/stream/", "")],
      wake_stream: this.wakes.replace("/v1/stream/", ""),
      lease_ttl_ms: 600_000,
    };
    const path = `/v1/stream/__ds/subscriptions/${this.id}`;
    assertStatus(await api.put(path, JSON_TYPE, JSON.stringify(body)), 201);
  }

  async delete(): Promise<void> {
    assertStatus(await api.delete(`/v1/stream/__ds/subscriptions/${this.id}`), 204);
  }

  post(action: string, body: unknown, token = "") {
    const path = `/v1/stream/__ds/subscriptions/${this.id}/${action}`;
    return api.post(path, JSON_TYPE, JSON.stringify(body), { authorization: `Bearer ${token}` });
  }

  /** Returns its status from the admin API. */
  async status(): Promise<SubscriptionStatus> {
    const response = await fetch(api.server.adminUrl + ADMIN_PATHS.subscriptions);
    const { subscriptions } = await response.json() as { subscriptions: SubscriptionStatus[] };
    const found = subscriptions.find(({ id }) => id === this.id);
    assert.ok(found);
    return found;
  }
}

const WAKE_STREAMS: readonly [string, RegExp, (path: string) => Promise<unknown>][] = [
  ["is missing", /not exist/, () => Promise.resolve()],
  ["is not JSON", /content type/i, (path) => api.put(path, "text/plain")],
  [
    "is closed",
    /closed/,
    (path) => api.put(path, JSON_TYPE, undefined, { "stream-closed": "true" }),
  ],
];

for (const [what, problem, make] of WAKE_STREAMS) {
  Deno.test(`workers are woken after replacing a wake stream that ${what}`, async () => {
    const subscription = new Subscription();
    const { source, wakes } = subscription;
    await make(wakes);
    await subscription.create();
    await api.put(source, JSON_TYPE, '{"n":1}');
    await eventually(async () => (await subscription.status()).state === "failing", "it fails");
    assert.match((await subscription.status()).last_error ?? "", problem);
    await api.delete(wakes);
    assertStatus(await api.put(wakes, JSON_TYPE), 201);
    await eventually(async () => (await api.get(wakes)).text !== "[]", "there is a wake event");
    assertStatus(await subscription.post("claim", { worker: "w" }), 200);
    assert.equal((await subscription.status()).last_error, null);
  });
}

Deno.test("a worker can't acknowledge events of a deleted subscription, even if it is created again", async () => {
  const subscription = new Subscription();
  const { source, wakes } = subscription;
  await api.put(wakes, JSON_TYPE);
  await subscription.create();
  await api.put(source, JSON_TYPE, '{"n":1}');
  const claim = await subscription.post("claim", { worker: "w" });
  assertStatus(claim, 200);
  const { wake_id, generation, token, streams } = JSON.parse(claim.text);
  const acks = [{ stream: streams[0].path, offset: streams[0].tail_offset }];
  const acknowledge = async (action: string) => {
    const { status, text } = await subscription.post(action, { wake_id, generation, acks }, token);
    return [status, JSON.parse(text).error.code];
  };
  await subscription.delete();
  assert.deepEqual(await acknowledge("ack"), [404, "SUBSCRIPTION_NOT_FOUND"]);
  assert.deepEqual(await acknowledge("release"), [404, "SUBSCRIPTION_NOT_FOUND"]);
  await subscription.create();
  assert.deepEqual(await acknowledge("ack"), [409, "FENCED"]);
  await api.append(source, JSON_TYPE, '{"n":2}');
  const next = await subscription.post("claim", { worker: "w" });
  assertStatus(next, 200);
  assert.ok(JSON.parse(next.text).generation > generation);
  assert.equal(JSON.parse(next.text).streams[0].acked_offset, streams[0].tail_offset);
  assert.deepEqual(await acknowledge("ack"), [409, "FENCED"]);
});

Deno.test("a subscription with webhooks can't be claimed", async () => {
  const source = fresh();
  const path = "/v1/stream/__ds/subscriptions/hooked";
  const webhook = { url: `${api.url}/no-receiver` };
  const streams = [source.replace("/v1/stream/", "")];
  const described = JSON.stringify({ type: "webhook", webhook, streams });
  assertStatus(await api.put(path, JSON_TYPE, described), 201);
  const claim = async () => {
    const { status, text } = await api.post(`${path}/claim`, JSON_TYPE, '{"worker":"w"}');
    return [status, JSON.parse(text).error.code];
  };
  assert.deepEqual(await claim(), [400, "INVALID_REQUEST"]);
  await api.put(source, JSON_TYPE, '{"n":1}');
  assert.deepEqual(await claim(), [400, "INVALID_REQUEST"]);
});
