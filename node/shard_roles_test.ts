import assert from "node:assert/strict";
import type { Config } from "./config/mod.ts";
import { connectionWeightOf, journalsNotice, ownersOf, type RolesConfig } from "./shard_roles.ts";

const cluster = { peers: [1, 2, 3].map((nodeId) => ({ nodeId })) } as unknown as Config["cluster"];

Deno.test("ownersOf() gives groups to one in four shards, and to more in a cluster", () => {
  const owners = (more: Partial<RolesConfig>) =>
    [1, 2, 4, 5, 8, 9, 256].map((cores) => ownersOf({ cores, ...more }));
  assert.deepEqual(owners({}), [1, 1, 1, 2, 2, 3, 64]);
  assert.deepEqual(owners({ cluster }), [1, 1, 1, 2, 3, 3, 96]);
  assert.deepEqual(owners({ cluster, role: "reader" }), owners({}));
  assert.deepEqual(owners({ cluster, replicas: 1 }), owners({}));
  assert.equal(ownersOf({ cores: 256 }, 3), 3, "but to no more than there are journals");
  assert.equal(ownersOf({ cores: 256, raftGroupCount: 4 }), 4, "or groups");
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
  assert.deepEqual(percents(8, 2), [0, 0, 100, 100, 100, 100, 100, 100]);
  assert.deepEqual(percents(6, 2), [25, 25, 100, 100, 100, 100]);
  assert.equal(percents(8, 1)[0], 0);
});

Deno.test("journalsNotice() only warns if a new data directory would help", () => {
  assert.match(journalsNotice({ cores: 32 }, 1) ?? "", /only 1 of .* 32 cores instead of 8,/);
  assert.equal(journalsNotice({ cores: 4, cluster }, 1), undefined);
  assert.equal(journalsNotice({ cores: 2 }, 8), undefined);
  assert.equal(journalsNotice({ cores: 32, raftGroupCount: 4 }, 4), undefined);
  assert.equal(journalsNotice({ cores: 32, cluster, role: "reader" }, 1), undefined);
});
