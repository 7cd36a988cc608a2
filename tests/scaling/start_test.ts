import assert from "node:assert/strict";
import type { StoredGroup } from "../../storage/types.ts";
import { appendOf, createOf, openBucketOf } from "../fixtures/commands.ts";
import { givenShard } from "../fixtures/shard.ts";

const SETUP = { directory: "/data", groupCount: 1, journalCount: 1 };

/** Returns how many bytes of entries are in memory when a journal with this many appends was read. */
async function bytesAtStart(appends: number): Promise<number> {
  const { clock, disk, shard } = await givenShard(SETUP);
  await clock.until(shard.submit(0, openBucketOf("demo")));
  await clock.until(shard.submit(0, createOf("demo/a")));
  for (let left = appends; left > 0; left -= 1_000) {
    const batch = Array.from({ length: 1_000 }, () => shard.submit(0, appendOf("demo/a", "event")));
    await clock.until(Promise.all(batch));
  }
  let bytes = 0;
  const onLog = (_log: unknown, stored: ReadonlyMap<number, StoredGroup> | undefined) => {
    for (const { payload } of stored?.get(0)?.entries ?? []) bytes += payload.end - payload.start;
  };
  const again = { ...SETUP, hasStarted: true, disk: disk.crash(), clock, onLog };
  const second = await givenShard(again);
  const tail = second.shard.read(0, { key: "demo/a", from: "now", maxBytes: 0, touch: false });
  assert.ok("plan" in tail && tail.plan.from === appends * "event".length);
  return bytes;
}

Deno.test("a start doesn't need more memory for a longer journal", async () => {
  const [few, many] = [await bytesAtStart(1_000), await bytesAtStart(10_000)];
  assert.ok(many <= few, `${many} bytes instead of ${few}`);
});
