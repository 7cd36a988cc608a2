import assert from "node:assert/strict";
import { systemDisk } from "../../io/disk.ts";
import { systemRandom } from "../../io/random.ts";
import { DiskError } from "../../io/mod.ts";
import {
  entriesOf,
  newDisk,
  open,
  put,
  reopened,
  SEGMENT_BYTES,
} from "../../tests/fixtures/journal.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { ROOM_AFTER, ROOM_BEFORE } from "../types.ts";
import { JournalDamaged, SLAB_BYTES } from "./mod.ts";

Deno.test("Journal.open() works without data, also repeatedly", async () => {
  const disk = newDisk();
  assert.equal((await reopened(disk)).size, 0);
  assert.equal((await reopened(disk)).size, 0);
  assert.deepEqual(disk.paths(), ["/data/journal/journal-0-0000000001.segment"]);
});

Deno.test("payloads can stay in their own memory, between others", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  const lengths = [5, 20_000, 20_001, 0, 7, 20_007, 3];
  for (const [at, length] of lengths.entries()) {
    const index = at + 1;
    if (length < 20_000) {
      put(journal, 1, index, length);
    } else {
      const bytes = new Uint8Array(ROOM_BEFORE + 3 + length + ROOM_AFTER);
      const start = ROOM_BEFORE + 3;
      bytes.fill(index, start, start + length);
      const space = journal.reserve(length, { slab: { bytes }, start, end: start + length });
      assert.equal(space.slab.bytes.buffer, bytes.buffer);
      journal.sealEntry(space, 1, index, 1, "command");
    }
    if (at % 3 === 2) await journal.flush();
  }
  await journal.flush();
  const found = await journal.readEntries(1, 1, lengths.length, 1 << 20);
  assert.deepEqual(found?.map(({ payload: { start, end } }) => end - start), lengths);
  await journal.close();
  const groups = await reopened(disk);
  assert.equal(
    entriesOf(groups.get(1)),
    lengths.map((length, at) => `${at + 1}:1*${length}`).join(" "),
  );
});

Deno.test("Journal.open() returns entries, terms, votes and snapshot marks after a flush", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 5; index++) put(journal, 7, index, index * 10);
  put(journal, 3, 1, 0);
  journal.putHardState(7, 4, "1/s");
  journal.putHardState(3, 2, undefined);
  journal.putSnapshotMark(7, 2, 1);
  await journal.flush();
  const groups = await reopened(disk.crash());
  const { entries: _, ...seven } = groups.get(7) ?? assert.fail();
  assert.deepEqual(seven, {
    term: 4,
    votedFor: "1/s",
    committed: 0,
    snapshotIndex: 2,
    snapshotTerm: 1,
    taken: 0,
  });
  assert.equal(entriesOf(groups.get(7)), "3:1*30 4:1*40 5:1*50");
  assert.equal(entriesOf(groups.get(3)), "1:1*0");
  assert.equal(groups.get(3)?.entries[0]?.kind, "noop");
  assert.equal(groups.get(3)?.votedFor, undefined);
});

Deno.test("Journal.putCommitIndexes() stores commit indexes without a sync of its own", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (const group of [0, 1]) {
    for (let index = 1; index <= 5; index++) put(journal, group, index, 8);
    journal.putHardState(group, 1, "1/s");
  }
  await journal.flush();
  const { syncs, bytesWritten } = journal.usage();
  journal.putCommitIndexes([[0, 3], [1, 0]]);
  const once = journal.usage();
  assert.ok(once.bytesWritten > bytesWritten);
  journal.putCommitIndexes([[0, 3], [1, 0]]);
  assert.deepEqual(journal.usage(), once, "an idle group writes nothing");
  assert.equal(journal.flush(), undefined, "nobody has to wait");
  assert.equal(journal.usage().syncs, syncs);
  put(journal, 1, 6, 8);
  journal.putCommitIndexes([[0, 4], [1, 5]]);
  assert.equal(journal.usage().bytesWritten, once.bytesWritten, "it joins the next write");
  journal.putHardState(0, 2, "2/s");
  await journal.flush();
  const statesOn = async (found: SimDisk) =>
    Array.from((await reopened(found)).values(), ({ term, committed }) => [term, committed]);
  assert.deepEqual(await statesOn(disk.copy()), [[2, 4], [1, 5]]);
  journal.putCommitIndexes([[1, 6]]);
  assert.deepEqual(await statesOn(disk.kill()), [[2, 4], [1, 6]], "a killed process loses nothing");
});

