import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { decodeRequest } from "../cold/requests.ts";
import type { GroupOrder } from "./orders.ts";

const KEY = "demo/a";

/** Four nodes, all of them voters of a group with a stream. */
async function given(where: "on disk" | "in memory" = "on disk"): Promise<GivenShards> {
  const shards = new GivenShards([1, 2, 3, 4]);
  for (const id of [1, 2, 3, 4]) {
    await (where === "on disk" ? shards.startOnDisk(id) : shards.start(id));
  }
  await shards.elected();
  for (const command of [openBucketOf("demo"), createOf(KEY), appendOf(KEY, "x")]) {
    assert.ok("ok" in await shards.submit(command));
  }
  return shards;
}

/** Makes these nodes the only voters. */
async function setVoters(shards: GivenShards, voters: readonly number[]): Promise<void> {
  const order: GroupOrder = { order: "membership", voters };
  const members = voters.map((node) => `${node}.a`);
  await shards.until(() => {
    const { open, group } = shards.leader;
    void open.shard.orders.run(group, order);
    const { membership, commitIndex, membershipIndex } = group.status();
    return `${[...membership.voters].sort()}` === `${members}` && membershipIndex <= commitIndex &&
      membership.learners.length === 0;
  });
}

Deno.test("a removed replica drops its data, and doesn't found the group again", async () => {
  const shards = await given();
  await setVoters(shards, [2, 3, 4]);
  const removed = () => shards.at(1).group;
  const { term } = removed().status();
  await shards.until(() => removed().core.dropped);
  assert.equal(removed().state.hotBytes, 0);
  // All nodes that founded the cluster restart, but only the removed one is there at first.
  const disks = [1, 2, 3, 4].map((id) => shards.kill(id));
  await shards.startOnDisk(1, "a", disks[0]);
  await shards.clock.run(10_000);
  assert.ok(removed().core.dropped);
  assert.equal(removed().status().role, "follower");
  assert.ok(removed().status().term >= term, "it remembers its term");
  for (const id of [2, 3, 4]) await shards.startOnDisk(id, "a", disks[id - 1]);
  await shards.elected();
  assert.ok("ok" in await shards.submit(appendOf(KEY, "y")));
  await setVoters(shards, [1, 2, 3, 4]);
  await shards.settled();
  assert.equal(removed().state.hotBytes, shards.leader.group.state.hotBytes);
  assert.ok(!removed().core.dropped);
  // It has its data after the next restart, too.
  await shards.startOnDisk(1, "a", shards.kill(1));
  await shards.settled();
  assert.equal(removed().state.hotBytes, shards.leader.group.state.hotBytes);
  await shards.stop();
});

Deno.test("a replica that was down when it was removed learns of it, whoever is left", async () => {
  const shards = await given();
  const disk = shards.kill(1);
  await shards.elected();
  await setVoters(shards, [3, 4]);
  await shards.until(() => shards.at(2).group.core.dropped);
  // It only knows nodes 2, 3 and 4. One of them has dropped the group itself, and is enough.
  for (const id of [3, 4]) shards.kill(id);
  await shards.startOnDisk(1, "a", disk);
  await shards.until(() => shards.at(1).group.core.dropped);
  await shards.stop();
});

Deno.test("a removed replica keeps its objects until all voters have theirs, also in memory", async () => {
  const shards = await given("in memory");
  const { open, group } = shards.leader;
  const flush: GroupOrder = { order: "flush", key: KEY };
  assert.ok("flushedBytes" in await shards.clock.until(open.shard.orders.run(group, flush)));
  const { store } = shards.at(1);
  const objects = () => shards.clock.until(Array.fromAsync(store.list("")));
  while ((await objects()).length === 0) await shards.clock.run(100);
  shards.intercept = ({ to, request }, result) =>
    to === 4 && decodeRequest(request).ask === "whole"
      ? Promise.resolve({ failed: "unanswered" })
      : result();
  await setVoters(shards, [2, 3, 4]);
  await shards.clock.run(30_000);
  const removed = shards.at(1).group.core;
  assert.equal(removed.leaving, undefined);
  assert.equal((await objects()).length, 1);
  shards.intercept = (_call, result) => result();
  await shards.until(() => removed.dropped);
  while ((await objects()).length > 0) await shards.clock.run(100);
  await shards.stop();
});

