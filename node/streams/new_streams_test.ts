import assert from "node:assert/strict";
import type { Watcher } from "../../group/mod.ts";
import { Feeds, groupOf } from "../../shard/mod.ts";
import { sliceOf } from "../../stream/mod.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { fanOutOf } from "../../tests/fixtures/fan_out.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { NewStreams } from "./new_streams.ts";

const GROUPS = 3;

/** Knows who watches the groups. */
class WatchedAccess extends LossyAccess {
  readonly watchers = new Set<Watcher>();
  /** A group without a leader. */
  leaderless: number | undefined;
  /** As on a node of a cluster. */
  readonly continues = true;

  override read(...[group, request, watcher]: Parameters<LossyAccess["read"]>) {
    if (group === this.leaderless) return { unavailable: "no_leader" } as const;
    if (watcher !== undefined) this.watchers.add(watcher);
    return super.read(group, request, watcher);
  }

  override unwatch(...[group, key, watcher]: Parameters<LossyAccess["unwatch"]>): void {
    this.watchers.delete(watcher);
    super.unwatch(group, key, watcher);
  }
}

/** Notes what a reader of new streams hears. */
async function given() {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  const access = new WatchedAccess(shard);
  for (const group of shard.groups) {
    for (const bucket of ["demo", "other"]) {
      await clock.until(access.submit(group, openBucketOf(bucket)));
    }
  }
  const fanOut = fanOutOf(clock);
  const newStreams = new NewStreams(new Feeds(access, fanOut), GROUPS, clock, fanOut);
  const follow = async (bucket: string) => {
    const heard: string[] = [];
    const leave = await clock.until(newStreams.follow(bucket, {
      onCreated: (key) => heard.push(key),
      onLost: () => heard.push("lost"),
    }));
    return { heard, leave };
  };
  const create = async (...keys: string[]) => {
    for (const key of keys) {
      const result = await clock.until(access.submit(groupOf(key, GROUPS), createOf(key)));
      assert.ok("ok" in result, JSON.stringify(result));
    }
    await clock.run(10);
  };
  /** What happens if this node's replicas no longer hear from a leader. */
  const lose = () => {
    for (const group of shard.groups) shard.group(group).endWatches();
  };
  return { clock, follow, create, lose, access };
}

const KEYS = ["demo/a", "demo/b", "demo/c", "demo/d"];

Deno.test("readers hear of each new stream of their bucket, in all groups", async () => {
  const { follow, create, access } = await given();
  const readers = [await follow("demo"), await follow("demo")];
  await create(...KEYS, "other/a");
  for (const { heard, leave } of readers) {
    assert.deepEqual(heard, KEYS);
    leave();
  }
  await create("demo/later");
  assert.deepEqual(readers.map(({ heard }) => heard.length), [4, 4]);
  assert.equal(access.watchers.size, 0, "nothing is watched without readers");
});

Deno.test("readers that come back after a loss hear of new streams again", async () => {
  const { clock, follow, create, lose } = await given();
  const first = await follow("demo");
  await create("demo/a");
  lose();
  await clock.run(10);
  assert.deepEqual(first.heard, ["demo/a", "lost"]);
  const second = await follow("demo");
  await create("demo/b", "demo/c", "demo/d");
  assert.deepEqual(second.heard, ["demo/b", "demo/c", "demo/d"]);
  assert.equal(first.heard.length, 2);
  second.leave();
});

Deno.test("readers are told to come again after a loss, even if other nodes could go on", async () => {
  const { clock, follow, lose } = await given();
  const { heard } = await follow("demo");
  lose();
  await clock.run(10);
  assert.deepEqual(heard, ["lost"]);
});

Deno.test("readers are told to come again if names are missing in an event", async () => {
  const { clock, follow, access } = await given();
  const { heard } = await follow("demo");
  const [watcher = assert.fail()] = access.watchers;
  watcher({ from: 0, to: 300_000, slices: undefined, closed: false, ended: false });
  await clock.run(0);
  assert.deepEqual([heard, access.watchers.size], [["lost"], 0]);
});

Deno.test("readers are told to come again if a group is lost while they wait for another", async () => {
  const { clock, follow, lose, access } = await given();
  const late = Promise.withResolvers<void>();
  const read = access.read.bind(access);
  access.read = (...args) => args[0] > 0 ? read(...args) : late.promise.then(() => read(...args));
  clock.setTimer(5, lose);
  clock.setTimer(10, late.resolve);
  const { heard } = await follow("demo");
  await clock.run(0);
  assert.deepEqual(heard, ["lost"]);
});

Deno.test("readers hear of new streams in a group that had no leader before they came", async () => {
  const { follow, create, access } = await given();
  access.leaderless = groupOf("demo/a", GROUPS);
  const early = await follow("demo");
  access.leaderless = undefined;
  const later = await follow("demo");
  await create(...KEYS);
  assert.deepEqual(later.heard, KEYS);
  assert.ok(!early.heard.includes("demo/a"), "it finds the stream when it connects again");
  early.leave();
  const last = await follow("demo");
  await create("demo/e");
  assert.deepEqual([later.heard.at(-1), last.heard.at(-1)], ["demo/e", "demo/e"]);
  for (const { leave } of [later, last]) leave();
  assert.equal(access.watchers.size, 0);
});

Deno.test("readers who came while a group had no leader are soon told to come again", async () => {
  const { clock, follow, access } = await given();
  const complete = await follow("other");
  access.leaderless = groupOf("demo/a", GROUPS);
  const early = await follow("demo");
  await clock.run(3_000);
  assert.deepEqual([early.heard, complete.heard], [["lost"], []]);
  complete.leave();
  assert.equal(access.watchers.size, 0);
});

Deno.test("readers are told to come again if names were dropped before their turn", async () => {
  const { clock, follow, access } = await given();
  const { heard } = await follow("demo");
  const [watcher = assert.fail()] = access.watchers;
  const names = new TextEncoder().encode("demo/a\n".repeat(20_000));
  watcher({ from: 0, to: names.length, slices: [sliceOf(names)], closed: false, ended: false });
  await clock.run(0);
  assert.deepEqual(heard, ["lost"]);
});
