import { assertPassesOnNode } from "./program.ts";

Deno.test("the HTTP server on Node releases requests, and ends those that it rejects", async () => {
  await assertPassesOnNode("requests_check.ts", ["--expose-gc"]);
});