Deno.test("Journal.open() leaves out replaced entries", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 5; index++) put(journal, 0, index, 8);
  await journal.flush();
  put(journal, 0, 3, 9, 2);
  await journal.flush();
  assert.equal(entriesOf((await reopened(disk.crash())).get(0)), "1:1*8 2:1*8 3:2*9");
});

Deno.test("Journal.open() leaves out a log that was in conflict with a RaftSnapshot", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 5; index++) put(journal, 0, index, 8);
  journal.putSnapshotMark(0, 3, 2);
  put(journal, 0, 4, 8, 2);
  await journal.flush();
  assert.equal(entriesOf((await reopened(disk.crash())).get(0)), "4:2*8");
});

Deno.test("Journal.open() leaves out a log that a RaftSnapshot has replaced", async () => {
  for (const [index, term] of [[3, 1], [3, 2], [5, 1], [9, 2]] as const) {
    const disk = newDisk();
    const { journal } = await open(disk);
    for (let next = 1; next <= 5; next++) put(journal, 0, next, 8);
    put(journal, 1, 1, 8);
    journal.putHardState(0, 4, "2/s");
    journal.putSnapshotMark(0, index, term, true);
    assert.throws(() => put(journal, 0, index + 2, 8), /invariant/, "the log ends at the mark");
    await journal.flush();
    const crashed = disk.crash();
    const found = await open(crashed);
    const { entries, ...state } = found.groups.get(0) ?? assert.fail();
    assert.equal(entries.length, 0);
    assert.deepEqual(state, {
      term: 4,
      votedFor: "2/s",
      committed: 0,
      snapshotIndex: index,
      snapshotTerm: term,
      taken: 0,
    });
    assert.equal(entriesOf(found.groups.get(1)), "1:1*8", "another group's stay");
    put(found.journal, 0, index + 1, 9, 2);
    await found.journal.close();
    assert.equal(entriesOf((await reopened(crashed)).get(0)), `${index + 1}:2*9`);
  }
});

Deno.test("Journal.putSnapshotMark() can replace the log at the current mark, but not before it", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 6; index++) put(journal, 0, index, 8);
  journal.putSnapshotMark(0, 3, 1);
  journal.putSnapshotMark(0, 2, 1);
  assert.throws(() => journal.putSnapshotMark(0, 2, 1, true), /invariant: group 0 stands at 3/);
  await journal.flush();
  assert.equal(entriesOf((await reopened(disk.kill())).get(0)), "4:1*8 5:1*8 6:1*8");
  const again = await open(disk.kill());
  again.journal.putSnapshotMark(0, 3, 1, true);
  put(again.journal, 0, 4, 9, 2);
  await again.journal.flush();
  assert.equal(entriesOf((await reopened(disk.kill())).get(0)), "4:2*9");
});

Deno.test("Journal deletes segments after a RaftSnapshot has replaced their entries", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 300; index++) {
    put(journal, 0, index, 1_000);
    await journal.flush();
  }
  const { segments, diskBytes } = journal.usage();
  assert.ok(segments > 4, `${segments}`);
  // Entries after the mark aren't needed any more either, although their index is much higher.
  journal.putSnapshotMark(0, 10, 1, true);
  await journal.flush();
  for (let turns = 0; turns < 500; turns++) await Promise.resolve();
  const usage = journal.usage();
  assert.deepEqual([usage.segments, usage.segmentsRemoved], [1, segments - 1]);
  assert.equal(usage.diskBytes, SEGMENT_BYTES);
  assert.ok(diskBytes > usage.diskBytes);
  assert.equal(usage.bytesCopiedForward, 0);
  const found = await open(disk.crash());
  assert.equal(found.journal.usage().diskBytes, SEGMENT_BYTES);
  assert.equal(found.groups.get(0)?.snapshotIndex, 10);
  await found.journal.close();
});

