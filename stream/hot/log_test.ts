import assert from "node:assert/strict";
import * as fc from "fast-check";
import { ROW_CHUNKS } from "./chunk_row.ts";
import { newSlab, StreamLog } from "./log.ts";
import { messageEnds } from "./message_ends.ts";

/** A log with the expected ends of all messages, and its start. */
interface LongLog {
  readonly log: StreamLog;
  readonly ends: number[];
}

/** Creates chunks in several rows. Every `batch`th has three messages. */
function longLog(chunks: number, batch: number): LongLog {
  const log = new StreamLog();
  const slab = newSlab(8 * chunks);
  const ends = [0];
  for (let i = 0; i < chunks; i++) {
    const start = ends.at(-1) ?? 0;
    const lengths = i % batch === 0 ? [1, 3, 2] : [1 + i % 4];
    for (const length of lengths) ends.push((ends.at(-1) ?? 0) + length);
    log.push(slab, start, (ends.at(-1) ?? 0) - start, messageEnds(lengths));
  }
  return { log, ends };
}

function check({ log, ends }: LongLog, picks: readonly number[]): void {
  assert.deepEqual([log.start, log.end], [ends[0], ends.at(-1)]);
  assert.equal(log.countOf(log.start, log.end), ends.length - 1);
  assert.deepEqual([log.start, ...log.ends(log.start, log.end)], ends);
  for (const pick of picks) {
    const at = pick % ends.length;
    const count = (pick >>> 8) % ends.length;
    const [from = 0, to = 0] = [ends[at], ends[Math.min(at + count, ends.length - 1)]];
    const left = Math.max(0, at + count - ends.length + 1);
    assert.deepEqual(log.advance(from, count), { at: to, left });
    assert.deepEqual(log.retreat(to, count - left), { at: from, left: 0 });
    assert.equal(log.countOf(from, to), count - left);
    assert.equal(
      log.slices(from, to).reduce((sum, { start, end }) => sum + end - start, 0),
      to - from,
    );
  }
}

Deno.test("a log with many rows counts messages correctly, wherever it is split", async () => {
  const parts = fc.record({
    chunks: fc.integer({ min: 1, max: 4 * ROW_CHUNKS }),
    batch: fc.integer({ min: 1, max: 2_000 }),
    cuts: fc.array(fc.nat(), { maxLength: 4 }),
    picks: fc.array(fc.nat(), { minLength: 8, maxLength: 8 }),
  });
  await fc.assert(
    fc.property(parts, ({ chunks, batch, cuts, picks }) => {
      let whole = longLog(chunks, batch);
      check(whole, picks);
      for (const cut of cuts) {
        const { log, ends } = whole;
        const at = cut % ends.length;
        const before = log.footprint;
        const taken = { log: log.takeBefore(ends[at] ?? 0), ends: ends.slice(0, at + 1) };
        whole = { log, ends: ends.slice(at) };
        check(taken, picks);
        check(whole, picks);
        const shared = taken.log.chunks + log.chunks - chunks;
        chunks = log.chunks;
        assert.equal(taken.log.footprint + log.footprint - before, shared === 1 ? 124 : 0);
        log.push(newSlab(9), 0, 9, undefined);
        chunks++;
        whole.ends.push(log.end);
      }
    }),
    { numRuns: 60 },
  );
});

Deno.test("StreamLog.takeBefore() changes nothing at the start, even in the middle of a chunk", () => {
  const { log, ends } = longLog(1, 1);
  log.takeBefore(ends[1] ?? 0);
  const taken = log.takeBefore(ends[1] ?? 0);
  assert.deepEqual([taken.chunks, taken.start, taken.end], [0, ends[1], ends[1]]);
  check({ log, ends: ends.slice(1) }, [0, 1, 258]);
});

Deno.test("StreamLog.takeBefore() doesn't keep removed data in memory", () => {
  const { log } = longLog(3 * ROW_CHUNKS, 7);
  const first = log.slabOf(0);
  log.push(newSlab(9), 0, 9, undefined);
  log.takeBefore(log.endOf(3 * ROW_CHUNKS - 1));
  assert.equal(log.chunks, 1);
  assert.notEqual(log.slabOf(0), first);
});
