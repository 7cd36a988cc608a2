import assert from "node:assert/strict";
import * as fc from "fast-check";
import { SUBSCRIPTIONS_MAX } from "../../stream/subscriptions/subscriptions.ts";
import { bearer } from "../../tests/fixtures/tokens.ts";
import { GuardedNode } from "../../tests/http/guarded_node.ts";
import { Callers } from "./callers.ts";
import { SubscriptionSlots } from "./subscriptions.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };
const PATH = "/v1/stream/__ds/subscriptions";

function requestsOf(node: GuardedNode, token: object, address?: string) {
  const headers = { "content-type": "application/json", ...token };
  const body = JSON.stringify({ type: "pull-wake", pattern: "jobs/*", wake_stream: "bot/wakes" });
  const request = (method: string, id: string) => {
    return {
      method,
      path: `${PATH}/${id}`,
      headers,
      body: method === "PUT" ? body : undefined,
      address,
    };
  };
  return {
    begin: (id: string) => node.begin(request("PUT", id)),
    put: async (id: string) => (await node.read(request("PUT", id))).status,
    delete: (id: string) => node.read(request("DELETE", id)),
  };
}

async function userOf(node: GuardedNode, sub: string, claims = {}) {
  return requestsOf(node, { authorization: `Bearer ${await node.sign({ sub, ...claims })}` });
}

Deno.test("each user has a limit of subscriptions, with all their tokens", async () => {
  await using node = await GuardedNode.start();
  node.allow({}, { ...ALL, limits: { subscriptions: 3 } });
  const kim = await userOf(node, "kim"), sam = await userOf(node, "sam");
  for (const id of ["a", "b", "c"]) assert.equal(await kim.put(id), 201);
  const refused = await node.given.clock.until(
    (await userOf(node, "kim", { jti: "2" })).begin("d"),
  );
  assert.deepEqual(
    [refused.status, (await refused.json()).error],
    [409, {
      code: "subscription_limit",
      message: "this user has reached its quota of subscriptions, 3: delete one",
    }],
  );
  assert.equal(await kim.put("a"), 200, "one that exists can be confirmed");
  assert.equal(await sam.put("d"), 201);
  await kim.delete("a");
  assert.equal(await kim.put("e"), 201);
  const { subscriptions } = JSON.parse((await node.prepare("GET", PATH)).text);
  assert.deepEqual(
    subscriptions.map((one: { creator: string }) => one.creator),
    Array(4).fill("login"),
  );
});

Deno.test("requests at the same time create as many subscriptions as the limit allows", async () => {
  await using node = await GuardedNode.start({ limits: { subscriptions: 5 } });
  node.allow({ backend: ALL });
  const backend = requestsOf(node, bearer("backend"));
  const ids = ["a", "a", "a", ...Array.from({ length: 40 }, (_, n) => `s${n}`)];
  const responses = await node.given.clock.until(Promise.all(ids.map(backend.begin)));
  const count = (wanted: number) => responses.filter(({ status }) => status === wanted).length;
  assert.deepEqual([201, 200, 409].map(count), [5, 2, 36]);
});

Deno.test("take() keeps the limit in whatever order counts and creations end", async () => {
  await fc.assert(
    fc.property(fc.scheduler(), fc.integer({ min: 1, max: 3 }), async (order, most) => {
      let own = 0;
      // A count can be out of date by the time that it arrives.
      const places = new SubscriptionSlots(() =>
        order.schedule(Promise.resolve({ exists: false, bytes: 0, own, home: { own, all: own } }))
      );
      const create = () => order.schedule(Promise.resolve()).then(() => ({ number: ++own }));
      await order.waitFor(
        Promise.all(Array.from("abcde", (id) => places.take(id, "kim", most, create))),
      );
      assert.equal(own, most);
    }),
  );
});

Deno.test("each address has its own subscriptions if pages share a token", async () => {
  await using node = await GuardedNode.start();
  node.allow({ pages: { ...ALL, limits: { subscriptions: 1, per_address: true } } });
  const from = (address: string) => requestsOf(node, bearer("pages"), address);
  assert.equal(await from("10.0.0.1").put("a"), 201);
  assert.equal(await from("10.0.0.1").put("b"), 409);
  assert.equal(await from("10.0.0.2").put("b"), 201);
});

Deno.test("only users have a limit of subscriptions by default, and none lifts it", async () => {
  await using node = await GuardedNode.start();
  const { clock, plane: { context: { gate } } } = node.given;
  const limitOf = async (token: string) => {
    const credentials = await gate?.identify(new Headers({ authorization: token }));
    assert.ok(typeof credentials === "object");
    const { subscriptionsMax, isLimited } = new Callers(clock, {}).identityOf(credentials);
    assert.equal(isLimited, false, "appends don't have to pass the limiter");
    return subscriptionsMax;
  };
  node.allow({ backend: ALL }, ALL);
  assert.equal(await limitOf(`Bearer ${await node.sign({ sub: "kim" })}`), SUBSCRIPTIONS_MAX);
  assert.equal(await limitOf(bearer("backend").authorization), Infinity);
  node.allow({}, { ...ALL, limits: { subscriptions: "none" } });
  assert.equal(await limitOf(`Bearer ${await node.sign({ sub: "kim" })}`), Infinity);
});

Deno.test("a caller that has filled a group doesn't get the places that are left for others", async () => {
  const places = new SubscriptionSlots((_id, creator) => {
    const own = creator === "greedy" ? SUBSCRIPTIONS_MAX : 0;
    return Promise.resolve({ exists: false, bytes: 0, own, home: { own, all: SUBSCRIPTIONS_MAX } });
  });
  const take = (creator: string) => places.take("/a", creator, Infinity, () => Promise.resolve({}));
  assert.equal(await take("greedy"), "fair_share");
  assert.deepEqual(await take("modest"), {});
});
