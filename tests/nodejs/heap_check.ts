/** Run by `heap_test.ts` on Node. Fails if V8 doesn't react to buffers as `io/heap.ts` expects. */

import assert from "node:assert/strict";
import { constants, PerformanceObserver } from "node:perf_hooks";
import { setImmediate, setTimeout } from "node:timers/promises";
import { SystemClock } from "../../io/clock.ts";
import { MemoryRoom, tuneGarbageCollector } from "../../io/heap.ts";
import { eventually } from "../eventually.ts";

const MIB = 2 ** 20;

tuneGarbageCollector(1, 4096 * MIB);
// A busy heap has a large young generation, so that many buffers pile up between minor collections.
const live = Array.from({ length: 500_000 }, (_, n) => ({ n, name: `chats/${n}` }));
await setTimeout(200);
let majors = 0;
new PerformanceObserver((list) => {
  for (const entry of list.getEntries()) {
    if (entry.toJSON().detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) majors++;
  }
}).observe({ entryTypes: ["gc"] });

// With V8's own limit, these buffers cause more than ten major collections.
for (let n = 0; n < 32_768; n++) {
  new Uint8Array(MIB / 16);
  if (n % 32 === 0) await setImmediate();
}
await setTimeout(100);
assert.ok(majors <= 4, `${majors} major collections beside ${live.length} objects`);

// Each refusal must still cause one.
for (let n = 0; n < 4; n++) {
  const before = majors;
  new MemoryRoom(new SystemClock(), 0).admits(1);
  await eventually(() => majors > before, "a major collection", 5_000);
}
