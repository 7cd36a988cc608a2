import { assertPassesOnNode } from "./program.ts";

Deno.test("aborting a durable fetch stops the model, also after a garbage collection", async () => {
  await assertPassesOnNode("abort_check.ts", ["--expose-gc"]);
});
