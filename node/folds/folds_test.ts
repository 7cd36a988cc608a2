import assert from "node:assert/strict";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { openBucketOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import { type FoldRequest, Folds, settingsOf } from "./folds.ts";

const REQUEST: FoldRequest = { fold: "latest-by-key", storeEvery: 1, trims: false };

Deno.test("finish() sends a module to each group once, even if one of them has no leader", async () => {
  const { clock, shard, open } = await givenShard({ groupCount: 4 });
  const access = new LossyAccess(shard, clock);
  for (let group = 0; group < 4; group++) {
    await clock.until(access.submit(group, openBucketOf("demo")));
  }
  const streams = { findGroup: () => Promise.resolve(undefined) };
  const folds = new Folds(access, clock, streams, { check: () => Promise.reject() });
  const home = groupOf("demo", 4);
  const away = (home + 1) % 4;
  access.refuses = (group) => group === away;
  const module = { digest: "d", bytes: new Uint8Array(1_000) };
  const fold = { module, contentType: "text/plain" };
  const request = { fold, storeEvery: 1, trims: false };
  const result = await clock.until(folds.changeBucket("demo", request));
  assert.deepEqual(result, { unavailable: "outcome_unknown" });

  const finish = async () => {
    const [change] = shard.group(home).state.folds.unsettled();
    assert.ok(change !== undefined);
    access.sent.length = 0;
    await clock.until(folds.finish(change, module.bytes));
    return [...access.sent];
  };
  assert.deepEqual(await finish(), [`${away} fold_bucket`]);
  access.refuses = () => false;
  assert.deepEqual(await finish(), [`${away} fold_bucket`, `${home} settle_fold`]);
  assert.deepEqual(shard.group(home).state.folds.unsettled(), []);
  await clock.until(open.stop());
});

Deno.test("change() doesn't let an older leader drop a state that is the only copy", async () => {
  const settings = settingsOf(REQUEST);
  const outcomeOf = async (
    given: { isBucket: boolean; earliest: number; hasOlderNodes?: boolean },
    request: FoldRequest | undefined,
  ) => {
    const { isBucket, earliest, hasOlderNodes = true } = given;
    // An older leader accepts every change.
    const results = {
      state: { facts: { earliest }, folded: { settings, isBucket } },
      bucket_fold: { settings },
    };
    const access = {
      groupCount: 1,
      ask: (_group: number, name: keyof typeof results) => results[name],
      submit: () => Promise.resolve({ ok: "folding" }),
    } as unknown as GroupAccess;
    const streams = { findGroup: () => Promise.resolve(0) };
    const executor = { check: () => Promise.reject() };
    const folds = new Folds(access, new SimClock(), streams, executor, () => hasOlderNodes);
    return Object.values(await folds.change("demo/a", undefined, request)).join();
  };
  assert.equal(await outcomeOf({ isBucket: true, earliest: 9 }, REQUEST), "upgrade_unfinished");
  assert.equal(await outcomeOf({ isBucket: false, earliest: 9 }, undefined), "upgrade_unfinished");
  // These requests change nothing, or the fold can start again from the messages.
  assert.equal(await outcomeOf({ isBucket: false, earliest: 9 }, REQUEST), "folding");
  assert.equal(await outcomeOf({ isBucket: true, earliest: 9 }, undefined), "folding");
  assert.equal(await outcomeOf({ isBucket: true, earliest: 0 }, REQUEST), "folding");
  const upgraded = { isBucket: true, earliest: 9, hasOlderNodes: false };
  assert.equal(await outcomeOf(upgraded, REQUEST), "folding");
});
