import assert from "node:assert/strict";
import { DiskError } from "../../io/mod.ts";
import { ClusterStage } from "./cluster_stage.ts";

Deno.test("a disk error while a starting node asks the others is reported as what it is", async () => {
  const stage = new ClusterStage();
  const { clock } = stage;
  await stage.start();
  const node = stage.node(2);
  node.kill();
  await clock.run(5_000);
  await stage.create(stage.node(1), "bucket/a");
  await clock.run(5_000);
  for (const other of [1, 3]) stage.node(other).pause();
  const starting = node.start();
  await clock.run(200);
  // The starting node still waits for node 3 when it notes that node 1 has written.
  node.disk.failAt("open", 1);
  stage.node(1).resume();
  await clock.until(starting);
  assert.ok(node.fatal instanceof DiskError);
  assert.match(node.fatal.message, /identity/);
});
