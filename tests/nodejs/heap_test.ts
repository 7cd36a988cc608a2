import { assertPassesOnNode } from "./program.ts";

Deno.test("on Node, buffers only cause major collections when memory is short", async () => {
  // Without flags: `--single-threaded-gc` frees buffers so early that V8's limit is never reached.
  await assertPassesOnNode("heap_check.ts", []);
});

Deno.test("on Node, heaps grow by a fixed factor until one is large or memory is short", async () => {
  await assertPassesOnNode("heap_growth_check.ts", []);
});

Deno.test("on Node, the limit of the old generation is estimated exactly", async () => {
  await assertPassesOnNode("heap_limit_check.ts", ["--max-old-space-size=1000"]);
});
