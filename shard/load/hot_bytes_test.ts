import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { HotBytes } from "./hot_bytes.ts";

const KIB = 1024;

Deno.test("HotBytes refuses above the bound, and takes nothing in a quarter above it", () => {
  const lines: string[] = [];
  const hot = new HotBytes(1_000, (line, level) => lines.push(`${level}: ${line}`));
  const at = (bytes: number) => {
    hot.observe(bytes);
    return [hot.overloaded, hot.full];
  };
  assert.deepEqual(at(1_000), [false, false]);
  assert.deepEqual(at(1_001), [true, false]);
  assert.deepEqual(at(1_250), [true, false]);
  assert.deepEqual(at(1_251), [true, true]);
  assert.deepEqual(at(900), [false, false]);
  assert.deepEqual(at(1_001), [true, false]);
  assert.deepEqual(at(875), [false, false]);
  assert.deepEqual(lines.map((line) => line.slice(0, 16)), [
    "warn: memory alm",
    "info: memory has",
  ], "once, however often it goes up and down there");
});

Deno.test("HotBytes still takes entries of other leaders when its limit shrinks", () => {
  const hot = new HotBytes(1_000, () => {});
  hot.observe(1_000, 1 / 2);
  assert.deepEqual([hot.overloaded, hot.full], [true, false]);
});

Deno.test("a shard whose memory is full refuses what adds bytes, and takes the rest", async () => {
  const { clock, shard, open, lines } = await givenShard({
    groupCount: 2,
    hotBytesMax: 100 * KIB,
  });
  for (const group of [0, 1]) {
    await clock.until(shard.submit(group, openBucketOf("demo")));
    await clock.until(shard.submit(group, createOf(`demo/${group}`)));
  }
  const more = (group: number) =>
    clock.until(shard.submit(group, appendOf(`demo/${group}`, "x".repeat(60 * KIB))));
  assert.ok("ok" in await more(0) && "ok" in await more(1));
  await clock.run(20);
  for (const group of [0, 1]) assert.deepEqual(await more(group), { unavailable: "overloaded" });
  const created = await clock.until(shard.submit(0, createOf("demo/new")));
  assert.deepEqual(created, { unavailable: "overloaded" });
  const { now, max, refused } = shard.report().hotBytes;
  assert.deepEqual([now > max, max, refused], [true, 100 * KIB, 3]);
  const read = shard.read(0, { key: "demo/0", from: "start", maxBytes: 9, touch: false });
  assert.ok("plan" in read);
  assert.ok("ok" in await clock.until(shard.submit(0, { type: "delete", key: "demo/0" })));
  await clock.run(20);
  assert.ok("ok" in await clock.until(shard.submit(0, createOf("demo/new"))));
  assert.equal(lines.filter((line) => line.startsWith("memory")).length, 2);
  await clock.until(open.stop());
});

/** A shard with a journal, and the stream `demo/a` in each of its two groups. */
async function withStreams(hotBytesMax: number) {
  const given = await givenShard({
    groupCount: 2,
    hotBytesMax,
    directory: "/data",
    segmentBytes: 512 * KIB,
  });
  // The syncs of a faster disk would block the event loop.
  given.disk.syncMsMin = 200;
  for (const group of [0, 1]) {
    await given.clock.until(given.shard.submit(group, openBucketOf("demo")));
    await given.clock.until(given.shard.submit(group, createOf("demo/a")));
  }
  const append = async (group: number, bytes: number): Promise<string> => {
    const command = appendOf("demo/a", "x".repeat(bytes));
    const result = await given.clock.until(given.shard.submit(group, command));
    return "unavailable" in result ? result.unavailable : "ok";
  };
  return { ...given, append };
}

Deno.test("writes that have timed out count until the journal has them", async () => {
  const { clock, open, disk, append } = await withStreams(100 * KIB);
  disk.syncMsMin = 30_000;
  const results: string[] = [];
  for (const group of [0, 1, 0]) results.push(await append(group, 60 * KIB));
  assert.deepEqual(results, ["outcome_unknown", "outcome_unknown", "overloaded"]);
  disk.syncMsMin = 0;
  await clock.run(70_000);
  const { hotBytes } = open.shard.report();
  assert.equal(Math.round(hotBytes.now / KIB), 120, "the rejected write isn't stored");
  await clock.until(open.stop());
});

Deno.test("a quiet group's messages don't keep those of a busy group in memory", async () => {
  const { clock, open, shard, append } = await withStreams(Infinity);
  for (let n = 0; n < 10; n++) {
    await append(0, 1);
    await append(1, 400 * KIB);
  }
  const slices = shard.group(0).state.streams.get("demo/a")?.log?.slices(0, 10) ?? [];
  const buffers = new Set(slices.map(({ slab }) => slab.bytes.buffer));
  assert.deepEqual(Array.from(buffers, ({ byteLength }) => byteLength), [32 * KIB]);
  await clock.until(open.stop());
});
