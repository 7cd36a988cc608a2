import assert from "node:assert/strict";
import { writeIdentity } from "../../storage/identity.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { DataDirectory } from "./data_directory.ts";

Deno.test("read() doesn't take a group that has moved to other nodes for an empty one", async () => {
  const shards = new GivenShards([1, 2]);
  for (const id of [1, 2]) await shards.startOnDisk(id);
  await shards.elected();
  await shards.until(() => {
    const { open, group } = shards.leader;
    void open.shard.orders.run(group, { order: "membership", voters: [2] });
    return shards.at(1).group.core.dropped;
  });
  const disk = shards.kill(1);
  const identity = {
    storeId: "a",
    formation: { id: COLD_FORMATION, members: ["1.a", "2.a"], unconfirmed: [] },
    clusterId: "c",
    nodeId: 1,
    groupCount: 1,
    journalCount: 1,
    isPartial: true,
    fsync: "always",
    clean: false,
    bootId: "",
    hasStarted: true,
  } as const;
  const { clock, random } = shards;
  await clock.until(writeIdentity(disk, "/data", identity));
  const found = await clock.until(DataDirectory.open("/data", { disk, random, log: () => {} }));
  assert.ok(found !== undefined);
  await assert.rejects(clock.until(found.read(0)), /has no data of group 0, which was on other/);
  found.close();
  await shards.stop();
});
