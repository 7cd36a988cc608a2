import assert from "node:assert/strict";
import { heapCheck } from "./heap_check.ts";

Deno.test("heapCheck() fails a fold above its heap, but not for garbage", () => {
  const heap = { used_heap_size: 0 };
  let live = 90;
  const check = heapCheck(100, () => heap, () => heap.used_heap_size = live);
  heap.used_heap_size = 500;
  check();
  heap.used_heap_size = live = 130;
  assert.throws(check, { reason: "out_of_memory" });
});
