import assert from "node:assert/strict";
import {
  entriesOf,
  fillSegments,
  idle,
  newDisk,
  open,
  positionOf,
  put,
  reopened,
} from "../../tests/fixtures/journal.ts";
import { COPY_FORWARD_SEGMENTS_MIN } from "./format.ts";
import { type Journal, JournalDamaged } from "./mod.ts";

/** The group whose old entries are copied forward, and the group that fills the segments. */
const IDLE = 0, BUSY = 1;

/** Leaves the idle group as the only one that needs the first of many segments. */
async function causeCopy(journal: Journal, beforeMark = () => {}): Promise<number> {
  const last = await fillSegments(journal, BUSY, 1, COPY_FORWARD_SEGMENTS_MIN + 1);
  beforeMark();
  journal.putSnapshotMark(BUSY, last, 1);
  await journal.flush();
  await idle();
  return last;
}

Deno.test("Retention copies neither replaced entries nor old votes forward", async () => {
  const disk = newDisk();
  const { journal } = await open(disk);
  journal.putHardState(IDLE, 1, "old");
  for (const index of [1, 2, 3]) put(journal, IDLE, index, 100);
  // This record has the index and the term of an entry that is still needed.
  journal.putCommitIndexes([[IDLE, 1]]);
  for (const index of [2, 3]) put(journal, IDLE, index, 10, 2);
  await causeCopy(journal, () => journal.putHardState(IDLE, 3, "new"));
  assert.equal(journal.usage().segments, 1);
  assert.equal(journal.usage().bytesCopiedForward, 120);
  const group = (await reopened(disk.crash())).get(IDLE);
  assert.deepEqual([group?.term, group?.votedFor], [3, "new"]);
  assert.equal(entriesOf(group), "1:1*100 2:2*10 3:2*10");
});

Deno.test("Retention keeps a segment whose entries can't all be copied", async () => {
  const disk = newDisk();
  const fatal: Error[] = [];
  const { journal } = await open(disk, { onFatal: (error) => fatal.push(error) });
  for (const index of [1, 2, 3]) put(journal, IDLE, index, 100);
  await journal.flush();
  const [path = ""] = disk.paths();
  await causeCopy(journal, () => disk.rot(path, positionOf(disk, path, 2, 100)));
  assert.ok(fatal[0] instanceof JournalDamaged && fatal[0].path === path, `${fatal}`);
  assert.ok(disk.paths().includes(path));
});

Deno.test("after a restart, Retention keeps an entry that precedes copies of older ones", async () => {
  const disk = newDisk();
  const first = await open(disk);
  // The process ends before it has deleted the originals.
  disk.remove = () => Promise.resolve();
  put(first.journal, IDLE, 1, 100);
  const last = await causeCopy(first.journal, () => put(first.journal, IDLE, 2, 100));
  assert.equal(first.journal.usage().bytesCopiedForward, 100);
  await first.journal.endSegment();
  await first.journal.close();
  const next = disk.kill();
  const { journal } = await open(next, { sinkOf: () => ({ isFinal: () => true, accept() {} }) });
  journal.putSnapshotMark(IDLE, 1, 1);
  journal.putSnapshotMark(BUSY, last + 1, 1);
  await journal.flush();
  await idle();
  assert.equal(entriesOf((await reopened(next.crash())).get(IDLE)), "2:1*100");
});
