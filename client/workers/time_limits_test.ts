import assert from "node:assert/strict";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { type HandlerCall, TimeLimits } from "./time_limits.ts";

Deno.test("TimeLimits.call() fails after its timeout, however the handler then ends", async () => {
  using time = new VirtualTime();
  const limits = new TimeLimits({ timeoutMs: 100, lost: new AbortController().signal });
  const ends = {
    // It may have stopped in the middle of its work.
    returns: () => "half",
    throws: () => Promise.reject(new Error("aborted")),
    hangs: () => new Promise<string>(() => {}),
  };
  for (const [name, end] of Object.entries(ends)) {
    const handler = async ({ signal }: HandlerCall) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      return await end();
    };
    await assert.rejects(time.until(limits.call(handler)), { name: "TimeoutError" }, name);
  }
  assert.equal(await time.until(limits.call(() => Promise.resolve("all"))), "all");
});
