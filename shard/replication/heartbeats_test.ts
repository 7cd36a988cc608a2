import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";

const KEY = "demo/a";

/** Three nodes with an empty stream. */
async function given(): Promise<GivenShards> {
  const shards = new GivenShards([1, 2, 3]);
  for (const id of shards.nodeIds) await shards.start(id);
  await shards.elected();
  for (const command of [openBucketOf("demo"), createOf(KEY)]) {
    assert.ok("ok" in await shards.submit(command));
  }
  await shards.settled();
  return shards;
}

Deno.test("an idle group keeps its leader, which can read without asking", async () => {
  const shards = await given();
  const { leader } = shards;
  const { term } = leader.group.status();
  for (let looks = 0; looks < 20; looks++) {
    await shards.clock.run(250);
    const request = { key: KEY, from: "now", maxBytes: 0, touch: false } as const;
    assert.ok(!(leader.open.shard.read(0, request) instanceof Promise), "it has a lease");
  }
  assert.deepEqual([shards.leader, leader.group.status().term], [leader, term]);
  await shards.stop();
});

Deno.test("a node that returns to an idle group drops entries that were never committed", async () => {
  const shards = await given();
  const { clock, leader: old } = shards;
  shards.cut = (from, to) => from === old.id || to === old.id;
  for (const text of ["never ", "committed "]) {
    old.open.shard.propose(0, appendOf(KEY, text), () => {});
  }
  await clock.run(100);
  assert.ok(old.group.status().lastIndex > old.group.status().commitIndex);
  await shards.until(() => !old.group.leads);
  await shards.elected();
  for (const text of ["a", "b", "c", "d"]) {
    assert.ok("ok" in await shards.submit(appendOf(KEY, text)));
  }
  await clock.run(3_000);
  shards.cut = () => false;
  await shards.settled();
  assert.equal(old.group.state.streams.get(KEY)?.tail, 4);
  // This compares the states.
  await shards.stop();
});
