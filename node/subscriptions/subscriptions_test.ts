import assert from "node:assert/strict";
import {
  allOf,
  givenSubscriptions,
  keysOf,
  LEASE_MS,
  workOf,
} from "../../tests/fixtures/subscriptions.ts";

const ID = "demo/workers";

Deno.test("claim() gives one worker everything new, and nothing to others", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  assert.equal(await claim(ID), "subscription_not_found");
  await subscribe(ID);
  assert.equal(await claim(ID), "subscription_idle");
  await write("demo/a", "demo/b", "other/c");
  const work = workOf(await claim(ID, "first"));
  assert.deepEqual(keysOf(work), ["demo/a", "demo/b"]);
  assert.equal(await claim(ID, "second"), "subscription_claimed");
  const found = await clock.until(subscriptions.get(ID, 10));
  assert.equal("subscription" in found && found.subscription?.worker, "first");
});

Deno.test("acknowledge() with `done` ends the lease, so that another worker can go on", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID);
  await write("demo/a");
  const { subscription, streams } = workOf(await claim(ID, "first"));
  await write("demo/b");
  const acks = allOf({ subscription, streams, more: false });
  const result = await clock.until(subscriptions.acknowledge(ID, subscription, acks, true));
  assert.deepEqual(result, { hasMore: true });
  assert.deepEqual(keysOf(await claim(ID, "second")), ["demo/b"]);
});

Deno.test("acknowledge() without `done` extends the lease", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID);
  await write("demo/a", "demo/b");
  const work = workOf(await claim(ID, "first"));
  const [ack = assert.fail()] = allOf(work);
  await clock.run(LEASE_MS * 0.8);
  const result = await clock.until(
    subscriptions.acknowledge(ID, work.subscription, [ack], false),
  );
  assert.deepEqual(result, { hasMore: false });
  await clock.run(LEASE_MS * 0.8);
  assert.equal(await claim(ID, "second"), "subscription_claimed");
  await clock.run(LEASE_MS * 0.3);
  const next = workOf(await claim(ID, "second"));
  assert.deepEqual([...allOf(next), ack].map(({ key }) => key).sort(), ["demo/a", "demo/b"]);
});

Deno.test("acknowledge() refuses a worker whose lease has gone to another", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID);
  await write("demo/a");
  const late = workOf(await claim(ID, "first"));
  await clock.run(LEASE_MS + 1);
  const next = workOf(await claim(ID, "second"));
  for (const isDone of [false, true]) {
    const result = await clock.until(
      subscriptions.acknowledge(ID, late.subscription, allOf(late), isDone),
    );
    assert.equal("refused" in result && result.refused, "subscription_fenced");
  }
  const found = await clock.until(subscriptions.get(ID, 10));
  assert.ok("streams" in found);
  assert.ok(found.streams.every(({ acked, tail }) => acked < tail), "nothing is acknowledged");
  const result = await clock.until(
    subscriptions.acknowledge(ID, next.subscription, allOf(next), true),
  );
  assert.deepEqual(result, { hasMore: false });
});

Deno.test("get() lists streams with new events first, and says whether there are more", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID, { links: ["demo/a", "demo/x"] });
  await write("demo/a");
  const { subscription, ...work } = workOf(await claim(ID));
  const acks = allOf({ subscription, ...work });
  await clock.until(subscriptions.acknowledge(ID, subscription, acks, true));
  await write("demo/b");
  for (const [limit, keys, more] of [[1, 1, true], [3, 3, false]] as const) {
    const found = await clock.until(subscriptions.get(ID, limit));
    assert.ok("streams" in found);
    assert.equal(found.streams[0]?.key, "demo/b");
    assert.deepEqual([found.streams.length, found.more], [keys, more]);
  }
});

Deno.test("all() lists the subscriptions of one bucket", async () => {
  const { clock, subscriptions, subscribe } = await givenSubscriptions();
  for (const id of ["demo/b", "demo/a", "demos/c", "/d"]) await subscribe(id);
  for (const [bucket, ids] of [["demo", ["demo/a", "demo/b"]], ["", ["/d"]]] as const) {
    const found = await clock.until(subscriptions.all(bucket));
    assert.deepEqual(Array.isArray(found) && found.map(({ id }) => id), ids);
  }
});