Deno.test("a leader that is removed answers every append before it drops its data", async () => {
  const shards = await given();
  await shards.submit({ type: "resize", voters: 3, copies: 3 });
  await shards.clock.run(10_000);
  const { id, open: { shard }, group, member } = shards.leader;
  const { voters } = group.status().membership;
  const staying = voters.filter((voter) => voter !== member);
  assert.equal(group.changeMembership({ voters: staying, learners: [] }), undefined);
  let unanswered = 0;
  while (group.leads) {
    unanswered++;
    void shard.submit(0, appendOf(KEY, "y")).then(() => unanswered--);
    await shards.clock.run(1);
  }
  await shards.until(() => shards.at(id).group.core.dropped);
  await shards.clock.run(6_000);
  assert.equal(unanswered, 0);
  await shards.stop();
});

Deno.test("a replaced replica that comes back keeps its data while the group lacks a copy", async () => {
  const shards = await given();
  const disk = shards.kill(4);
  await shards.elected();
  await shards.startOnDisk(4, "b");
  const { open, group } = shards.leader;
  await shards.clock.until(open.shard.orders.run(group, { order: "learner", node: 4 }));
  // Its disk was only not mounted.
  shards.kill(4);
  await shards.clock.run(2_000);
  await shards.startOnDisk(4, "a", disk);
  await shards.clock.run(40_000);
  assert.ok(!shards.at(4).group.core.dropped);
  assert.deepEqual(shards.leader.group.guard.blockedRemovals, ["4.a"]);
  await shards.submit({ type: "resize", voters: 3, copies: 3 });
  await shards.until(() => shards.at(4).group.core.dropped);
  assert.deepEqual(shards.leader.group.guard.blockedRemovals, []);
  await shards.stop();
});

/** A group that should have one voter and a second copy, and two nodes that can keep that. */
async function givenTwoCopies(where?: "in memory") {
  const shards = await given(where);
  const { id, group, member } = shards.leader;
  const [old = 0, next = 0] = shards.nodeIds.filter((other) => other !== id);
  /** Asks for the leader as the only voter, with these learners. Returns whether that is accepted. */
  const keep = (...nodes: number[]) =>
    group.changeMembership({ voters: [member], learners: nodes.map((node) => `${node}.a`) }) ===
    undefined;
  await shards.submit({ type: "resize", voters: 1, copies: 2 });
  return { shards, old, next, keep };
}

Deno.test("a removed learner keeps its data while the only voter has no second copy", async () => {
  const { shards, old, next, keep } = await givenTwoCopies();
  await shards.until(() => keep(old, next));
  await shards.clock.run(1_000);
  const oldDisk = shards.kill(old);
  await shards.until(() => keep(next));
  const nextDisk = shards.kill(next);
  await shards.clock.run(2_000);
  await shards.startOnDisk(old, "a", oldDisk);
  await shards.clock.run(40_000);
  assert.ok(!shards.at(old).group.core.dropped);
  await shards.startOnDisk(next, "a", nextDisk);
  await shards.until(() => shards.at(old).group.core.dropped);
  await shards.stop();
});

Deno.test("a learner can only take the place of a copy once it has all objects", async () => {
  const { shards, old, next, keep } = await givenTwoCopies("in memory");
  const { open, group } = shards.leader;
  const flush: GroupOrder = { order: "flush", key: KEY };
  assert.ok("flushedBytes" in await shards.clock.until(open.shard.orders.run(group, flush)));
  shards.intercept = ({ to, request }, result) =>
    to === next && decodeRequest(request).ask === "whole"
      ? Promise.resolve({ failed: "unanswered" })
      : result();
  await shards.until(() => keep(old, next));
  for (let second = 0; second < 10; second++) {
    await shards.clock.run(1_000);
    assert.ok(!keep(next));
  }
  shards.intercept = (_call, result) => result();
  await shards.until(() => keep(next));
  await shards.stop();
});