Deno.test("Journal stores records that are larger than a slab or a segment", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  const lengths = [100, SLAB_BYTES + 1, 100, 3 * SLAB_BYTES, 100, 100];
  for (const [at, length] of lengths.entries()) put(journal, 0, at + 1, length);
  await journal.flush();
  put(journal, 0, 7, 100);
  await journal.flush();
  const found = entriesOf((await reopened(disk.crash())).get(0));
  assert.equal(found, [...lengths, 100].map((length, at) => `${at + 1}:1*${length}`).join(" "));
});

Deno.test("several journals can share a directory", async () => {
  const disk = newDisk();
  for (const number of [0, 1, 11]) {
    const { journal } = await open(disk, { number });
    put(journal, number, 1, 10 + number);
    await journal.flush();
    await journal.close();
  }
  for (const number of [0, 1, 11]) {
    const groups = await reopened(disk, { number });
    assert.deepEqual([...groups.keys()], [number]);
    assert.equal(entriesOf(groups.get(number)), `1:1*${10 + number}`);
  }
});

Deno.test("Journal.flush() returns undefined if there is no need to wait", async () => {
  const disk = newDisk();
  const { journal } = await open(disk, { sync: false });
  assert.equal(journal.flush(), undefined);
  put(journal, 0, 1, 10);
  assert.equal(journal.flush(), undefined);
  journal.putHardState(0, 1, "1/s");
  const voted = journal.flush();
  assert.ok(voted, "a vote is synced always");
  put(journal, 0, 2, 10);
  assert.ok(journal.flush(), "flushes end in order");
  await voted;
  assert.equal((await reopened(disk.kill(), { sync: false })).get(0)?.entries.length, 2);
});

Deno.test("Journal.flush() makes votes durable even without other syncs", async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const disk = newDisk(seed);
    const { journal } = await open(disk, { sync: false });
    put(journal, 0, 1, 10);
    journal.flush();
    journal.putHardState(0, 7, "2/s");
    await journal.flush();
    const found = (await reopened(disk.crash(), { sync: false })).get(0);
    assert.deepEqual([found?.term, found?.votedFor], [7, "2/s"]);
  }
});

Deno.test("Journal.flush() shares a sync between all waiting batches", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  const before = journal.usage().syncs;
  const order: number[] = [];
  const flushes = Array.from({ length: 50 }, (_, at) => {
    put(journal, 0, at + 1, 10);
    return journal.flush()?.then(() => order.push(at));
  });
  await Promise.all(flushes);
  assert.equal(journal.usage().syncs - before, 2);
  assert.deepEqual(order, Array.from({ length: 50 }, (_, at) => at));
  assert.equal(journal.flush(), undefined);
  await journal.close();
});

Deno.test("Journal.sealEntry() rejects gaps and old reserved space", async () => {
  const { journal } = await open(newDisk());
  put(journal, 0, 1, 10);
  assert.throws(() => put(journal, 0, 3, 10), /invariant: group 0/);
  const space = journal.reserve(5);
  journal.reserve(5);
  assert.throws(() => journal.sealEntry(space, 0, 2, 1, "command"), /invariant/);
  await journal.close();
});

const failures = [
  ["a sync fails", (disk: SimDisk) => disk.failAt("sync", 1)],
  ["a write fails", (disk: SimDisk) => disk.failAt("write", 1)],
  ["the disk is full", (disk: SimDisk) => disk.failAt("write", 1, "full")],
] as const;
for (const [what, cause] of failures) {
  Deno.test(`Journal.flush() always rejects once ${what}`, async () => {
    const disk = newDisk();
    const fatal: Error[] = [];
    const { journal } = await open(disk, { onFatal: (error) => fatal.push(error) });
    for (let turns = 0; turns < 500; turns++) await Promise.resolve();
    put(journal, 0, 1, 10);
    await journal.flush();
    cause(disk);
    put(journal, 0, 2, 10);
    const first = journal.flush();
    put(journal, 0, 3, 10);
    const second = journal.flush();
    const outcomes = await Promise.allSettled([first, second]);
    put(journal, 0, 4, 10);
    outcomes.push(...await Promise.allSettled([journal.flush(), journal.flush(), journal.close()]));
    for (const outcome of outcomes) {
      assert.equal(outcome.status, "rejected");
      assert.equal("reason" in outcome && outcome.reason, fatal[0], "one error for all");
    }
    assert.equal(fatal.length, 1);
    assert.ok(fatal[0] instanceof DiskError);
    const found = entriesOf((await reopened(disk.crash(), { log: () => {} })).get(0));
    assert.ok(found.startsWith("1:1*10"), found);
  });
}

