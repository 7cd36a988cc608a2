import assert from "node:assert/strict";
import { groupOf, type ResultOf } from "../../shard/mod.ts";
import { COMMAND_VERSION, SINCE } from "../../stream/mod.ts";
import { askNow, LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { followOlderRules, givenShard } from "../../tests/fixtures/shard.ts";
import { Buckets } from "../streams/buckets.ts";
import { Folds } from "../folds/folds.ts";
import { Forks } from "../streams/forks.ts";
import { Sweep } from "../streams/sweep.ts";
import { type SubscriptionChange, SubscriptionChanges } from "./changes.ts";

const GROUPS = 3;

/** @param version whose rules the groups follow */
async function givenRules(version: number) {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  followOlderRules(shard, version);
  const access = new LossyAccess(shard, clock);
  const buckets = new Buckets(access, clock);
  const changes = new SubscriptionChanges(access, clock);
  const submit = async (command: SubscriptionChange) => {
    await clock.run(10);
    const result = await clock.until(changes.change(command));
    if (version < SINCE.localLinks) await clock.until(tellAllGroups(command.id));
    else assert.ok("created" in result, JSON.stringify(result));
    await clock.run(10);
  };
  /** Completes a change in the way that the logs of these versions have it. */
  const tellAllGroups = async (id: string) => {
    const { subscription, links } = find(id), home = groupOf(id, GROUPS);
    const { version, revision, settings: { pattern } } = subscription ?? assert.fail();
    for (const group of shard.groups) {
      await shard.submit(group, {
        type: "open_cursors",
        id,
        version,
        revision,
        home,
        pattern,
        links,
      });
    }
    await shard.submit(home, { type: "settle_subscription", id, revision });
  };
  const subscribe = (id: string, pattern?: string, links: string[] = []) =>
    submit({
      type: "subscribe",
      id,
      digest: id,
      delivery: "webhook",
      url: "http://127.0.0.1:1/",
      pattern,
      leaseMs: 30_000,
      origin: "http://127.0.0.1:4437/shop",
      links,
    });
  const find = (id: string): ResultOf<"subscription"> =>
    askNow(shard, groupOf(id, GROUPS), "subscription", { id });
  const left = (...ids: string[]) => ids.filter((id) => find(id).subscription !== undefined);
  const create = () => clock.until(buckets.create("shop"));
  const remove = () => clock.until(buckets.delete("shop"));
  const sweep = async (meanwhile: () => Promise<unknown> = () => clock.run(3_500)) => {
    const forks = new Forks(access, clock);
    const streams = streamsOf(access, clock, buckets, forks);
    const folds = new Folds(access, clock, streams, { check: () => Promise.reject() });
    const groups = [0, 1, 2].map((id) => shard.group(id));
    const subscriptions = changes;
    const sweep = new Sweep({
      access,
      clock,
      log: (line) => assert.fail(line),
      buckets,
      folds,
      forks,
      subscriptions,
      groups,
    });
    await meanwhile();
    sweep.stop();
  };
  return { clock, shard, access, buckets, subscribe, find, left, create, remove, sweep };
}

type Given = () => ReturnType<typeof givenRules>;

/** Tests the present rules, and those before a bucket ended with its subscriptions. */
function test(name: string, run: (given: Given) => Promise<void>): void {
  for (const version of [5, COMMAND_VERSION]) {
    Deno.test(`${name} (command version ${version})`, () => run(() => givenRules(version)));
  }
}

/** In different groups, some of them that of the bucket. */
const IDS = ["a", "b", "c", "d", "e"].map((name) => `shop/${name}`);

test("subscriptions go with their bucket, and those of others stay", async (given) => {
  const { subscribe, left, create, remove } = await given();
  await create();
  for (const id of [...IDS, "shopping/a"]) await subscribe(id, "**");
  await subscribe("/own", "shop/**");
  const others = { "/all": "**", "/orders": "*/orders", "/other": "other/**", "/default": "shop" };
  for (const [id, pattern] of Object.entries(others)) await subscribe(id, pattern);
  assert.deepEqual(await remove(), { ok: "deleted" });
  const stay = ["shopping/a", ...Object.keys(others)];
  assert.deepEqual(left(...IDS, "/own", ...stay), stay);
});

test("a subscription with streams of several buckets only loses those of the bucket", async (given) => {
  const { subscribe, find, create, remove } = await given();
  await create();
  await subscribe("/both", undefined, ["mine/a", "shop/a", "shop/b"]);
  assert.deepEqual(await remove(), { ok: "deleted" });
  assert.deepEqual(find("/both").links, ["mine/a"]);
});

test("a bucket with streams keeps its subscriptions when somebody tries to delete it", async (given) => {
  const { clock, access, buckets, subscribe, left, create, remove, sweep } = await given();
  await create();
  for (const id of IDS) await subscribe(id, "**");
  const streams = streamsOf(access, clock, buckets);
  assert.ok("ok" in await clock.until(streams.create(createOf("shop/orders"), "refuse")));
  assert.deepEqual(await remove(), { refused: "bucket_not_empty" });
  await sweep();
  assert.deepEqual(left(...IDS), IDS);
});

test("a subscription can be older than its bucket, and be created again after its end", async (given) => {
  const { subscribe, left, create, remove, sweep } = await given();
  for (const id of IDS) await subscribe(id, "**");
  await create();
  assert.deepEqual(left(...IDS), IDS);
  await remove();
  assert.deepEqual(left(...IDS), []);
  const again = IDS.map((id) => `${id}2`);
  for (const id of again) await subscribe(id, "**");
  await sweep();
  await create();
  await sweep();
  assert.deepEqual(left(...again), again);
});

for (const next of ["the sweep", "the next create waits for the sweep, which"]) {
  test(`${next} deletes what a crash has left of a bucket's subscriptions`, async (given) => {
    const { clock, access, buckets, subscribe, left, create, sweep } = await given();
    await create();
    for (const id of IDS) await subscribe(id, "**");
    access.loses = (_group, { type }) => type === "unsubscribe";
    // It never ends.
    void buckets.delete("shop");
    await clock.run(100);
    assert.deepEqual(left(...IDS), IDS);
    access.loses = () => false;
    if (next === "the sweep") await sweep();
    else await sweep(async () => assert.deepEqual(await create(), { ok: "created" }));
    assert.deepEqual(left(...IDS), []);
  });
}
