import assert from "node:assert/strict";
import { Durations, type PlaneFacts } from "../../shard/mod.ts";
import { OPERATION, Traffic } from "../exchange.ts";
import { LoadMeter } from "./load.ts";

const PERIOD_MS = 5_000;
const NO_BOUND = { now: 0, max: 1, refused: 0 };

/** What a shard does in every period. */
interface Work {
  /** Shares of the time. */
  readonly ran: number;
  readonly waited?: number;
  /** The average number of unanswered appends. */
  readonly writes?: number;
  readonly lateMs?: number;
  /** New entries of each group. */
  readonly entries?: readonly number[];
}

/** The facts of a shard after `periods` periods of this work. */
function factsAfter(periods: number, work: Work, shard: number): PlaneFacts {
  const { ran, waited = 0, writes = 0, lateMs = 1, entries = [] } = work;
  const ms = periods * PERIOD_MS, traffic = new Traffic(), delays = new Durations();
  traffic.record(OPERATION.append, 204, writes * ms);
  traffic.record(OPERATION.long_poll, 200, 1_000 * ms);
  for (let tick = 0; tick < periods; tick++) delays.record(lateMs);
  return {
    traffic,
    liveReaders: NO_BOUND,
    bodies: NO_BOUND,
    work: {
      shard,
      coreTime: { ranMs: ran * ms, waitedMs: waited * ms },
      loopDelay: delays.cells,
      applied: entries.map((count, at) => [10 * shard + at, 1e6 + count * periods]),
    },
  };
}

function meterAfter(periods: number, shards: readonly Work[]): LoadMeter {
  const meter = new LoadMeter();
  for (let at = 0; at <= periods; at++) {
    meter.measure(shards.map((work, shard) => factsAfter(at, work, shard)), at * PERIOD_MS);
  }
  return meter;
}

const warningFor = (...shards: Work[]) => meterAfter(3, shards).load.warning;

Deno.test("a shard is busy while it runs, and while it waits for a core", () => {
  assert.deepEqual(meterAfter(0, [{ ran: 1 }]).load.shards, []);
  assert.deepEqual(meterAfter(1, [{ ran: 0.1, waited: 0.85 }, { ran: 0.25 }]).load.shards, [
    { shard: 0, busy: 0.95, waiting: 0.85 },
    { shard: 1, busy: 0.25, waiting: 0 },
  ]);
});

Deno.test("a node doesn't warn for small batches, a slow disk or late timers alone", () => {
  assert.equal(warningFor({ ran: 0.9, writes: 6 }), undefined);
  assert.equal(warningFor({ ran: 0.3, writes: 500 }), undefined);
  assert.equal(warningFor({ ran: 0.9, writes: 6 }, { ran: 0, lateMs: 50 }), undefined);
});

Deno.test("the warning says what helps", () => {
  const full = { ran: 0.95, writes: 100, entries: [50, 50, 50] }, light = { ran: 0.4, writes: 100 };
  const cases: [Work[], RegExp][] = [
    [[full], /its only shard is busy; give it more cores/],
    [[{ ran: 1, lateMs: 30 }], /its only shard is busy; give it more cores/],
    [[{ ...full, entries: [150, 0, 0] }], /its only shard is busy; give it more cores/],
    [[full, full], /2 of its 2 shards are busy; give it more cores/],
    [[full, light], /1 of its 2 shards is busy; give it more cores/],
    [[{ ...full, entries: [140, 5, 5] }, light], /spread them over several streams/],
    [[{ ...full, entries: [150] }, light], /give it more cores/],
    [[{ ...full, ran: 0.1, waited: 0.9 }], /other processes use; run fewer of them/],
  ];
  for (const [shards, advice] of cases) assert.match(warningFor(...shards) ?? "", advice);
});

Deno.test("the warning needs two of the last three measurements", () => {
  const full = { ran: 1, writes: 100 };
  assert.equal(meterAfter(1, [full]).load.warning, undefined);
  const meter = meterAfter(2, [full]);
  const warned = [3, 4].map((at) => {
    meter.measure([factsAfter(2, full, 0)], at * PERIOD_MS);
    return meter.load.warning !== undefined;
  });
  assert.deepEqual(warned, [true, false]);
});

Deno.test("nothing is reported if the system doesn't tell the CPU time", () => {
  const meter = new LoadMeter();
  for (let at = 0; at < 4; at++) {
    const { work, ...plane } = factsAfter(at, { ran: 1, writes: 100 }, 0);
    assert.ok(work);
    meter.measure([{ ...plane, work: { ...work, coreTime: undefined } }], at * PERIOD_MS);
  }
  assert.deepEqual(meter.load, { shards: [], warning: undefined });
});