Deno.test("JournalOptions.onFatal is called for background errors, but not before open() resolves", async () => {
  const disk = newDisk();
  const fatal: Error[] = [];
  const onFatal = (error: Error) => fatal.push(error);
  disk.failAt("sync", 1);
  await assert.rejects(open(disk, { onFatal }), /made to fail/);
  assert.equal(fatal.length, 0);
  const { journal } = await open(newDisk(), { onFatal });
  await journal.close();
  const other = newDisk();
  const idle = await open(other, { onFatal });
  for (let turns = 0; turns < 500; turns++) await Promise.resolve();
  // The next segment uses the spare file, and the journal creates another one in the background.
  other.failAt("open", 1);
  for (let index = 1; index <= 60; index++) put(idle.journal, 0, index, 1_200);
  for (let turns = 0; turns < 500; turns++) await Promise.resolve();
  assert.equal(fatal.length, 1, "before anybody flushes");
  await assert.rejects(idle.journal.close(), /made to fail/);
});

Deno.test("Journal waits for space on a full disk", async () => {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(7), clock });
  disk.setCapacity(5 * SEGMENT_BYTES);
  const onFatal = (error: Error) => assert.fail(error);
  const options = { clock, onFatal };
  const { journal } = await clock.until(open(disk, options));
  let last = 0;
  const fill = async () => {
    while (last < 500) {
      put(journal, 0, ++last, 1_000);
      await journal.flush();
    }
  };
  const filling = fill();
  await clock.run(60_000);
  assert.ok(last < 500, "it has come to the end of the disk");
  disk.setCapacity(20 * SEGMENT_BYTES);
  await clock.until(filling);
  await clock.until(journal.close());
});

Deno.test("Journal.open() works on a full disk and has space for small entries", async () => {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(7), clock });
  const { journal } = await clock.until(open(disk, { clock }));
  for (let index = 1; index <= 150; index++) {
    put(journal, 0, index, 1_000);
    await clock.until(journal.flush() ?? Promise.resolve());
  }
  const full = disk.crash();
  full.setCapacity(full.usedBytes() + SEGMENT_BYTES);
  const again = await clock.until(open(full, { clock }));
  assert.equal(again.groups.get(0)?.entries.length, 150);
  put(again.journal, 0, 151, 10);
  await clock.until(again.journal.flush() ?? Promise.resolve());
  await clock.until(again.journal.close());
});

Deno.test("the error of Journal.open() names a missing segment", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 200; index++) {
    put(journal, 0, index, 1_000);
    await journal.flush();
  }
  await journal.close();
  const [first, second] = disk.paths();
  await disk.remove(second ?? "");
  await assert.rejects(open(disk), (error: unknown) => {
    return error instanceof JournalDamaged && error.path === second;
  });
  const next = newDisk();
  const other = await open(next);
  for (let index = 1; index <= 200; index++) {
    put(other.journal, 0, index, 1_000);
    await other.journal.flush();
  }
  await other.journal.close();
  await next.remove(first ?? "");
  await assert.rejects(open(next), /damaged at byte 0: entry 1 of group 0 is missing/);
});

Deno.test("Journal.open() removes an incomplete write completely", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  put(journal, 0, 1, 100);
  await journal.flush();
  const [path = ""] = disk.paths();
  const tail = disk.content(path).findLastIndex((byte) => byte !== 0) + 1;
  for (let index = 2; index <= 4; index++) {
    put(journal, 0, index, 100);
    journal.flush();
  }
  const killed = disk.kill();
  // The first of three writes is damaged, and the others are complete.
  const file = await killed.open(path, { create: false });
  await file.write(new Uint8Array(100), tail + 40);
  const lines: string[] = [];
  const found = await open(killed, { log: (line) => lines.push(line) });
  assert.equal(entriesOf(found.groups.get(0)), "1:1*100");
  assert.match(
    lines.join(),
    /journal-0-0000000001\.segment: ignored an incomplete write at byte \d+,/,
  );
  const cut = Number(/byte (\d+)/.exec(lines.join())?.[1]);
  const rest = killed.content(path).subarray(cut + 32);
  assert.ok(rest.every((byte) => byte === 0), "only the write that open() adds");
  await found.journal.close();
});

