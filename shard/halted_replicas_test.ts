/** Disks of a majority are put back to an earlier state, and the others elect a leader without them. */

import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { GivenShards } from "../tests/fixtures/shards.ts";
import type { SimDisk } from "../tests/sim/disk.ts";

const KEY = "demo/a";

/**
 * Three nodes that have confirmed an append, and copies of their disks from before. Node 2 is the one
 * that keeps its data.
 */
async function given(): Promise<{ shards: GivenShards; copies: SimDisk[] }> {
  const shards = new GivenShards([1, 2, 3]);
  for (const id of [1, 2, 3]) await shards.startOnDisk(id);
  await shards.elected();
  for (const command of [openBucketOf("demo"), createOf(KEY)]) await shards.submit(command);
  await shards.settled();
  const copies = [1, 3].map((id) => shards.at(id).disk.copy());
  assert.ok("ok" in await shards.submit(appendOf(KEY, "confirmed")));
  await shards.settled();
  await shards.clock.run(2_000);
  return { shards, copies };
}

/** Nodes 1 and 3 continue from the copies. */
async function putBack(shards: GivenShards, copies: readonly SimDisk[]): Promise<void> {
  for (const id of [1, 3]) shards.kill(id);
  for (const [at, id] of [1, 3].entries()) await shards.startOnDisk(id, "a", copies[at]);
  // The first leader may lose to the other node before it has committed anything.
  do await shards.elected(); while (!("ok" in await shards.submit(appendOf(KEY, "another"))));
}

async function halts(shards: GivenShards, hash: string): Promise<void> {
  await shards.until(() => shards.at(2).group.core.halted !== undefined);
  const { group } = shards.at(2);
  assert.equal(group.core.halted, "lost_elsewhere");
  await shards.clock.run(5_000);
  assert.equal(group.state.stateHash(), hash, "it still has the append");
  assert.equal(group.status().role, "follower");
}

Deno.test("a replica that hung keeps what the others have lost, also after restarts", async () => {
  const { shards, copies } = await given();
  const hash = shards.at(2).group.state.stateHash();
  shards.cut = (from, to) => from === 2 || to === 2;
  await putBack(shards, copies);
  shards.cut = () => false;
  await halts(shards, hash);
  for (let restart = 0; restart < 2; restart++) {
    await shards.startOnDisk(2, "a", shards.kill(2));
    await halts(shards, hash);
  }
  assert.ok("ok" in await shards.submit(appendOf(KEY, "more")), "the others go on");
  shards.kill(2);
  await shards.stop();
});

Deno.test("a replica that was down keeps what the others have lost", async () => {
  const { shards, copies } = await given();
  const hash = shards.at(2).group.state.stateHash();
  const disk = shards.kill(2);
  await putBack(shards, copies);
  await shards.startOnDisk(2, "a", disk);
  await halts(shards, hash);
  shards.kill(2);
  await shards.stop();
});

Deno.test("a replica keeps what the others have lost if they only have a RaftSnapshot for it", async () => {
  const { shards, copies } = await given();
  const hash = shards.at(2).group.state.stateHash();
  const disk = shards.kill(2);
  await putBack(shards, copies);
  for (const id of [1, 3]) {
    const { open, group } = shards.at(id);
    await shards.settled();
    await shards.clock.until(open.shard.orders.run(group, { order: "snapshot" }));
  }
  for (const id of [1, 3]) await shards.startOnDisk(id, "a", shards.kill(id));
  await shards.elected();
  await shards.startOnDisk(2, "a", disk);
  await halts(shards, hash);
  await shards.startOnDisk(2, "a", shards.kill(2));
  await halts(shards, hash);
  shards.kill(2);
  await shards.stop();
});

Deno.test("a replica that lacks what it has confirmed stops, and its node goes on", async () => {
  const { shards, copies } = await given();
  const { id } = shards.leader;
  const other = id === 1 ? 3 : 1;
  // It is back before the leader has noticed that it was gone.
  shards.kill(other);
  await shards.startOnDisk(other, "a", copies[other === 1 ? 0 : 1]);
  await shards.until(() => shards.at(other).group.core.halted !== undefined);
  assert.equal(shards.at(other).group.core.halted, "lost_here");
  shards.kill(other);
  await shards.stop();
});
