import assert from "node:assert/strict";
import { sourceFiles } from "./source.ts";

Deno.test("each assertion of fast-check is awaited, so that its test sees a failure", async () => {
  const files = (await sourceFiles()).filter(({ code }) => /(?<!await )\bfc\.assert\(/.test(code));
  assert.deepEqual(files.map(({ path }) => path), []);
});