Deno.test("Journal.open() leaves out a discarded log whose first segment was deleted", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (let index = 1; index <= 100; index++) put(journal, 0, index, 1_000);
  put(journal, 1, 1, 10);
  put(journal, 0, 101, 10);
  await journal.flush();
  journal.putSnapshotMark(0, 20, 9);
  await journal.flush();
  while (journal.usage().segmentsRemoved === 0) await Promise.resolve();
  const groups = await reopened(disk.crash());
  assert.equal(groups.get(0)?.snapshotIndex, 20);
  assert.equal(entriesOf(groups.get(0)), "");
  assert.equal(entriesOf(groups.get(1)), "1:1*10");
});

Deno.test("Journal.open() throws an error if the journal must exist but is missing", async () => {
  await assert.rejects(open(newDisk(), { mustExist: true }), /journal 0 is missing/);
});

Deno.test("Journal starts a new segment when the old one is full, and deletes old ones", async () => {
  let disk = newDisk();
  let { journal } = await open(disk);
  let index = 0;
  for (let life = 0; life < 5; life++) {
    for (let turn = 0; turn < 300; turn++) {
      put(journal, 0, ++index, 1_000);
      if (turn % 20 === 0) journal.putSnapshotMark(0, index - 10 > 0 ? index - 10 : index, 1);
      await journal.flush();
    }
    for (let turns = 0; turns < 500; turns++) await Promise.resolve();
    assert.ok(journal.usage().diskBytes <= 3 * SEGMENT_BYTES, `${journal.usage().diskBytes}`);
    disk = life % 2 ? disk.kill() : disk.crash();
    const found = await open(disk);
    journal = found.journal;
    assert.equal(found.groups.get(0)?.entries.at(-1)?.index, index);
  }
  await journal.close();
  assert.ok(disk.usedBytes() <= 3 * SEGMENT_BYTES);
});

Deno.test("Journal writes the same bytes with the same seed", async () => {
  const contents = [];
  for (let run = 0; run < 2; run++) {
    const disk = newDisk(9);
    const { journal } = await open(disk, { random: new SimRandom(9) });
    for (let index = 1; index <= 150; index++) {
      put(journal, index % 3, Math.ceil(index / 3), 1_500);
      await journal.flush();
    }
    await journal.close();
    contents.push(disk.paths().map((path) => [path, disk.content(path)]));
  }
  assert.deepEqual(contents[0], contents[1]);
});

Deno.test("Journal works on a real disk", async () => {
  const directory = await Deno.makeTempDir();
  try {
    const options = { directory, random: systemRandom };
    const { journal } = await open(systemDisk, options);
    const flushes = [];
    for (let index = 1; index <= 500; index++) {
      put(journal, index % 2, Math.ceil(index / 2), 1_000);
      if (index % 50 === 0) journal.putSnapshotMark(0, index / 2 - 20, 1);
      flushes.push(journal.flush());
      if (index % 7 === 0) await flushes.at(-1);
    }
    await Promise.all(flushes);
    await journal.close();
    const groups = await reopened(systemDisk, options);
    assert.equal(entriesOf(groups.get(0)).split(" ").length, 20);
    assert.equal(entriesOf(groups.get(1)).split(" ").length, 250);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("a journal asks for commit indexes after an eighth of a segment", async () => {
  const { journal } = await open(newDisk());
  for (const index of [1, 2]) {
    journal.putCommitIndexes([]);
    assert.equal(journal.needsCommitIndexes, false);
    put(journal, 0, index, SEGMENT_BYTES / 8);
    await journal.flush();
    assert.equal(journal.needsCommitIndexes, true);
  }
  await journal.close();
});
