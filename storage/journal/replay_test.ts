import assert from "node:assert/strict";
import {
  entriesOf,
  fillSegments,
  idle,
  newDisk,
  open,
  put,
  reopened,
} from "../../tests/fixtures/journal.ts";
import type { SimDisk } from "../../tests/sim/disk.ts";
import type { EntrySink, StoredEntry } from "../types.ts";
import { type Journal, SLAB_BYTES } from "./mod.ts";
import type { RecordHeader } from "./record.ts";
import { ENTRY_COPIED, entryKindId } from "./records/entry.ts";
import { Replay } from "./replay.ts";
import { Rereader } from "./reread.ts";
import { Slab } from "./slab.ts";

/** An entry of group 0 and term 1. One without a length is no command. */
type Entry = readonly [index: number, length: number, flags?: number];

/** Returns what a sink is asked, as `index+entries/bytes`, and the entries that it has taken. */
function replay(entries: readonly Entry[], isFinal: EntrySink["isFinal"]) {
  const asked: string[] = [], taken: number[] = [];
  const sink: EntrySink = {
    isFinal(entry, entries, bytes, committed) {
      asked.push(`${entry.index}+${entries}/${bytes}`);
      return isFinal(entry, entries, bytes, committed);
    },
    accept: ({ index }) => void taken.push(index),
  };
  const replay = new Replay({
    pin() {},
    sinkOf: () => sink,
    rereader: { read: () => assert.fail("nothing is evicted") },
    waitingBytesMax: Infinity,
  });
  const slab = new Slab(2_000);
  for (const [index, length, flags = 0] of entries) {
    const kind = entryKindId(length === 0 ? "noop" : "command");
    const record: RecordHeader = { group: 0, kind, flags, index, term: 1, length };
    replay.add(record, slab, 500, 1, 0);
    replay.handOver();
  }
  const rest = () => replay.finish("first").groups.get(0)?.entries.map(({ index }) => index);
  return { asked: asked.join(" "), taken, rest };
}

Deno.test("Replay tells a sink how many entries and bytes follow an entry", () => {
  const entries: Entry[] = [[1, 1], [2, 10], [3, 100], [4, 1_000]];
  const { asked, taken, rest } = replay(entries, (_entry, entries) => entries >= 2);
  assert.equal(asked, "1+0/0 1+1/10 1+2/110 2+1/100 2+2/1100 3+1/1000");
  assert.deepEqual([taken, rest()], [[1, 2], [3, 4]]);
});

Deno.test("Replay counts neither replaced entries nor a copy twice", () => {
  const entries: Entry[] = [[1, 1], [2, 10], [3, 100], [3, 1_000], [3, 1_000, ENTRY_COPIED]];
  const { asked } = replay(entries, () => false);
  assert.equal(asked, "1+0/0 1+1/10 1+2/110 1+2/1010 1+2/1010");
});

Deno.test("only a command at the end of the log makes earlier entries final", () => {
  const entries: Entry[] = [[1, 1], [2, 0], [3, 0], [1, 1, ENTRY_COPIED]];
  assert.deepEqual(replay(entries, (_entry, entries) => entries > 0).taken, []);
  assert.deepEqual(replay([...entries, [4, 1]], (_entry, entries) => entries > 0).taken, [1, 2, 3]);
});

Deno.test("Replay hands over nothing after a gap, and names the missing entry", () => {
  for (const [entries, missing] of [[[2, 3], 1], [[1, 2, 4], 3]] as const) {
    const { taken, rest } = replay(
      entries.map((index) => [index, 1]),
      (_entry, after) => after > 9,
    );
    assert.deepEqual(taken, []);
    assert.throws(rest, new RegExp(`entry ${missing} of group 0 is missing`));
  }
  assert.deepEqual(replay([[2, 1], [3, 1]], () => true).taken, []);
});

Deno.test("entries keep their bytes while the rest of a large segment is read", async () => {
  const disk = newDisk(), options = { segmentBytes: 4 * SLAB_BYTES };
  const { journal } = await open(disk, options);
  const indexes = Array.from({ length: 30 }, (_, at) => at + 1);
  for (const index of indexes) put(journal, 0, index, 100_000);
  await journal.close();
  const expected = indexes.map((index) => `${index}:1*100000`).join(" ");
  assert.equal(entriesOf((await reopened(disk, options)).get(0)), expected);
});

/** What a start has done with the entries of group 0. */
interface Replayed {
  readonly taken: string;
  readonly rest: string;
  /** Indexes of the entries that were evicted and read again. */
  readonly reread: readonly number[];
}

