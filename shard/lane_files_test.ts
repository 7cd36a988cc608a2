import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { GivenShards } from "../tests/fixtures/shards.ts";
import { isLong } from "../tests/long.ts";

/** A journal of `GivenShards` stores its commit index after about five such messages. */
const MESSAGE_BYTES = isLong ? 250_000 : 16_000;
const MESSAGES = 50;

Deno.test("a member of a cluster that was killed applies most of its log while it reads it", async () => {
  const stage = new GivenShards([1, 2, 3]);
  for (const id of stage.nodeIds) await stage.startOnDisk(id);
  await stage.elected();
  await stage.submit(openBucketOf("demo"));
  await stage.submit(createOf("demo/s"));
  const text = "x".repeat(MESSAGE_BYTES);
  for (let count = 0; count < MESSAGES; count++) await stage.submit(appendOf("demo/s", text));
  const id = stage.nodeIds.find((id) => id !== stage.leader.id) ?? assert.fail();
  const { group } = await stage.startOnDisk(id, "a", stage.kill(id));
  const { firstIndex, lastIndex } = group.status(), inMemory = lastIndex + 1 - firstIndex;
  assert.ok(lastIndex > MESSAGES && inMemory <= 10, `${inMemory} of ${lastIndex} are in memory`);
  await stage.stop();
});
