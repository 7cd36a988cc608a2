import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import type { RaftStatus } from "../../raft/mod.ts";
import { openBucketOf } from "../../tests/fixtures/commands.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { StalledFollowers } from "./stalled_followers.ts";

type Follower = RaftStatus["others"][number];

/** The leader of a group with one follower, which has all of 100 entries. */
function given() {
  const clock = new SimClock();
  const sender = { steps: 0 };
  const stalled = new StalledFollowers(clock, sender);
  const leader = { leads: true, lastIndex: 100 };
  const follower = { id: "2.b", state: "replicate", match: 100, next: 101, silentMs: 10 };
  const group = {
    id: 7,
    get leads() {
      return leader.leads;
    },
    status: () => ({ lastIndex: leader.lastIndex, others: [follower as Follower] }),
  } as unknown as Group; // the parts that StalledFollowers uses
  /** Calls `change` every second, and returns what is known at the end. */
  const pass = async (seconds: number, change: (second: number) => void = () => {}) => {
    for (let second = 0; second < seconds; second++) {
      change(second);
      stalled.check(group);
      await clock.run(1_000);
    }
    return stalled.get(7, "2.b");
  };
  return { clock, sender, leader, follower, pass, stalled };
}

Deno.test("a follower that gets none of the waiting entries has stalled since the first one", async () => {
  const { clock, leader, pass } = given();
  assert.equal(await pass(60), undefined, "there is nothing to get");
  const sinceMs = clock.wallMs();
  leader.lastIndex += 3;
  assert.equal(await pass(30), undefined);
  assert.deepEqual(await pass(2), { entries: 3, sinceMs, ms: 31_000 });
});

Deno.test("a busy follower always lacks entries, and hasn't stalled", async () => {
  const { leader, follower, pass } = given();
  const found = await pass(120, () => {
    follower.match = leader.lastIndex - 50;
    leader.lastIndex += 1_000;
  });
  assert.equal(found, undefined);
});

Deno.test("a follower that catches up hasn't stalled, even if that takes long", async () => {
  const { leader, follower, pass } = given();
  leader.lastIndex = 1_000_000;
  const found = await pass(120, () => {
    leader.lastIndex += 1_000;
    follower.match += 1_010;
  });
  assert.equal(found, undefined);
});

Deno.test("a follower that falls further and further behind has stalled although it gets entries", async () => {
  const { leader, follower, pass } = given();
  const found = await pass(120, () => {
    leader.lastIndex += 1_000;
    follower.match += 400;
  });
  assert.equal(found?.entries, 72_000);
});

Deno.test("a follower that gets a RaftSnapshot only stalls if the transfer does", async () => {
  const { leader, follower, sender, pass, stalled } = given();
  leader.lastIndex += 3;
  follower.state = "snapshot";
  assert.equal(await pass(120, () => void sender.steps++), undefined);
  assert.equal(stalled.snapshotSteps(7, "2.b"), 120);
  assert.equal((await pass(32))?.entries, 3);
});

Deno.test("a follower that was down has time to catch up", async () => {
  const { leader, follower, pass } = given();
  leader.lastIndex += 3;
  follower.silentMs = 60_000;
  assert.equal(await pass(60), undefined, "it is down, which is another problem");
  follower.silentMs = 10;
  assert.equal(await pass(30), undefined);
  assert.equal((await pass(2))?.entries, 3);
});

Deno.test("a new leader counts the entries after the end of the follower's log", async () => {
  const { leader, follower, pass } = given();
  Object.assign(follower, { state: "probe", match: 0, next: 91 });
  assert.equal((await pass(32))?.entries, 10);
  leader.leads = false;
  assert.equal(await pass(1), undefined, "only leaders know");
});

Deno.test("a leader reports followers that have stalled", async () => {
  const shards = new GivenShards([1, 2, 3]);
  for (const id of [1, 2, 3]) await shards.start(id);
  // After the election, the group is moved to the first node.
  await shards.until(() => shards.at(1).group.leads && shards.at(1).group.ready);
  const stalled = () =>
    shards.at(1).open.shard.facts(0).followers.flatMap(({ member, stalled }) =>
      stalled ? [member] : []
    );
  // It has no room, so it gets no entries, but it still answers heartbeats.
  shards.at(3).group.acceptEntries(false);
  assert.ok("ok" in await shards.submit(openBucketOf("demo")));
  await shards.until(() => `${stalled()}` === "3.a");
  shards.at(3).group.acceptEntries(true);
  await shards.until(() => stalled().length === 0);
  await shards.stop();
});
