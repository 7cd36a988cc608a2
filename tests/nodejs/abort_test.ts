import assert from "node:assert/strict";
import { onNode } from "./program.ts";

Deno.test("aborting a durable fetch stops the model, also after a garbage collection", async () => {
  const [program = "", ...start] = await onNode();
  const args = start.map((arg) => arg.replace(/mod\.ts$/, "tests/nodejs/abort_check.ts"));
  const { success, stderr } = await new Deno.Command(program, { args: ["--expose-gc", ...args] })
    .output();
  assert.ok(success, new TextDecoder().decode(stderr));
});
