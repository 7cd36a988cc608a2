import assert from "node:assert/strict";
import { COLD_FACTS, groupFacts, shardFacts } from "../tests/fixtures/node_facts.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { RecentRefusals } from "./recent_refusals.ts";

Deno.test("RecentRefusals knows for a minute what a counter grew for", async () => {
  const clock = new SimClock();
  let facts = shardFacts();
  const refusals = new RecentRefusals(clock, () => facts, (line) => assert.fail(line));
  assert.deepEqual(refusals.refresh(), []);
  const writes = { now: 0, max: 9, refused: 2 };
  const cold = { ...COLD_FACTS, refusals: 1 };
  facts = shardFacts({ writes });
  await clock.run(1_000);
  assert.deepEqual(refusals.refresh(), ["writes_in_flight"]);
  facts = shardFacts({ writes, cold });
  await clock.run(1_000);
  assert.deepEqual(refusals.refresh(), ["writes_in_flight", "cold_backlog"]);
  await clock.run(59_500);
  assert.deepEqual(refusals.refresh(), ["cold_backlog"]);
  const groups = [groupFacts({ overloads: 1 }), groupFacts({ id: 1, overloads: 1 })];
  facts = shardFacts({ writes, cold, groups });
  await clock.run(500);
  assert.deepEqual(refusals.refresh(), ["proposals_in_flight"]);
  refusals.stop();
});

Deno.test("RecentRefusals notices when something was refused, even if nobody asks", async () => {
  const clock = new SimClock();
  let facts = shardFacts();
  const refusals = new RecentRefusals(clock, () => facts, (line) => assert.fail(line));
  facts = shardFacts({ writes: { now: 0, max: 9, refused: 1 } });
  await clock.run(60_000);
  assert.deepEqual(refusals.refresh(), ["writes_in_flight"]);
  await clock.run(16_000);
  assert.deepEqual(refusals.refresh(), []);
  refusals.stop();
});

Deno.test("RecentRefusals tells apart the limits that share a counter", () => {
  const none = { now: 0, max: 9, refused: 0 };
  const one = { ...none, refused: 1 };
  const traffic = { responses: new Float64Array(0), durations: new Float64Array(0) };
  const plane = { liveReaders: one, bodies: none, traffic };
  const { disk } = shardFacts();
  const rows: [Parameters<typeof shardFacts>[0], string][] = [
    [{ plane }, "live_readers"],
    [{ plane: { ...plane, readersRefusedFor: { memory: 1, handles: 0 } } }, "reader_memory"],
    [{ plane: { ...plane, readersRefusedFor: { memory: 0, handles: 1 } } }, "reader_handles"],
    [{ writes: one, writesRefusedAsFull: 1 }, "write_queue"],
    [{ disk: { ...disk, refused: 1 } }, "disk_free_bytes"],
    [{ disk: { ...disk, refused: 1, refusedAsLow: 1 } }, "own_disk"],
  ];
  for (const [more, reason] of rows) {
    const refusals = new RecentRefusals(new SimClock(), () => shardFacts(more), assert.fail);
    assert.deepEqual(refusals.refresh(), [reason]);
    refusals.stop();
  }
});
