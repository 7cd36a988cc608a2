import assert from "node:assert/strict";
import { retryWhileInUse } from "./file_in_use.ts";

function failingWith(...codes: string[]): () => Promise<void> {
  return () => codes.length > 0 ? Promise.reject({ code: codes.shift() }) : Promise.resolve();
}

Deno.test("retryWhileInUse() retries once after each pause, and only for a file in use", async () => {
  await retryWhileInUse(failingWith("EBUSY", "EPERM"), [0, 0]);
  await assert.rejects(retryWhileInUse(failingWith("EBUSY", "EPERM"), [0]), { code: "EPERM" });
  await assert.rejects(retryWhileInUse(failingWith("ENOENT"), [0]), { code: "ENOENT" });
});
