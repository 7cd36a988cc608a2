/** Run by `heap_test.ts` on Node. Fails if V8 doesn't react to buffers as `io/heap.ts` expects. */

import assert from "node:assert/strict";
import { constants, PerformanceObserver } from "node:perf_hooks";
import { setTimeout } from "node:timers/promises";
import { SystemClock } from "../../io/clock.ts";
import { MemoryRoom, tuneGarbageCollector } from "../../io/heap.ts";
import { eventually } from "../eventually.ts";

const MIB = 2 ** 20;

tuneGarbageCollector(1, 4096 * MIB);
let majors = 0;
new PerformanceObserver((list) => {
  for (const entry of list.getEntries()) {
    if (entry.toJSON().detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) majors++;
  }
}).observe({ entryTypes: ["gc"] });

// With V8's own limit, these buffers cause more than ten major collections.
for (let n = 0; n < 1_024; n++) {
  new Uint8Array(MIB);
  if (n % 8 === 0) await setTimeout(2);
}
assert.ok(majors <= 4, `${majors} major collections`);

// Each refusal must still cause one.
for (let n = 0; n < 4; n++) {
  const before = majors;
  new MemoryRoom(new SystemClock(), 0).admits(1);
  await eventually(() => majors > before, "a major collection", 5_000);
}
