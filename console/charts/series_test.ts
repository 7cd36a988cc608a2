import assert from "node:assert/strict";
import type { NodeSample } from "../../protocol/admin/schemas/monitoring.ts";
import { chartData, lastOf } from "./series.ts";

/** A sample at a time in seconds. */
function sampleAt(seconds: number, appends: number): NodeSample {
  return {
    at_ms: seconds * 1000,
    appends,
    append_errors: 0,
    reads: 0,
    read_errors: 0,
    append_ms_p50: null,
    append_ms_p99: null,
    live_readers: 0,
    memory_bytes: 0,
    cpu: 0,
  };
}

Deno.test("chartData() puts the samples of all nodes on one time axis", () => {
  const one = [sampleAt(100.2, 5), sampleAt(105.1, 10), sampleAt(110.3, 20)];
  const two = [sampleAt(106, 1)];
  const [times, ...lines] = chartData([one, two], ({ appends }) => appends);
  assert.deepEqual(times, [100, 105, 110]);
  assert.deepEqual(lines, [[5, 10, 20], [null, 1, null]]);
});

Deno.test("chartData() counts a late sample for the time that it covers, without a gap", () => {
  const late = [sampleAt(100, 50), sampleAt(110, 50), sampleAt(130, 100)];
  const [, line] = chartData([late], ({ appends }, seconds) => appends / seconds);
  assert.deepEqual(line, [10, 5, 5, null, null, null, 5]);
});

Deno.test("chartData() has an empty line for a node without samples", () => {
  assert.deepEqual(chartData([[], []], () => 1), [[], [], []]);
  assert.equal(lastOf([]), null);
  assert.equal(lastOf([1, 2, null]), 2);
});
