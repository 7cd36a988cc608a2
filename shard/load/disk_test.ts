import assert from "node:assert/strict";
import { type Disk, DiskError } from "../../io/mod.ts";
import { ANNOUNCED_MS, DiskPace, DiskSpace, HANG_MS, NORMAL_MS, SLOW_MS } from "./disk.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { SimClock } from "../../tests/sim/clock.ts";

const TICK_MS = 20;

/** A {@linkcode DiskPace} for two lanes, one of which the test controls, and its results. */
function given() {
  const lane = { oldestWrite: 0 };
  const lines: string[] = [];
  const pace = new DiskPace([{ oldestWrite: 0 }, lane], (line) => lines.push(line.slice(0, 9)));
  let nowMs = 0;
  pace.tick(nowMs);
  const run = (ms: number, eachTick = () => {}) => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      eachTick();
      pace.tick(nowMs += TICK_MS);
    }
  };
  const jump = (ms: number) => pace.tick(nowMs += ms);
  return { pace, lane, lines, run, jump };
}

Deno.test("DiskPace is content with writes that end, however many there are", () => {
  const { pace, lane, run } = given();
  let tick = 0;
  // Each write is the oldest for almost a second.
  run(60_000, () => lane.oldestWrite = Math.floor(tick++ / (SLOW_MS / TICK_MS - 1)));
  assert.equal(pace.slow, false);
});

Deno.test("DiskPace calls a disk slow after a second, of any lane, and well after half a minute", () => {
  const { pace, lane, lines, run } = given();
  lane.oldestWrite = 1;
  run(SLOW_MS);
  assert.equal(pace.slow, false, "the first tick saw it begin");
  run(TICK_MS);
  assert.equal(pace.slow, true);
  lane.oldestWrite = 0;
  run(NORMAL_MS - TICK_MS);
  assert.equal(pace.slow, true);
  run(TICK_MS);
  assert.equal(pace.slow, false);
  assert.deepEqual(lines, ["disk slow", "disk norm"]);
});

Deno.test("DiskPace says that the disk is too slow to lead once others know, and only while it is", () => {
  const { pace, lane, run } = given();
  run(ANNOUNCED_MS);
  lane.oldestWrite = 1;
  run(TICK_MS + SLOW_MS);
  assert.deepEqual([pace.slow, pace.tooSlowToLead], [true, false]);
  run(ANNOUNCED_MS - TICK_MS);
  assert.equal(pace.tooSlowToLead, false);
  run(TICK_MS);
  assert.equal(pace.tooSlowToLead, true);
  lane.oldestWrite = 2;
  run(SLOW_MS);
  assert.equal(pace.tooSlowToLead, false, "the next one is not slow yet");
  run(TICK_MS);
  assert.equal(pace.tooSlowToLead, true);
  lane.oldestWrite = 0;
  run(SLOW_MS);
  assert.deepEqual([pace.slow, pace.tooSlowToLead], [true, false]);
});

Deno.test("DiskPace blames no disk for a process that was held up", () => {
  const { pace, lane, run, jump } = given();
  lane.oldestWrite = 1;
  run(500);
  jump(60_000);
  assert.deepEqual([pace.slow, pace.hangs], [false, false]);
  lane.oldestWrite = 0;
  run(NORMAL_MS);
  assert.equal(pace.slow, false);
});

Deno.test("DiskPace says that a disk hangs after five seconds, until the write ends", () => {
  const { pace, lane, run } = given();
  lane.oldestWrite = 7;
  run(HANG_MS);
  assert.equal(pace.hangs, false);
  run(TICK_MS);
  assert.equal(pace.hangs, true);
  lane.oldestWrite = 0;
  run(TICK_MS);
  assert.equal(pace.hangs, false);
});

const MIB = 1024 * 1024;