/** Opens a journal whose sinks take what is committed. Closes it again. */
async function takeCommitted(disk: SimDisk): Promise<Replayed> {
  const taken: StoredEntry[] = [], reread: number[] = [], { read } = Rereader.prototype;
  Rereader.prototype.read = async function (places) {
    const entries = await read.call(this, places);
    for (const { index, payload } of entries) {
      if (payload.end - payload.start === SHORT_BYTES) reread.push(index);
    }
    return entries;
  };
  const groups = await reopened(disk, {
    waitingBytesMax: 20_000,
    sinkOf: (id) => ({
      isFinal: ({ index }, _entries, _bytes, committed) => index <= committed,
      // It takes its time, so the order shows whether the journal waits.
      accept: (entry) => idle().then(() => void (id === 0 && taken.push(entry))),
    }),
  }).finally(() => Rereader.prototype.read = read);
  const rest = groups.get(0) ?? assert.fail();
  return { taken: entriesOf({ ...rest, entries: taken }), rest: entriesOf(rest), reread };
}

const SHORT_BYTES = 100;

/** Adds short entries to group 0, each followed by a segment of group 1. Returns its last index. */
async function putSparse(journal: Journal, count: number): Promise<number> {
  let last = 0;
  journal.putHardState(0, 1, undefined);
  for (let index = 1; index <= count; index++) {
    put(journal, 0, index, SHORT_BYTES);
    last = await fillSegments(journal, 1, last + 1, 1);
  }
  return await fillSegments(journal, 1, last + 1, 1);
}

Deno.test("a stored commit index makes entries final, but not those that were replaced", async () => {
  const disk = newDisk(), { journal } = await open(disk);
  journal.putHardState(0, 2, undefined);
  for (const index of [1, 2, 3]) put(journal, 0, index, 10);
  journal.putCommitIndexes([[0, 1]]);
  for (const index of [2, 3]) put(journal, 0, index, 20, 2);
  journal.putCommitIndexes([[0, 2]]);
  await journal.close();
  assert.deepEqual(await takeCommitted(disk), {
    taken: "1:1*10 2:2*20",
    rest: "3:2*20",
    reread: [],
  });
});

Deno.test("entries that wait long for their commit are evicted, and read again", async () => {
  const disk = newDisk(), { journal } = await open(disk);
  await putSparse(journal, 4);
  journal.putCommitIndexes([[0, 2]]);
  await journal.close();
  const { taken, rest, reread } = await takeCommitted(disk);
  assert.deepEqual([taken, rest], ["1:1*100 2:1*100", "3:1*100 4:1*100"]);
  assert.deepEqual([...new Set(reread)], [1, 2, 3, 4]);
});

Deno.test("entries that wait for copies of earlier ones are evicted, and read again", async () => {
  const disk = newDisk(), { journal } = await open(disk), count = 8;
  const last = await putSparse(journal, count);
  journal.putCommitIndexes([[0, count]]);
  // The oldest segments only have entries of group 0 then, which are copied to the end.
  journal.putSnapshotMark(1, Math.floor(last / 3), 1);
  await journal.flush();
  await idle();
  assert.ok(journal.usage().bytesCopiedForward > 0);
  await journal.close();
  const { taken, rest, reread } = await takeCommitted(disk);
  const expected = Array.from({ length: count }, (_, at) => `${at + 1}:1*100`).join(" ");
  assert.deepEqual([taken, rest, reread.slice(-4)], [expected, "", [5, 6, 7, 8]]);
});

Deno.test("short entries keep neither long ones nor those of other groups in memory", async () => {
  const disk = newDisk(), options = { segmentBytes: 8 * SLAB_BYTES };
  const { journal } = await open(disk, options);
  for (let index = 1; index <= 12; index += 2) {
    put(journal, 0, index, SHORT_BYTES);
    put(journal, 0, index + 1, index * 150_000);
    put(journal, 1, (index + 1) / 2, 2_000);
  }
  await journal.close();
  const groups = await reopened(disk, options), entries = groups.get(0)?.entries ?? [];
  assert.match(entriesOf(groups.get(0)), /^1:1\*100 2:1\*150000 .* 12:1\*1650000$/);
  const short = new Set(
    entries.filter(({ index }) => index % 2).map(({ payload }) => payload.slab),
  );
  assert.deepEqual([...short].map(({ bytes }) => bytes.length <= 64 << 10), [true]);
  assert.ok(groups.get(1)?.entries.every(({ payload }) => !short.has(payload.slab)));
});
