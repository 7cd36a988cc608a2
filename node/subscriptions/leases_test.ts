import assert from "node:assert/strict";
import type { Command } from "../../stream/mod.ts";
import {
  allOf,
  type GivenSubscriptions,
  givenSubscriptions,
  keysOf,
  LEASE_MS,
  workOf,
} from "../../tests/fixtures/subscriptions.ts";
import { leaseOf, type LeaseReference } from "./leases.ts";
import type { Work } from "./subscriptions.ts";

const ID = "demo/workers";
const PARALLEL = { parallel: { concurrency: 2 } };

function lease({ subscription, turn }: Work): LeaseReference {
  const found = leaseOf(subscription) ?? assert.fail("no lease");
  return { ...found, turn };
}

/** Acknowledges all that a worker got, and gives its stream back. */
function finish({ clock, subscriptions }: GivenSubscriptions, work: Work, wantsNext = false) {
  const end = { as: "done" } as const;
  return clock.until(
    subscriptions.leases.finish(ID, lease(work), allOf(work), end, wantsNext),
  );
}

Deno.test("each worker gets a stream of its own, and no more workers than `concurrency` get one", async () => {
  const given = await givenSubscriptions();
  const { subscribe, write, claim } = given;
  await subscribe(ID, PARALLEL);
  await write("demo/a", "demo/b", "demo/c");
  const [first, second] = [workOf(await claim(ID)), workOf(await claim(ID))];
  assert.equal(await claim(ID), "subscription_claimed");
  assert.deepEqual(await finish(given, first), { hasMore: true });
  const third = workOf(await claim(ID));
  const keys = [first, second, third].flatMap(keysOf).sort();
  assert.deepEqual(keys, ["demo/a", "demo/b", "demo/c"]);
  await finish(given, second);
  assert.deepEqual(await finish(given, third), { hasMore: false });
  assert.equal(await claim(ID), "subscription_idle");
});

Deno.test("finish() can return the next stream, which keeps the worker's place", async () => {
  const given = await givenSubscriptions();
  const { subscribe, write, claim } = given;
  await subscribe(ID, { parallel: { concurrency: 1 } });
  const keys = ["demo/a", "demo/b", "demo/c"];
  await write(...keys);
  // It tells the home of new events, which others would otherwise look for.
  const driver = given.drive();
  await given.clock.run(1_000);
  let work = workOf(await claim(ID));
  const got = [...keysOf(work)];
  while (got.length < keys.length) {
    const result = await finish(given, work, true);
    assert.ok("next" in result && result.next !== undefined, JSON.stringify(result));
    work = result.next;
    got.push(...keysOf(work));
    const others = got.length < keys.length ? "subscription_claimed" : "subscription_idle";
    assert.equal(await claim(ID), others);
  }
  assert.deepEqual(got.sort(), keys);
  assert.deepEqual(await finish(given, work, true), { hasMore: false });
  driver.stop();
});

Deno.test("a lease goes on to other streams of its group, but not for ever", async () => {
  const given = await givenSubscriptions();
  const { subscribe, write, claim, clock } = given;
  await subscribe(ID, { parallel: { concurrency: 1 } });
  const keys = Array.from({ length: 60 }, (_, at) => `demo/${at}`);
  await write(...keys);
  const driver = given.drive();
  await clock.run(1_000);
  const got: string[] = [], turns = new Map<number, number>();
  for (let work: Work | undefined = workOf(await claim(ID)); work !== undefined;) {
    const { generation } = work.subscription;
    turns.set(generation, (turns.get(generation) ?? 0) + 1);
    got.push(...keysOf(work));
    // Slow work lets the home extend the lease.
    if (got.length === 45) await clock.run(LEASE_MS / 5);
    const result = await finish(given, work, true);
    assert.ok("hasMore" in result, JSON.stringify(result));
    work = result.next;
  }
  assert.deepEqual(got.sort(), keys.sort());
  assert.equal(Math.max(...turns.values()), 11);
  assert.ok(turns.size < 12, `${turns.size} leases`);
  driver.stop();
});

