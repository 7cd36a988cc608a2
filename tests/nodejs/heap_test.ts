import { assertPassesOnNode } from "./program.ts";

/** Without these, V8 sizes the heap by the speed of its threads, and so by the machine's load. */
const STEADY = ["--single-threaded-gc", "--heap-growing-percent=300"];

Deno.test("on Node, buffers only cause major collections when memory is short", async () => {
  await assertPassesOnNode("heap_check.ts", STEADY);
});

Deno.test("on Node, heaps grow by a fixed factor until one is large or memory is short", async () => {
  await assertPassesOnNode("heap_growth_check.ts", []);
});
