import assert from "node:assert/strict";
import { entriesOf, newDisk, open, put, reopened } from "../../tests/fixtures/journal.ts";
import type { EntrySink } from "../types.ts";
import { SLAB_BYTES } from "./mod.ts";
import type { RecordHeader } from "./record.ts";
import { ENTRY_COPIED, entryKindId } from "./records/entry.ts";
import { Replay } from "./replay.ts";
import { Slab } from "./slab.ts";

/** An entry of group 0 and term 1. One without a length is no command. */
type Entry = readonly [index: number, length: number, flags?: number];

/** Returns what a sink is asked, as `index+entries/bytes`, and the entries that it has taken. */
function replay(entries: readonly Entry[], isFinal: EntrySink["isFinal"]) {
  const asked: string[] = [], taken: number[] = [];
  const replay = new Replay(() => {}, () => ({
    isFinal(entry, entries, bytes) {
      asked.push(`${entry.index}+${entries}/${bytes}`);
      return isFinal(entry, entries, bytes);
    },
    accept: ({ index }) => void taken.push(index),
  }));
  const slab = new Slab(2_000);
  for (const [index, length, flags = 0] of entries) {
    const kind = entryKindId(length === 0 ? "noop" : "command");
    const record: RecordHeader = { group: 0, kind, flags, index, term: 1, length };
    replay.add(record, slab, 500, 1, 0);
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
