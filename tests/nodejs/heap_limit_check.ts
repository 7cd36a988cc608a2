/** Run by `heap_test.ts` on Node. Fails unless `io/heap.ts` knows the size of the young generation. */

import assert from "node:assert/strict";
import { totalmem } from "node:os";
import process from "node:process";
import { heapLimitBytes } from "../../io/heap.ts";

const machineBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
assert.equal(heapLimitBytes(machineBytes, ""), 1000 * 2 ** 20);
