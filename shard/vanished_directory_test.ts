/** A single shard whose data directory vanishes. */

import assert from "node:assert/strict";
import type { Command } from "../stream/mod.ts";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { ALWAYS } from "../tests/fixtures/parking.ts";
import { givenShard } from "../tests/fixtures/shard.ts";

const GONE = { unavailable: "overloaded", isDirectoryGone: true };
const KEY = "demo/a";
const SEGMENT_BYTES = 65_536;

/** A shard with one stream, which has one byte. */
async function givenStream(more: Parameters<typeof givenShard>[0] = {}) {
  const given = await givenShard({ directory: "/data", segmentBytes: SEGMENT_BYTES, ...more }),
    { clock, shard } = given;
  const submit = (command: Command) => clock.until(shard.submit(0, command));
  for (const command of [openBucketOf("demo"), createOf(KEY), appendOf(KEY, "x")]) {
    assert.ok("ok" in await submit(command));
  }
  return { ...given, submit };
}

/** The length of the stream. */
async function tailOf({ clock, shard }: Awaited<ReturnType<typeof givenShard>>): Promise<number> {
  const request = { key: KEY, from: "now", maxBytes: 0, touch: false } as const;
  const result = await clock.until(Promise.resolve(shard.read(0, request)));
  return "plan" in result ? result.plan.facts.tail : assert.fail(JSON.stringify(result));
}

Deno.test("a sleeping shard refuses the first write after its directory was emptied", async () => {
  const given = await givenStream({ eraseMs: 10_000 });
  const { clock, disk, shard, submit, open, fatal, warnings } = given;
  await clock.run(5_000);
  assert.ok(shard.ticker.isAsleep);
  disk.removeAll("/data");
  await clock.until(disk.makeDirectory("/data"));
  await clock.run(1_100);
  const commands: Command[] = [appendOf(KEY, "y"), createOf("demo/b"), {
    type: "delete",
    key: KEY,
  }];
  for (const command of commands) assert.deepEqual(await submit(command), GONE);
  assert.ok("ok" in await submit({ type: "touch", keys: [KEY] }));
  await clock.run(60_000);
  assert.equal(await tailOf(given), 1);
  await clock.until(open.stop());
  assert.deepEqual([fatal, await clock.until(disk.list("/data"))], [[], []]);
  assert.match(warnings.join("\n"), /^the data directory \/data has vanished.*put it back[^\n]*$/);
});

Deno.test("a shard takes neither new segments nor deleted ones for a vanished directory", async () => {
  const { clock, shard, submit, open, warnings } = await givenStream({ snapshotLogBytesMin: 1 });
  for (let count = 0; count < 100; count++) {
    assert.ok("ok" in await submit({ type: "delete", key: KEY }));
    assert.ok("ok" in await submit(createOf(KEY)));
    assert.ok("ok" in await submit(appendOf(KEY, "x".repeat(30_000))));
    await clock.run(50);
  }
  const { segments = Infinity, writtenBytes = 0 } = shard.report().journal ?? {};
  assert.ok(segments < 10 && writtenBytes > 40 * SEGMENT_BYTES, "segments came and went");
  assert.deepEqual(warnings, []);
  await clock.until(open.stop());
});

for (const [needs, bytes] of [["a RaftSnapshot", 5_000], ["a new segment", 100_000]] as const) {
  Deno.test(`a shard survives if it needs ${needs} before it misses its directory`, async () => {
    const given = await givenStream({ snapshotLogBytesMin: 1_000 });
    const { clock, disk, shard, submit, open, fatal } = given;
    await clock.run(100);
    disk.moveAll("/data", "/away");
    const last = shard.submit(0, appendOf(KEY, "x".repeat(bytes)));
    await clock.run(3_000);
    assert.deepEqual(await submit(appendOf(KEY, "y")), GONE);
    assert.ok(await tailOf(given) >= 1);
    assert.equal(shard.group(0).exports.underWay, undefined, "a backup can begin");

    disk.moveAll("/away", "/data");
    await clock.run(60_000);
    await clock.until(last);
    assert.ok("ok" in await submit(appendOf(KEY, "z")));
    assert.ok(shard.group(0).status().snapshotIndex > 0);
    await clock.until(open.stop());
    assert.deepEqual(fatal, []);
    const again = await givenShard({ directory: "/data", hasStarted: true, clock, disk });
    assert.equal(await tailOf(again), bytes + 2);
    await clock.until(again.open.stop());
  });
}

Deno.test("a shard stops although its journal waits for the directory", async () => {
  const { clock, disk, shard, open, fatal } = await givenStream();
  disk.removeAll("/data");
  const last = shard.submit(0, appendOf(KEY, "x".repeat(100_000)));
  await clock.run(3_000);
  await clock.until(open.stop());
  assert.deepEqual([await last, fatal], [{ unavailable: "outcome_unknown" }, []]);
});

Deno.test("parked streams stay readable after their directory was deleted", async () => {
  const given = await givenStream({ parking: ALWAYS, openTablesMax: 8 });
  const { clock, disk, shard, submit, open } = given;
  // Only a stream without hot data can be parked.
  await submit({ type: "delete", key: KEY });
  await submit(createOf(KEY));
  await clock.run(5_000);
  assert.equal(shard.group(0).state.streams.parked, 1);
  disk.removeAll("/data");
  await clock.run(120_000);
  assert.equal(await tailOf(given), 0);
  await clock.until(open.stop());
});
