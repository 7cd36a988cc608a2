import assert from "node:assert/strict";
import {
  allOf,
  DONE,
  givenSubscriptions,
  keysOf,
  LEASE_MS,
  workOf,
} from "../../tests/fixtures/subscriptions.ts";

const ID = "demo/workers";
const WEBHOOK = {
  delivery: "webhook",
  url: "https://hooks.example/",
  wakeStream: undefined,
} as const;

Deno.test("a wake event tells workers of new events, once per wake", async () => {
  const { clock, subscriptions, subscribe, write, claim, wakes, drive } =
    await givenSubscriptions();
  await subscribe(ID);
  const driver = drive();
  const events = async () => JSON.parse(`[${(await wakes()).slice(0, -1)}]`);
  await write("demo/a");
  await clock.run(1_000);
  const [event, ...others] = await events();
  assert.deepEqual([event.type, event.subscription_id, event.stream], ["wake", "workers", "a"]);
  assert.deepEqual(others, []);
  const work = workOf(await claim(ID));
  await write("demo/b");
  await clock.run(1_000);
  assert.equal((await events()).length, 1, "the worker can get them, too");
  await clock.until(subscriptions.acknowledge(ID, work.subscription, allOf(work), true));
  await clock.run(1_000);
  assert.deepEqual((await events()).map(({ stream }: { stream: string }) => stream), ["a", "b"]);
  driver.stop();
});

Deno.test("other workers are woken if one takes nothing, or stops before it has finished", async () => {
  const { clock, subscribe, write, claim, wakes, drive } = await givenSubscriptions();
  await subscribe(ID);
  const driver = drive();
  const count = async () => (await wakes()).match(/"wake"/g)?.length;
  await write("demo/a");
  await clock.run(1_000);
  assert.equal(await count(), 1);
  await clock.run(LEASE_MS);
  assert.equal(await count(), 2);
  assert.deepEqual(keysOf(await claim(ID)), ["demo/a"]);
  await clock.run(LEASE_MS - 1_000);
  assert.equal(await count(), 2);
  await clock.run(2_000);
  assert.equal(await count(), 3);
  assert.deepEqual(keysOf(await claim(ID)), ["demo/a"]);
  driver.stop();
});

Deno.test("a webhook that is done acknowledges what it contains, and no later events", async () => {
  const given = await givenSubscriptions();
  const { clock, sent, subscriptions, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOK);
  const driver = drive();
  given.receive = async () => {
    if (sent.length === 1) await write("demo/b");
    return DONE;
  };
  await write("demo/a");
  await clock.run(2_000);
  const paths = sent.map(({ streams }) => streams.map(({ path }) => path));
  assert.deepEqual(paths, [["a"], ["b"]]);
  const found = await clock.until(subscriptions.get(ID, 10));
  assert.ok("streams" in found && found.streams.every(({ acked, tail }) => acked === tail));
  await clock.run(2 * LEASE_MS);
  assert.equal(sent.length, 2);
  driver.stop();
});

Deno.test("a webhook that failed is sent again, after longer and longer pauses", async () => {
  const given = await givenSubscriptions();
  const { clock, sent, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOK);
  const driver = drive();
  const times: number[] = [];
  given.receive = () => {
    times.push(clock.monotonicMs());
    return times.length < 4 ? { status: 500, body: undefined } : DONE;
  };
  await write("demo/a");
  await clock.run(2 * LEASE_MS);
  const pauses = times.slice(1).map((ms, at) => Math.round((ms - (times[at] ?? 0)) / 1_000));
  assert.deepEqual(pauses, [1, 2, 4]);
  assert.ok(sent.every(({ streams }) => streams.length === 1));
  const { delivered, failed } = driver.facts();
  assert.deepEqual([delivered, failed], [1, 3]);
  driver.stop();
});

Deno.test("a receiver that calls back later keeps its lease, and gets no second webhook", async () => {
  const given = await givenSubscriptions();
  const { clock, sent, subscriptions, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOK);
  const driver = drive();
  given.receive = () => ({ status: 202, body: undefined });
  await write("demo/a");
  await clock.run(LEASE_MS * 0.9);
  assert.equal(sent.length, 1);
  const found = await clock.until(subscriptions.get(ID, 10));
  assert.ok("streams" in found);
  const result = await clock.until(
    subscriptions.acknowledge(ID, found.subscription, allOf(found), true),
  );
  assert.deepEqual(result, { hasMore: false });
  await clock.run(2 * LEASE_MS);
  assert.equal(sent.length, 1);
  driver.stop();
});

Deno.test("no webhook is sent while another cluster with the same data may send it", async () => {
  const { clock, sent, access, subscriptions, subscribe, write, drive } =
    await givenSubscriptions();
  await subscribe(ID, WEBHOOK);
  const otherLife: { id: string | undefined; isKnown: boolean } = { id: undefined, isKnown: false };
  const driver = drive(otherLife);
  await write("demo/a");
  await clock.run(1_000);
  Object.assign(otherLife, { id: "other", isKnown: true });
  await clock.run(1_000);
  assert.equal(sent.length, 0);
  const home = subscriptions.homeOf(ID);
  await clock.until(access.submit(home, { type: "resume", beside: "other" }));
  await clock.run(1_000);
  assert.equal(sent.length, 1);
  driver.stop();
});

Deno.test("stop() starts nothing new", async () => {
  const { clock, sent, subscribe, write, drive } = await givenSubscriptions();
  await subscribe(ID, WEBHOOK);
  const driver = drive();
  await clock.run(1_000);
  driver.stop();
  await write("demo/a");
  await clock.run(2 * LEASE_MS);
  assert.equal(sent.length, 0);
});
