import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import { pause } from "../../io/mod.ts";
import { groupOf } from "../../shard/mod.ts";
import type { Command } from "../../stream/mod.ts";
import { accessTo, LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { followOlderRules, givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { Buckets } from "./buckets.ts";
import { Folds } from "../folds/folds.ts";
import { Listings } from "./listing.ts";

const GROUPS = 5;
const HOME = groupOf("demo", GROUPS);
const OTHERS = [0, 1, 2, 3, 4].filter((group) => group !== HOME);
const KEYS = OTHERS.map((group) => keyIn(group, GROUPS, "demo/s"));

async function given() {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  const access = new LossyAccess(shard, clock);
  const buckets = new Buckets(access, clock);
  const streams = streamsOf(access, clock, buckets);
  const make = (key: string, source?: string) => {
    const fork = source === undefined ? undefined : { source, subOffset: 0 };
    return streams.create(createOf(key, { fork }), "make");
  };
  /** Groups that have the bucket. */
  const knowing = () =>
    [0, 1, 2, 3, 4].filter((group) => shard.group(group).state.bucket("demo") !== undefined);
  return { clock, shard, access, buckets, streams, make, knowing };
}

/** What was sent, without the groups. */
function types({ sent }: LossyAccess): string[] {
  return sent.splice(0).map((line) => line.split(" ")[1] ?? "");
}

Deno.test("a group learns of a bucket with its first stream there, and creates others alone", async () => {
  const { clock, access, make, knowing } = await given();
  const [first = "", second = ""] = KEYS;
  assert.ok("ok" in await clock.until(make(first)));
  assert.deepEqual(types(access), ["intend_bucket", "create"]);
  assert.deepEqual(knowing(), [HOME, groupOf(first, GROUPS)].sort());
  assert.ok("ok" in await clock.until(make(`${keyIn(groupOf(first, GROUPS), GROUPS, "demo/t")}`)));
  assert.deepEqual(types(access), ["create"]);
  assert.ok("ok" in await clock.until(make(second)));
  assert.deepEqual(types(access), ["intend_bucket", "create"]);
});

Deno.test("deleting a bucket visits the groups that had streams of it", async () => {
  const { clock, access, buckets, streams, make } = await given();
  const [first = ""] = KEYS;
  await clock.until(make(first));
  await clock.until(streams.delete({ type: "delete", key: first }));
  access.sent.length = 0;
  assert.deepEqual(await clock.until(buckets.delete("demo")), { ok: "deleted" });
  assert.deepEqual(access.sent, [
    `${HOME} intend_bucket`,
    `${HOME} set_bucket`,
    `${groupOf(first, GROUPS)} set_bucket`,
    `${HOME} settle_bucket`,
  ]);
});

Deno.test("a fork needs no more steps in a group that doesn't know the bucket", async () => {
  const { clock, access, make } = await given();
  const [source = "", fork = ""] = KEYS;
  await clock.until(make(source));
  access.sent.length = 0;
  assert.ok("ok" in await clock.until(make(fork, source)));
  assert.deepEqual(types(access), ["reserve", "create", "link"]);
});

Deno.test("a late first stream is not created once its bucket was deleted", async () => {
  const { clock, shard, access, buckets, streams, make } = await given();
  const [key = ""] = KEYS;
  let late: Command | undefined;
  access.loses = (_group, command) => {
    if (command.type !== "create") return false;
    late = command;
    return true;
  };
  void make(key);
  await clock.run(10);
  access.loses = () => false;
  assert.deepEqual(await clock.until(buckets.delete("demo")), { ok: "deleted" });
  assert.ok(late !== undefined);
  const result = await clock.until(shard.submit(groupOf(key, GROUPS), late));
  assert.deepEqual(result, { refused: "bucket_not_found" });
  const refused = await clock.until(streams.create(createOf(key), "refuse"));
  assert.deepEqual(refused, { refused: "bucket_not_found" });
});

Deno.test("groups with older rules have buckets, streams and forks beside those with new ones", async () => {
  for (let older = 0; older < 2 ** GROUPS; older++) {
    const { clock, shard, access, buckets, streams, make } = await given();
    for (const id of [0, 1, 2, 3, 4].filter((id) => older & 2 ** id)) {
      followOlderRules({ groups: [id], group: () => shard.group(id) }, 5);
    }
    const [source = "", fork = "", another = ""] = KEYS;
    assert.ok("ok" in await clock.until(make(source)), `${older}`);
    const folds = new Folds(access, clock, streams, { check: () => Promise.reject() });
    const fold = { fold: "json-merge-patch", storeEvery: 1, trims: false } as const;
    assert.ok("ok" in await clock.until(folds.changeBucket("demo", fold)), `${older}`);
    for (const made of [make(fork, source), make(another)]) {
      assert.ok("ok" in await clock.until(made), `${older}`);
    }
    for (const key of [source, another]) {
      const { state } = shard.group(groupOf(key, GROUPS));
      assert.equal(state.folds.buckets.get("demo")?.settings?.fold, fold.fold, `${older}`);
    }
    const listings = new Listings(accessTo(shard));
    assert.deepEqual(await listings.describe("demo"), {
      bucket: "demo",
      streams: 3,
      bytes: 0,
      retention: undefined,
    });
    const page = { prefix: "", after: "", limit: 10 };
    assert.deepEqual(await listings.buckets(page), { items: ["demo"], hasMore: false });
    assert.deepEqual(await clock.until(buckets.delete("demo")), { refused: "bucket_not_empty" });
    for (const key of [fork, source, another]) {
      await clock.until(streams.delete({ type: "delete", key }));
    }
    assert.deepEqual(await clock.until(buckets.delete("demo")), { ok: "deleted" });
    const refused = await clock.until(streams.create(createOf(source), "refuse"));
    assert.deepEqual(refused, { refused: "bucket_not_found" });
  }
});

const request = fc.record({
  action: fc.constantFrom("make", "make", "put", "drop", "create", "delete"),
  key: fc.nat(KEYS.length - 1),
  atMs: fc.nat(40),
});

Deno.test("whatever happens at once, streams are in a bucket that exists and that its home can delete", async () => {
  const property = fc.property(
    fc.array(request, { minLength: 2, maxLength: 12 }),
    fc.array(fc.nat(12), { minLength: 1, maxLength: 20 }),
    async (requests, delays) => {
      const { clock, shard, access, buckets, streams, make, knowing } = await given();
      let sent = 0;
      access.delayMs = () => delays[sent++ % delays.length] ?? 0;
      await clock.until(Promise.all(requests.map(async ({ action, key: at, atMs }) => {
        const key = KEYS[at] ?? "";
        await pause(clock, atMs);
        if (action === "make") await make(key);
        else if (action === "put") await streams.create(createOf(key), "refuse");
        else if (action === "drop") await streams.delete({ type: "delete", key });
        else await buckets[action]("demo");
      })));
      const view = shard.group(HOME).state.bucket("demo");
      assert.equal(view?.intent, undefined);
      for (const group of knowing()) {
        const known = shard.group(group).state.bucket("demo");
        assert.equal(known?.phase, "open");
        assert.ok(group === HOME || view?.groups?.includes(group), `${group} is not a member`);
      }
      // All that is left can be deleted.
      for (const key of KEYS) await clock.until(streams.delete({ type: "delete", key }));
      await clock.until(buckets.delete("demo"));
      assert.deepEqual(knowing(), []);
    },
  );
  await fc.assert(property, { numRuns: isLong ? 1000 : 40 });
});