/** A {@linkcode DiskSpace} for a disk whose free space the test sets, and its log lines. */
function watched() {
  const clock = new SimClock();
  const room = { bytes: 2048 * MIB, written: 0, fails: false, looks: 0, volume: 100_000 * MIB };
  const disk = {
    freeBytes(path: string) {
      room.looks++;
      assert.equal(path, "/data");
      return room.fails
        ? Promise.reject(new DiskError("failed", path, "no"))
        : Promise.resolve(room.bytes);
    },
    volumeBytes: () => Promise.resolve(room.volume),
  } as unknown as Disk; // the calls that are used
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const space = new DiskSpace({ clock, disk }, "/data", log, () => false, () => room.written);
  const after = async (bytes: number) => {
    room.bytes = bytes;
    const before = lines.length;
    await clock.run(1_000);
    return lines.length > before ? [space.low] : [];
  };
  return { clock, room, space, lines, after };
}

Deno.test("DiskSpace says low below 512 MiB, and enough from 1 GiB on", async () => {
  const { after, lines, space } = watched();
  assert.deepEqual(await after(512 * MIB), []);
  assert.deepEqual(await after(512 * MIB - 1), [true]);
  assert.deepEqual(await after(300 * MIB), [], "said once");
  assert.deepEqual(await after(1024 * MIB - 1), [], "not at every byte");
  assert.deepEqual(await after(1024 * MIB), [false]);
  assert.equal(space.freeBytes, 1024 * MIB);
  assert.deepEqual(lines.map((line) => line.slice(0, 16)), [
    "disk almost full",
    "disk has room ag",
  ]);
});

Deno.test("DiskSpace follows the size of a small volume, so that deleting can help", async () => {
  const { after, room, space } = watched();
  room.volume = 800 * MIB;
  assert.deepEqual(await after(100 * MIB), []);
  assert.deepEqual(await after(100 * MIB - 1), [true]);
  assert.equal(space.freeBytesMin, 100 * MIB);
  assert.deepEqual(await after(200 * MIB), [false]);
});

Deno.test("DiskSpace says full when other nodes wrote on, until it is no more than low", async () => {
  const { after, space } = watched();
  const full = async (mib: number) => {
    await after(mib * MIB);
    return space.full;
  };
  assert.deepEqual(
    [await full(256), await full(255), await full(511), await full(512), space.low],
    [false, true, true, false, true],
  );
});

Deno.test("DiskSpace looks at once", async () => {
  const { clock, room } = watched();
  assert.equal(room.looks, 1);
  await clock.run(999);
  assert.equal(room.looks, 1);
});

Deno.test("DiskSpace goes on looking when the disk does not say", async () => {
  const { room, after } = watched();
  room.fails = true;
  assert.deepEqual(await after(0), []);
  room.fails = false;
  assert.deepEqual(await after(0), [true]);
});

Deno.test("DiskSpace.stop() ends the looking, even of a look under way", async () => {
  const { room, space, after } = watched();
  room.bytes = 0;
  space.stop();
  assert.deepEqual(await after(0), []);
  assert.equal(room.looks, 1);
});

Deno.test("a shard on a full disk refuses what adds bytes, and takes the rest", async () => {
  const { clock, disk, shard, open } = await givenShard({ directory: "/data" });
  await clock.until(shard.submit(0, openBucketOf("demo")));
  await clock.until(shard.submit(0, createOf("demo/a")));
  disk.setCapacity(disk.usedBytes() + 100 * MIB);
  await clock.run(2_000);
  const overloaded = { unavailable: "overloaded", isDiskFull: true };
  assert.deepEqual(await clock.until(shard.submit(0, appendOf("demo/a", "x"))), overloaded);
  assert.deepEqual(await clock.until(shard.submit(0, createOf("demo/b"))), overloaded);
  const closing = appendOf("demo/a", "", { body: undefined, closed: true });
  assert.ok("ok" in await clock.until(shard.submit(0, closing)));
  const result = shard.read(0, { key: "demo/a", from: "start", maxBytes: 9, touch: false });
  assert.ok("plan" in result);
  assert.ok("ok" in await clock.until(shard.submit(0, { type: "delete", key: "demo/a" })));
  const { low, refused, freeBytes } = shard.report().disk;
  assert.deepEqual(
    [low, refused, freeBytes !== undefined && freeBytes <= 100 * MIB],
    [true, 2, true],
  );
  disk.setCapacity(Infinity);
  await clock.run(2_000);
  assert.ok("ok" in await clock.until(shard.submit(0, createOf("demo/b"))));
  await clock.until(open.stop());
});

