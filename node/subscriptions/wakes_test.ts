import assert from "node:assert/strict";
import {
  allOf,
  DONE,
  type GivenSubscriptions,
  givenSubscriptions,
  keysOf,
  LEASE_MS,
  workOf,
} from "../../tests/fixtures/subscriptions.ts";
import { leaseOf } from "./leases.ts";

const ID = "demo/workers";
const PARALLEL = { parallel: { concurrency: 2 } };
const WEBHOOKS = {
  ...PARALLEL,
  delivery: "webhook",
  url: "https://hooks.example/",
  wakeStream: undefined,
} as const;

/** The stream of each webhook, and how often it was tried. */
function attempts({ sent }: GivenSubscriptions): [path: string | undefined, attempt?: number][] {
  return sent.map(({ streams: [stream] }) => [stream?.path, stream?.attempt]);
}

Deno.test("the stream of a worker that has stopped goes to another one after its lease", async () => {
  const { clock, subscribe, write, claim, wakes, drive } = await givenSubscriptions();
  await subscribe(ID, PARALLEL);
  const driver = drive();
  await write("demo/a");
  await clock.run(1_000);
  assert.match(await wakes(), /^{[^{]*"stream":"a"[^{]*},$/);
  workOf(await claim(ID));
  await clock.run(LEASE_MS - 1_000);
  assert.equal(await claim(ID), "subscription_idle");
  await clock.run(2_000);
  assert.equal((await wakes()).match(/"wake"/g)?.length, 2, "workers are told");
  const { streams } = workOf(await claim(ID));
  assert.deepEqual(streams.map(({ key, attempt }) => [key, attempt]), [["demo/a", 2]]);
  driver.stop();
});

Deno.test("workers are woken as long as there are streams and places for more of them", async () => {
  const { clock, subscriptions, subscribe, write, claim, wakes, drive } =
    await givenSubscriptions();
  await subscribe(ID, PARALLEL);
  const driver = drive();
  const count = async () => (await wakes()).match(/"wake"/g)?.length ?? 0;
  await write("demo/a");
  await clock.run(1_000);
  const first = workOf(await claim(ID));
  await write("demo/b", "demo/c");
  await clock.run(1_000);
  const before = await count();
  assert.ok(before > 1);
  const second = workOf(await claim(ID));
  await clock.run(1_000);
  assert.equal(await count(), before, "both places are taken");
  const lease = leaseOf(first.subscription) ?? assert.fail();
  await clock.until(
    subscriptions.leases.finish(ID, lease, allOf(first), { as: "done" }),
  );
  await clock.run(1_000);
  assert.equal(await count(), before + 1);
  const third = workOf(await claim(ID));
  const keys = [first, second, third].flatMap(keysOf).sort();
  assert.deepEqual(keys, ["demo/a", "demo/b", "demo/c"]);
  driver.stop();
});

Deno.test("a webhook that fails is sent again later, and others aren't delayed", async () => {
  const given = await givenSubscriptions();
  const { clock, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOKS);
  const driver = drive();
  given.receive = ({ streams: [stream] }) =>
    stream?.path === "a" && stream.attempt === 1 ? { status: 500, body: undefined } : DONE;
  await write("demo/a", "demo/b", "demo/c");
  await clock.run(500);
  assert.deepEqual(attempts(given).sort(), [["a", 1], ["b", 1], ["c", 1]]);
  await clock.run(LEASE_MS * 2);
  assert.deepEqual(attempts(given).slice(3), [["a", 2]]);
  driver.stop();
});

Deno.test("a receiver that is down counts as no attempt, and gets one request at a time", async () => {
  const given = await givenSubscriptions();
  const { clock, sent, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOKS);
  const driver = drive();
  given.receive = () => ({ status: 503, body: undefined });
  await write("demo/a", "demo/b", "demo/c");
  await clock.run(60_000);
  const tries = sent.length;
  assert.ok(tries >= 4 && tries <= 10, `${tries} requests in a minute`);
  given.receive = () => DONE;
  await clock.run(60_000);
  const later = attempts(given).slice(tries).sort();
  assert.deepEqual(later, [["a", 1], ["b", 1], ["c", 1]]);
  driver.stop();
});

Deno.test("a receiver that answers late keeps its stream", async () => {
  const given = await givenSubscriptions();
  const { clock, subscribe, write, drive } = given;
  await subscribe(ID, WEBHOOKS);
  const driver = drive();
  given.receive = () =>
    new Promise((resolve) => clock.setTimer(1.5 * LEASE_MS, () => resolve(DONE)));
  await write("demo/a");
  await clock.run(4 * LEASE_MS);
  assert.deepEqual(attempts(given), [["a", 1]]);
  driver.stop();
});
