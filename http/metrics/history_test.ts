import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import type { PlaneFacts } from "../../shard/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { OPERATION, Traffic } from "../exchange.ts";
import { Samples } from "./history.ts";

const NO_BOUND = { now: 0, max: 1, refused: 0 };

/** Two shards, and the samples of the node. */
function given() {
  const clock = new SimClock();
  const shards = [new Traffic(), new Traffic()];
  const node = { liveReaders: 0, residentBytes: 1_000, cpuMs: 0 };
  const errors: unknown[] = [];
  const samples = new Samples({
    clock,
    planes: () =>
      Promise.resolve(shards.map((traffic): PlaneFacts => ({
        traffic,
        liveReaders: { ...NO_BOUND, now: node.liveReaders },
        bodies: NO_BOUND,
      }))),
    usage: () => ({ ...node, handles: undefined }),
    onError: (reason) => errors.push(reason),
  });
  return {
    clock,
    shards,
    node,
    samples,
    errors,
    pass: (ms: number) => clock.until(pause(clock, ms)),
  };
}

Deno.test("Samples contains what all shards did since the last sample", async () => {
  const { clock, shards: [first, second], node, samples, pass } = given();
  assert.ok(first !== undefined && second !== undefined);
  await pass(1);
  assert.equal(samples.report.samples.length, 0);
  for (let n = 0; n < 98; n++) first.record(OPERATION.append, 204, 1.5);
  for (let n = 0; n < 2; n++) second.record(OPERATION.append_batch, 503, 20);
  first.record(OPERATION.read, 200, 1);
  first.record(OPERATION.read, 404, 1);
  second.record(OPERATION.sse, 200, 1);
  first.record(OPERATION.metrics, 200, 1);
  Object.assign(node, { liveReaders: 3, cpuMs: 7_500 });
  await pass(5_000);
  const [sample] = samples.report.samples;
  assert.deepEqual(sample, {
    at_ms: clock.wallOffsetMs + 5_000,
    appends: 98,
    append_errors: 2,
    reads: 2,
    read_errors: 1,
    append_ms_p50: 1.765,
    append_ms_p99: 17.5,
    live_readers: 6,
    memory_bytes: 1_000,
    cpu: 1.5,
  });
  await pass(5_000);
  const idle = samples.report.samples[1];
  assert.deepEqual([idle?.appends, idle?.append_ms_p50, idle?.reads, idle?.cpu], [0, null, 0, 0]);
});

Deno.test("Samples keeps the last 15 minutes", async () => {
  const { clock, samples, pass, errors } = given();
  for (let minute = 0; minute < 20; minute++) await pass(60_000);
  await pass(1);
  const all = samples.report.samples;
  assert.equal(all.length, 180);
  assert.equal(all.at(-1)?.at_ms, clock.wallOffsetMs + 20 * 60_000);
  assert.deepEqual(errors, []);
});
