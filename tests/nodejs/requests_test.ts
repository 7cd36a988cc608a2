import assert from "node:assert/strict";
import { onNode } from "./program.ts";

Deno.test("the HTTP server on Node releases requests, and ends those that it rejects", async () => {
  const [program = "", ...start] = await onNode();
  const args = start.map((arg) => arg.replace(/mod\.ts$/, "tests/nodejs/requests_check.ts"));
  const { success, stdout } = await new Deno.Command(program, { args: ["--expose-gc", ...args] })
    .output();
  assert.ok(success, new TextDecoder().decode(stdout));
});
