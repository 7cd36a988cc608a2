import assert from "node:assert/strict";
import { fillSegments, idle, newDisk, open, put } from "../../tests/fixtures/journal.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { IDLE_SYNC_BYTES } from "./format.ts";
import { Journal } from "./mod.ts";

/** A journal with slow syncs outside the event loop, and the duration of each. */
async function givenSlow(latencyMsMax = 20, isOnlyNode = false, segmentBytes = 64 << 10) {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(3), clock, latencyMsMax });
  const tookMs: number[] = [];
  const fatal: Error[] = [];
  const opened = Journal.open({
    disk,
    clock,
    directory: "/data/journal",
    number: 0,
    segmentBytes,
    sync: true,
    isOnlyNode: () => isOnlyNode,
    random: new SimRandom(5),
    log: () => {},
    onSync: (durationMs) => tookMs.push(durationMs),
    onFatal: (error) => fatal.push(error),
  });
  const { journal } = await clock.until(opened);
  const put = async (index: number, length = 100) => {
    const space = journal.reserve(length);
    journal.sealEntry(space, 0, index, 1, "command");
    await clock.until(Promise.resolve(journal.flush()));
  };
  return { clock, disk, journal, tookMs, fatal, put };
}

Deno.test("a journal syncs on the event loop if that is faster, and all data is durable", async () => {
  const { clock, disk, journal, tookMs, put } = await givenSlow();
  for (let index = 1; index <= 100; index++) await put(index);
  const held = tookMs.filter((ms) => ms === 0).length;
  assert.ok(held > 90 && held < 100, `${held} of ${tookMs.length}`);
  assert.ok(journal.usage().syncs >= 100);
  const after = Journal.open({
    disk: disk.crash(),
    directory: "/data/journal",
    number: 0,
    sync: true,
    random: new SimRandom(6),
    log: () => {},
  });
  assert.equal((await clock.until(after)).groups.get(0)?.entries.length, 100);
});

Deno.test("a failed sync on the event loop stops the journal, like any other", async () => {
  const { disk, journal, tookMs, fatal, put } = await givenSlow();
  for (let index = 1; index <= 10; index++) await put(index);
  assert.equal(tookMs.at(-1), 0);
  disk.failAt("sync", 1);
  await assert.rejects(put(11), { code: "failed" });
  assert.equal(fatal.length, 1);
  await assert.rejects(async () => await journal.flush(), { code: "failed" });
});

for (const syncMs of [2, 200]) {
  Deno.test(`data that is written when a sync of ${syncMs} ms ends only waits for one more`, async () => {
    const { clock, disk, journal } = await givenSlow(syncMs / 10);
    disk.syncMsMin = syncMs;
    const beganMs = clock.monotonicMs();
    const put = async (index: number): Promise<number> => {
      journal.sealEntry(journal.reserve(100), 0, index, 1, "command");
      await journal.flush();
      return clock.monotonicMs() - beganMs;
    };
    const first = put(1);
    const second = put(2);
    const third = first.then(() =>
      new Promise<number>((resolve) => clock.defer(() => put(3).then(resolve)))
    );
    const tookMs = await clock.until(Promise.all([first, second, third]));
    assert.deepEqual(tookMs.map((ms) => Math.floor(ms / syncMs)), [1, 2, 2]);
  });
}

Deno.test("a journal notices a single writer, and others", async () => {
  const { clock, journal, put } = await givenSlow(0.5, true);
  for (let index = 1; index <= 10; index++) await put(index);
  assert.equal(journal.hasOneWriter, true);
  const all = Array.from({ length: 20 }, async (_, at) => {
    await new Promise<void>((resolve) => clock.setTimer(at / 10, resolve));
    journal.sealEntry(journal.reserve(100), 0, 11 + at, 1, "command");
    await journal.flush();
  });
  await clock.until(Promise.all(all));
  assert.equal(journal.hasOneWriter, false);
});

Deno.test("a journal doesn't block the event loop to sync a lot of data", async () => {
  const { disk, journal, tookMs, put } = await givenSlow(0.5, true, 32 << 20);
  for (let index = 1; index <= 10; index++) await put(index);
  assert.deepEqual([journal.hasOneWriter, tookMs.at(-1)], [true, 0]);
  disk.syncMsMin = 100;
  await put(11, 2 << 20);
  assert.ok((tookMs.at(-1) ?? 0) >= 100, `${tookMs.at(-1)} ms`);
});

Deno.test("a journal stops if it can't write the header of a segment", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  // The spare file is ready then, so the header is the next write.
  const last = await fillSegments(journal, 0, 1, 1);
  for (let index = last + 1; index <= last + 12; index++) put(journal, 0, index, 4_000);
  await journal.flush();
  await idle();
  disk.failAt("write", 1);
  await assert.rejects(journal.endSegment(), { code: "failed" });
});

Deno.test("without syncs, a vote that arrives during a sync still waits for its own", async () => {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(3), clock });
  const { journal } = await clock.until(open(disk, { sync: false }));
  const [path = ""] = disk.paths();
  journal.putHardState(0, 1, "first");
  journal.flush();
  journal.putHardState(0, 2, "second");
  assert.equal(
    await clock.until(journal.flush()?.then(() => disk.isDurable(path)) ?? assert.fail()),
    true,
  );
});

Deno.test("without syncs, a journal still limits how much data a power failure can lose", async () => {
  const disk = newDisk();
  const { journal } = await open(disk, { sync: false, segmentBytes: 4 * IDLE_SYNC_BYTES });
  // The first segment is too small for this test.
  await journal.endSegment();
  await idle();
  const before = journal.usage().syncs;
  for (const [index, syncs] of [[1, 0], [2, 1]] as const) {
    put(journal, 0, index, IDLE_SYNC_BYTES / 2);
    assert.equal(journal.flush(), undefined);
    assert.equal(journal.usage().syncs - before, syncs);
  }
  await journal.close();
});