Deno.test("a worker that asks for its next stream again, because no answer came, gets the same", async () => {
  const given = await givenSubscriptions();
  const { subscribe, write, claim, clock } = given;
  await subscribe(ID, { parallel: { concurrency: 1 } });
  await write(...Array.from({ length: 30 }, (_, at) => `demo/${at}`));
  const driver = given.drive();
  await clock.run(1_000);
  const work = workOf(await claim(ID));
  const results = [await finish(given, work, true)];
  await clock.run(LEASE_MS / 2);
  results.push(await finish(given, work, true));
  const [first, again] = results.map((result) =>
    "next" in result && result.next ? keysOf(result.next) : assert.fail(JSON.stringify(result))
  );
  assert.deepEqual(again, first);
  driver.stop();
});

Deno.test("heartbeat() with acks extends the lease, and keeps the stream", async () => {
  const { clock, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID, PARALLEL);
  await write("demo/a");
  const work = workOf(await claim(ID));
  for (let times = 0; times < 3; times++) {
    await clock.run(LEASE_MS * 0.8);
    const result = await clock.until(
      subscriptions.leases.heartbeat(ID, lease(work), allOf(work)),
    );
    assert.deepEqual(result, { hasMore: false });
  }
  await write("demo/a");
  assert.equal(await claim(ID), "subscription_idle");
});

Deno.test("heartbeat() is fenced if the lease expires before its acks are recorded", async () => {
  const { clock, access, subscriptions, subscribe, write, claim } = await givenSubscriptions();
  await subscribe(ID, PARALLEL);
  await write("demo/a");
  const work = workOf(await claim(ID));
  // The home extends the lease. The acks then take longer than the lease lasts.
  access.delayMs = (_, command) =>
    command.type === "ack" && command.acks.length > 0 ? 3 * LEASE_MS : 0;
  const beat = subscriptions.leases.heartbeat(ID, lease(work), allOf(work));
  await clock.run(2 * LEASE_MS);
  await clock.until(subscriptions.leases.expire(ID, lease(work)));
  const result = await clock.until(beat);
  assert.equal("refused" in result && result.refused, "subscription_fenced");
  assert.deepEqual(keysOf(workOf(await claim(ID))), ["demo/a"]);
});

Deno.test("expire() gives the stream to another worker, as one more attempt", async () => {
  const given = await givenSubscriptions();
  const { clock, subscriptions, subscribe, write, claim } = given;
  await subscribe(ID, PARALLEL);
  await write("demo/a");
  const late = workOf(await claim(ID, "first"));
  await clock.until(subscriptions.leases.expire(ID, lease(late)));
  assert.equal(await claim(ID, "second"), "subscription_idle", "the lease hasn't run out");
  await clock.run(LEASE_MS + 1);
  await clock.until(subscriptions.leases.expire(ID, lease(late)));
  const next = workOf(await claim(ID, "second"));
  assert.deepEqual(next.streams.map(({ key, attempt }) => [key, attempt]), [["demo/a", 2]]);
  const result = await finish(given, late);
  assert.equal("refused" in result && result.refused, "subscription_fenced");
  assert.deepEqual(await finish(given, next), { hasMore: false });
});

Deno.test("a stream is offered again if the outcome of its offer was unknown", async () => {
  const given = await givenSubscriptions();
  const { subscribe, write, claim, access, clock, subscriptions } = given;
  await subscribe(ID, PARALLEL);
  await write("demo/a");
  const driver = given.drive();
  await clock.run(1_000);
  // The group applies the offer, and then loses its leader.
  let offers = 0;
  const isOffer = (command: Command) => command.type === "offer_streams" && command.generation > 0;
  access.refuses = (_, command) => isOffer(command) && offers++ > 0;
  access.forgets = (_, command) => isOffer(command);
  assert.ok("unavailable" in await clock.until(subscriptions.claim(ID, "worker")));
  access.refuses = access.forgets = () => false;
  await clock.run(2 * LEASE_MS);
  assert.deepEqual(keysOf(workOf(await claim(ID))), ["demo/a"]);
  driver.stop();
});
