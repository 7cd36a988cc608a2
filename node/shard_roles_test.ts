import * as fc from "fast-check";
import assert from "node:assert/strict";
import { journalOf, shardOf, usualLeaderOf } from "../shard/assignment.ts";
import type { Config } from "./config/mod.ts";
import { connectionWeightOf, ownersOf, type RolesConfig } from "./shard_roles.ts";

function clusterOf(nodes: number): Config["cluster"] {
  const peers = Array.from({ length: nodes }, (_, at) => ({ nodeId: at + 1 }));
  return { peers } as unknown as Config["cluster"];
}

const cluster = clusterOf(3);

Deno.test("ownersOf() gives groups to one in four shards, and to more in a cluster", () => {
  const owners = (more: Partial<RolesConfig>) =>
    [1, 2, 4, 5, 8, 9, 256].map((cores) => ownersOf({ cores, ...more }));
  assert.deepEqual(owners({}), [1, 1, 1, 2, 2, 3, 64]);
  assert.deepEqual(owners({ cluster }), [1, 1, 2, 2, 3, 4, 97]);
  assert.deepEqual(owners({ cluster, role: "reader" }), owners({}));
  assert.deepEqual(owners({ cluster, replicas: 1 }), owners({}));
  assert.equal(ownersOf({ cores: 256 }, 3), 3, "but to no more than there are journals");
  assert.equal(ownersOf({ cores: 256, raftGroupCount: 4 }), 4, "or groups");
});

Deno.test("ownersOf() is no multiple of 3 or 5 in a cluster, except with eight shards", () => {
  const owners = [3, 6, 7, 10, 12, 16, 20, 24, 32, 40].map((cores) => ownersOf({ cores, cluster }));
  assert.deepEqual(owners, [1, 2, 2, 4, 4, 7, 7, 11, 13, 16]);
  for (let cores = 1; cores <= 256; cores++) {
    const counts = [2, 3, 5, 6, 20].map((nodes) => ownersOf({ cores, cluster: clusterOf(nodes) }));
    const count = counts[0] ?? 0;
    assert.ok(counts.every((other) => other === count), `${cores} cores`);
    assert.ok((count % 3 > 0 && count % 5 > 0 || cores === 8) && count <= cores, `${cores} cores`);
    assert.ok(count >= Math.floor(3 * cores / 8), `${cores} cores`);
  }
});

Deno.test("with 3 or 5 voters, no owner leads much more than its even share", async () => {
  const cores = fc.integer({ min: 1, max: 128 }).filter((cores) => cores !== 8),
    groups = fc.integer({ min: 1, max: 1_024 });
  const isEven = (cores: number, raftGroupCount: number, voters: number) => {
    const { peers } = clusterOf(voters), nodes = peers.map(({ nodeId }) => nodeId);
    const owners = ownersOf({ cores, raftGroupCount, cluster: clusterOf(voters) });
    const all = [...Array(raftGroupCount).keys()];
    for (const led of Map.groupBy(all, (group) => usualLeaderOf(group, nodes)).values()) {
      const byOwner = Map.groupBy(led, (group) => shardOf(journalOf(group, owners), owners));
      const most = Math.max(...byOwner.values().map(({ length }) => length));
      assert.ok(most <= Math.ceil(led.length / owners) + 1, `${most} of ${led.length}`);
    }
  };
  await fc.assert(fc.property(cores, groups, fc.constantFrom(3, 5), isEven), { numRuns: 1_000 });
});

Deno.test("connectionWeightOf() gives fewer connections to shards with groups", () => {
  const percents = (cores: number, owners: number, more = {}) =>
    Array.from(
      { length: cores },
      (_, at) => Math.round(100 * connectionWeightOf(at, { cores, ...more }, owners)),
    );
  assert.deepEqual(percents(1, 1), [100]);
  assert.deepEqual(percents(2, 1), [50, 100]);
  assert.deepEqual(percents(2, 1, { cluster }), [25, 100]);
  assert.deepEqual(percents(4, 2, { cluster }), [10, 10, 100, 100]);
  assert.deepEqual(percents(8, 2), [0, 0, 100, 100, 100, 100, 100, 100]);
  assert.deepEqual(percents(6, 2), [25, 25, 100, 100, 100, 100]);
  assert.equal(percents(8, 1)[0], 0);
});
