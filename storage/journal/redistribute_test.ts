import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Disk } from "../../io/mod.ts";
import { DIRECTORY, idle, newDisk, open, put } from "../../tests/fixtures/journal.ts";
import { isLong } from "../../tests/long.ts";
import type { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { recover } from "./recovery.ts";
import { redistribute } from "./redistribute.ts";

const GROUPS = 7, SEGMENT_BYTES = 16 << 10, TARGET = "/data/new";

function copy(disk: Disk, from: number, to: number): Promise<void> {
  return redistribute({
    ...{ disk, random: new SimRandom(3), log() {}, check() {} },
    from: { directory: DIRECTORY, count: from },
    to: { directory: TARGET, count: to },
    journalOf: (group, count) => group % count,
    ...{ firstSequence: 500, segmentBytes: SEGMENT_BYTES, waitingBytesMax: 8_000 },
  });
}

/** Writes logs that leaders overwrite and replace. Returns the bytes that were copied forward. */
async function writeHistory(disk: SimDisk, count: number, random: SimRandom): Promise<number> {
  let copied = 0;
  for (let number = 0; number < count; number++) {
    const { journal } = await open(disk, { number, segmentBytes: SEGMENT_BYTES });
    const logs = Array.from({ length: GROUPS }, (_, group) => group)
      .filter((group) => group % count === number)
      .map((group) => ({ group, term: 1, mark: 0, committed: 0, terms: [0] }));
    for (const { group } of logs) journal.putHardState(group, 1, undefined);
    for (let step = random.below(500); step > 0; step--) {
      // The first group is rarely used, so its entries are copied out of old segments.
      const log = logs[random.chance(0.05) ? 0 : logs.length - 1 - random.below(logs.length - 1)];
      assert.ok(log);
      const { group, terms } = log, last = terms.length - 1, choice = random.below(24);
      const uncommitted = log.committed + random.below(last - log.committed + 1);
      if (choice < 2) {
        journal.putHardState(group, ++log.term, random.chance(0.5) ? `${step}.a` : undefined);
        terms.length = uncommitted + 1;
      } else if (choice < 4) journal.putCommitIndexes([[group, log.committed = uncommitted]]);
      else if (choice < 6) journal.putSnapshotMark(group, log.committed, terms[log.committed] ?? 0);
      else if (choice === 6) {
        journal.putHardState(group, ++log.term, undefined);
        terms.length = (log.committed = uncommitted + 1) + 1;
        terms[log.committed] = log.term;
        journal.putSnapshotMark(group, log.committed, log.term, true);
      }
      if (choice < 2 || choice > 6) {
        const length = random.chance(0.02) ? 20_000 : random.below(4) * random.below(300);
        put(journal, group, terms.push(log.term) - 1, length, log.term);
      }
      if (random.chance(0.3)) await journal.flush();
      if (random.chance(0.02)) await idle();
    }
    await journal.close();
    copied += journal.usage().bytesCopiedForward;
  }
  return copied;
}

/** What an ordinary replay finds. */
async function contentOf(disk: Disk, directory: string, count: number) {
  const content = new Map<number, unknown>();
  for (let journal = 0; journal < count; journal++) {
    const { groups } = await recover({
      disk,
      directory,
      journal,
      log: (line) => assert.fail(line),
    });
    for (const [group, stored] of groups) {
      assert.equal(group % count, journal);
      const entries = stored.entries.map(({ payload: { slab, start, end }, ...entry }) => ({
        ...entry,
        payload: Buffer.from(slab.bytes.subarray(start, end)).toString("latin1"),
      }));
      content.set(group, { ...stored, entries });
    }
  }
  return content;
}

Deno.test("redistribute() durably keeps entries, terms, votes, marks and commit indexes", async () => {
  let copiedForward = 0;
  for (let seed = 1; seed <= (isLong ? 2_000 : 100); seed++) {
    const random = new SimRandom(seed), disk = newDisk(seed);
    const from = 1 + random.below(3), to = from + 1 + random.below(3);
    copiedForward += await writeHistory(disk, from, random);
    const expected = await contentOf(disk, DIRECTORY, from);
    await copy(disk, from, to);
    assert.deepEqual(await contentOf(disk.crash(), TARGET, to), expected, `seed ${seed}`);
  }
  assert.ok(copiedForward > 0, "some entries were out of order");
});

async function withEntries(): Promise<SimDisk> {
  const disk = newDisk(), { journal } = await open(disk);
  journal.putHardState(0, 1, "1.a");
  for (let index = 1; index <= 40; index++) put(journal, 0, index, 1_000);
  await journal.close();
  return disk;
}

Deno.test("redistribute() notices if the disk has lost the end of a new journal", async () => {
  const disk = await withEntries(), list = disk.list.bind(disk);
  disk.list = async (path) => (await list(path)).filter((name) => !/-0-0+502\./.test(name));
  await assert.rejects(copy(disk, 1, 2), /group 0 has .*"last":30.* instead of .*"last":40/);
});

Deno.test("redistribute() fails on a full disk instead of waiting", async () => {
  for (const room of [0, 20_000, 40_000]) {
    const disk = await withEntries();
    disk.setCapacity(disk.usedBytes() + room);
    await assert.rejects(copy(disk, 1, 2), { code: "full" });
  }
});

Deno.test("redistribute() doesn't take a missing journal for an empty one", async () => {
  await assert.rejects(copy(await withEntries(), 2, 3), /the files of journal 1 are missing/);
});
