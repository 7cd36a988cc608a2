/** Runs the other tests of this folder with AI SDK 6 and its provider packages. */

import assert from "node:assert/strict";

Deno.test("chats work with the provider packages of AI SDK 6", async () => {
  const config = "../../adapters/differential/ai6.json";
  const files = ["stories_test.ts", "clicks_test.ts", "overflow_test.ts"];
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["test", "-A", "--no-check", "--config", config, ...files],
    cwd: import.meta.dirname,
  }).output();
  assert.ok(success, await new Blob([stdout, stderr]).text());
});
