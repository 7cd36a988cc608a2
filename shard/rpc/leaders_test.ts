import assert from "node:assert/strict";
import { Leaders, LEARNED_MS_MAX, NO_NODE, sharedLeaders } from "./leaders.ts";

const GROUP = 2;

function given() {
  const table = sharedLeaders(4);
  return { owner: new Leaders(table), shard: new Leaders(table) };
}

Deno.test("every shard knows the leader that its owner has published, without expiry", () => {
  const { owner, shard } = given();
  assert.equal(shard.nodeOf(GROUP, 0), NO_NODE);
  for (const node of [3, 2 ** 31, 2 ** 32 - 1]) {
    owner.publish(GROUP, `${node}.store`);
    assert.deepEqual([shard.nodeOf(GROUP, 1e9), shard.nodeOf(1, 1e9)], [node, NO_NODE]);
  }
  owner.publish(GROUP, undefined);
  assert.equal(shard.nodeOf(GROUP, 0), NO_NODE);
});

Deno.test("a group without a replica here learns its leader from replies, and forgets it", () => {
  const { shard } = given();
  shard.confirm(GROUP, 3, 100);
  assert.equal(shard.nodeOf(GROUP, 99 + LEARNED_MS_MAX), 3);
  assert.equal(shard.nodeOf(GROUP, 100 + LEARNED_MS_MAX), NO_NODE);
});

Deno.test("a refusal overrides the table for a moment, and only in its own shard", () => {
  const { owner, shard } = given();
  owner.publish(GROUP, "3.store");
  shard.doubt(GROUP, 1, 0);
  assert.equal(shard.nodeOf(GROUP, 0), 3, "another node has refused");
  shard.doubt(GROUP, 3, 0);
  assert.deepEqual([shard.nodeOf(GROUP, 1), owner.nodeOf(GROUP, 1)], [NO_NODE, 3]);
  assert.equal(shard.nodeOf(GROUP, LEARNED_MS_MAX), 3);
});

Deno.test("a new entry of the table replaces what a shard has learned at once", () => {
  const { owner, shard } = given();
  owner.publish(GROUP, "3.store");
  shard.confirm(GROUP, 2, 0);
  assert.equal(shard.nodeOf(GROUP, 1), 2);
  owner.publish(GROUP, "1.store");
  assert.equal(shard.nodeOf(GROUP, 1), 1);
  owner.publish(GROUP, "3.store");
  assert.equal(shard.nodeOf(GROUP, 1), 3, "also if the earlier leader is back");
});