Deno.test("two full disks of three refuse what adds bytes; reads and deletes go on", async () => {
  const shards = new GivenShards([1, 2, 3]);
  for (const id of shards.nodeIds) await shards.startOnDisk(id);
  await shards.elected();
  await shards.submit(openBucketOf("demo"));
  await shards.submit(createOf("demo/a"));
  const { id: leader } = shards.leader;
  const others = shards.nodeIds.filter((id) => id !== leader).map((id) => shards.at(id));
  for (const { disk } of others) disk.setCapacity(disk.usedBytes() + 400 * MIB);
  await shards.clock.run(4_000);
  const refusal = { unavailable: "overloaded", isDiskFull: true };
  assert.deepEqual(await shards.submit(appendOf("demo/a", "x")), refusal);
  const request = { key: "demo/a", from: "start", maxBytes: 9, touch: false } as const;
  for (const { open } of others) {
    const result = await shards.clock.until(Promise.resolve(open.shard.read(0, request)));
    assert.ok("plan" in result);
  }
  assert.ok("ok" in await shards.submit({ type: "delete", key: "demo/a" }));
  for (const { disk } of others) disk.setCapacity(Infinity);
  await shards.clock.run(4_000);
  assert.ok("ok" in await shards.submit(createOf("demo/b")));
  await shards.stop();
});

Deno.test("deleted streams free disk space even if none is left", async () => {
  const { clock, disk, shard, open } = await givenShard({ directory: "/data" });
  await clock.until(shard.submit(0, openBucketOf("demo")));
  await clock.until(shard.submit(0, createOf("demo/a")));
  for (let count = 0; count < 40; count++) {
    await clock.until(shard.submit(0, appendOf("demo/a", "x".repeat(MIB))));
  }
  await clock.run(2_000);
  const usedBytes = disk.usedBytes();
  disk.setCapacity(usedBytes);
  await clock.run(2_000);
  await clock.until(shard.submit(0, { type: "delete", key: "demo/a" }));
  await clock.run(20_000);
  assert.ok(disk.usedBytes() < usedBytes - 32 * MIB, `${usedBytes}, now ${disk.usedBytes()}`);
  await clock.until(open.stop());
});

Deno.test("clients can delete streams to make room if all disks are full", async () => {
  const shards = new GivenShards([1, 2, 3]);
  for (const id of shards.nodeIds) await shards.startOnDisk(id);
  await shards.elected();
  await shards.submit(openBucketOf("demo"));
  await shards.submit(createOf("demo/a"));
  const disks = shards.nodeIds.map((id) => shards.at(id).disk);
  for (const disk of disks) disk.setCapacity(disk.usedBytes());
  await shards.clock.run(4_000);
  assert.ok("ok" in await shards.submit({ type: "delete", key: "demo/a" }));
  for (const disk of disks) disk.setCapacity(Infinity);
  await shards.clock.run(4_000);
  assert.ok("ok" in await shards.submit(createOf("demo/b")));
  await shards.stop();
});

Deno.test("DiskSpace looks earlier when much was written, so that large appends can't fill a disk", async () => {
  const { clock, room, space } = watched();
  await clock.run(1);
  room.bytes -= room.written = 1_600 * MIB;
  space.tick();
  await clock.run(1);
  assert.equal(space.low, true);
  space.stop();
});
