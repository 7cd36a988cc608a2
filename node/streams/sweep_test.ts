import assert from "node:assert/strict";
import { COMMAND_VERSION } from "../../stream/mod.ts";
import { askNow, LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { followOlderRules, givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { Buckets } from "./buckets.ts";
import { Folds } from "../folds/folds.ts";
import { Forks } from "./forks.ts";
import { SubscriptionChanges } from "../subscriptions/changes.ts";
import { Sweep } from "./sweep.ts";

const SOURCE = keyIn(0, 2, "demo/source");
const FORK = keyIn(1, 2, "demo/fork");

/** @param version whose rules the groups follow; before 6, a bucket is created in several steps */
async function given(version = 5) {
  const { clock, shard } = await givenShard({ groupCount: 2 });
  followOlderRules(shard, version);
  const access = new LossyAccess(shard);
  const buckets = new Buckets(access, clock);
  const forks = new Forks(access, clock);
  const streams = streamsOf(access, clock, buckets, forks);
  await clock.until(buckets.create("demo"));
  await clock.until(streams.create(createOf(SOURCE), "refuse"));
  const folds = new Folds(access, clock, streams, { check: () => Promise.reject() });
  const subscriptions = new SubscriptionChanges(access, clock);
  const sweepOf = (ids: number[], log: (line: string) => void = assert.fail) => {
    const groups = ids.map((id) => shard.group(id));
    return new Sweep({
      access,
      clock,
      log,
      buckets,
      folds,
      forks,
      subscriptions,
      groups,
    });
  };
  const left = () =>
    [0, 1].map((group) => {
      const { intents, reservations, unlinks } = askNow(shard, group, "errands", {});
      const { state } = shard.group(group);
      const unsettled = [...state.subscriptions.all()].filter(({ isSettled }) => !isSettled);
      return intents.length + reservations.length + unlinks.length + unsettled.length +
        state.folds.unsettled().length;
    });
  const fork = () =>
    streams.create(createOf(FORK, { fork: { source: SOURCE, subOffset: 0 } }), "refuse");
  /** Drops all messages of a type during `work`. */
  const losing = async (type: string, work: () => Promise<unknown>, forMs = 100) => {
    access.loses = (_group, command) => command.type === type;
    work();
    await clock.run(forMs);
    access.loses = () => false;
  };
  return { clock, access, buckets, streams, folds, subscriptions, sweepOf, left, fork, losing };
}

Deno.test("the sweep finishes what a crash left of buckets and forks", async () => {
  const { clock, buckets, streams, sweepOf, left, fork, losing } = await given();
  await losing("settle_bucket", () => buckets.create("other"));
  await losing("link", fork, 11_000);
  assert.deepEqual(left().reduce((sum, count) => sum + count), 2);
  const sweep = sweepOf([0, 1]);
  await clock.run(2_500);
  assert.deepEqual(left(), [0, 0]);
  await losing("unlink", () => streams.delete({ type: "delete", key: FORK }));
  await losing("settle_bucket", () => buckets.delete("other"));
  assert.deepEqual(left().reduce((sum, count) => sum + count), 2);
  await clock.run(2_500);
  assert.deepEqual(left(), [0, 0]);
  sweep.stop();
});

Deno.test("the sweep tells groups of folds and subscriptions if a crash has kept somebody from it", async () => {
  const { clock, folds, subscriptions, sweepOf, left, losing } = await given(COMMAND_VERSION);
  const fold = { fold: "json-merge-patch", storeEvery: 1, trims: false } as const;
  const subscription = {
    type: "subscribe",
    id: "demo/workers",
    digest: "",
    delivery: "webhook",
    url: "http://127.0.0.1:1/",
    pattern: "**",
    leaseMs: 30_000,
    origin: "http://127.0.0.1:4437/demo",
    links: [],
  } as const;
  const unsubscribe = { type: "unsubscribe", id: subscription.id } as const;
  const sweep = sweepOf([0, 1]);
  for (const change of [subscription, unsubscribe]) {
    await losing("settle_fold", () => {
      return folds.changeBucket("demo", change === subscription ? fold : undefined);
    });
    await losing("settle_subscription", () => subscriptions.change(change));
    assert.deepEqual(left().reduce((sum, count) => sum + count), 2);
    await clock.run(2_500);
    assert.deepEqual(left(), [0, 0]);
  }
  sweep.stop();
});

Deno.test("the sweep looks after the groups it was given alone", async () => {
  const { clock, sweepOf, left, fork, losing } = await given();
  await losing("link", fork, 11_000);
  const elsewhere = sweepOf([0]);
  await clock.run(3_000);
  assert.deepEqual(left(), [0, 1]);
  elsewhere.stop();
  const here = sweepOf([1]);
  await clock.run(2_500);
  assert.deepEqual(left(), [0, 0]);
  here.stop();
});

Deno.test("the sweep leaves a reservation alone that is not overdue", async () => {
  const { clock, access, sweepOf, fork, losing } = await given();
  await losing("link", fork);
  const sweep = sweepOf([0, 1]);
  access.sent.length = 0;
  await clock.run(5_000);
  assert.deepEqual(access.sent, []);
  await clock.run(6_000);
  assert.deepEqual(access.sent, ["0 create", "1 link"]);
  sweep.stop();
});

Deno.test("the sweep leaves an intent alone that whoever began it may be about to finish", async () => {
  const { clock, access, buckets, sweepOf, left, losing } = await given();
  const sweep = sweepOf([0, 1]);
  await clock.run(800);
  await losing("settle_bucket", () => buckets.create("other"));
  access.sent.length = 0;
  await clock.run(1_000);
  assert.deepEqual(access.sent, [], "at the first look it may be of that moment");
  await clock.run(1_000);
  assert.deepEqual(left(), [0, 0]);
  sweep.stop();
});

Deno.test("stop() ends the sweeping, even from within one", async () => {
  const { clock, access, buckets, sweepOf, left, losing } = await given();
  await losing("settle_bucket", () => buckets.create("other"));
  const sweep = sweepOf([0, 1]);
  access.loses = (_group, { type }) => {
    if (type === "set_bucket") sweep.stop();
    return false;
  };
  await clock.run(2_500);
  assert.deepEqual(left(), [0, 0], "what was begun is finished");
  await losing("settle_bucket", () => buckets.create("another"));
  access.sent.length = 0;
  await clock.run(5_000);
  assert.deepEqual(access.sent, []);
});

Deno.test("the sweep logs an unexpected error, and goes on", async () => {
  const { clock, buckets, sweepOf, left, fork, losing } = await given();
  await losing("link", fork);
  const { removeLeftovers } = buckets;
  buckets.removeLeftovers = () => Promise.reject(new Error("a bug"));
  const lines: string[] = [];
  const sweep = sweepOf([0, 1], (line) => lines.push(line));
  await clock.run(3_000);
  assert.deepEqual(lines, ["cannot finish interrupted changes: a bug; will try again"]);
  buckets.removeLeftovers = removeLeftovers;
  await clock.run(60_000);
  assert.deepEqual(left(), [0, 0]);
  sweep.stop();
});
