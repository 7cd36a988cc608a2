import assert from "node:assert/strict";
import { VirtualTime } from "../tests/client/virtual_time.ts";
import { Heartbeat } from "./heartbeat.ts";

Deno.test("waitFor() waits for slow work when Date is frozen", async () => {
  using time = new VirtualTime();
  const now = Date.now;
  const frozenMs = now();
  const heartbeat = new Heartbeat();
  Date.now = () => frozenMs;
  try {
    const work = new Promise((resolve) => setTimeout(resolve, 10_000));
    assert.equal(await time.until(heartbeat.waitFor(work)), true);
  } finally {
    Date.now = now;
    heartbeat.stop();
  }
});
