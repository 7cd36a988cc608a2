import assert from "node:assert/strict";
import {
  DIRECTORY,
  entriesOf,
  fillSegments,
  newDisk,
  open,
  positionOf,
  put,
  reopened,
} from "../../tests/fixtures/journal.ts";
import { JournalDamaged } from "./mod.ts";
import { spareName } from "./names.ts";
import { RECORD_HEADER_BYTES } from "./record.ts";
import { WRITE_HEADER_BYTES } from "./write_header.ts";

const QUIET = { log: () => {} };

Deno.test("recover() reads segments in order, however the directory lists them", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  const last = await fillSegments(journal, 0, 1, 3);
  await journal.close();
  const list = disk.list.bind(disk);
  disk.list = async (path) => (await list(path)).reverse();
  assert.equal((await reopened(disk)).get(0)?.entries.length, last);
});

Deno.test("recover() removes the spare files of its own journal only", async () => {
  const disk = newDisk();
  await reopened(disk);
  const paths = [0, 1].map((journal) => `${DIRECTORY}/${spareName(journal, 77)}`);
  for (const path of paths) (await disk.open(path, { create: true })).close();
  await reopened(disk);
  assert.deepEqual(paths.map((path) => disk.paths().includes(path)), [false, true]);
});

Deno.test("recover() rejects a segment with a damaged header", async () => {
  const disk = newDisk();
  await reopened(disk);
  const [path = ""] = disk.paths();
  disk.rot(path, 20);
  await assert.rejects(open(disk), new JournalDamaged(path, 0, "the file header is damaged"));
});

Deno.test("recover() removes unsynced writes if the first one has lost its header", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  put(journal, 0, 1, 100);
  await journal.flush();
  for (const index of [2, 3]) {
    put(journal, 0, index, 100);
    journal.flush();
  }
  const killed = disk.kill(), [path = ""] = killed.paths();
  killed.rot(path, positionOf(killed, path, 2, 100) - RECORD_HEADER_BYTES - WRITE_HEADER_BYTES);
  assert.equal(entriesOf((await reopened(killed, QUIET)).get(0)), "1:1*100");
});

Deno.test("recover() ignores a snapshot mark in an incomplete write", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  put(journal, 0, 1, 100);
  await journal.flush();
  journal.putSnapshotMark(0, 1, 1);
  put(journal, 0, 2, 100);
  journal.flush();
  const killed = disk.kill(), [path = ""] = killed.paths();
  killed.rot(path, positionOf(killed, path, 2, 100));
  const group = (await reopened(killed, QUIET)).get(0);
  assert.deepEqual([group?.snapshotIndex, entriesOf(group)], [0, "1:1*100"]);
});

Deno.test("recover() skips entries that the marks of the newest segment cover", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  for (const index of [1, 2, 3]) put(journal, 0, index, 100);
  journal.putSnapshotMark(0, 2, 1);
  await journal.endSegment();
  await journal.close();
  const taken: number[] = [];
  await reopened(disk, {
    sinkOf: () => ({ isFinal: () => true, accept: ({ index }) => void taken.push(index) }),
  });
  assert.deepEqual(taken, [3]);
});
