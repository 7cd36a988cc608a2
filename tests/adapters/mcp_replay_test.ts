/** The event store on simulated time, which a real node in the same module would follow. */

import assert from "node:assert/strict";
import { createEventStore } from "../../adapters/mcp.ts";
import { simulatedTest } from "../client/simulated.ts";

simulatedTest(
  "a replay at another process is never empty, or clients would forget where they were",
  async ({ ursula }) => {
    const sent: string[] = [];
    const home = createEventStore(ursula, "slow"), ended = Promise.withResolvers<void>();
    const first = await home.storeEvent("request", { jsonrpc: "2.0" });
    await createEventStore(ursula, "slow", { ttlSeconds: 2 }).replayEventsAfter(first, {
      send(id, message) {
        if ("result" in message) ended.resolve();
        return Promise.resolve(void sent.push(id));
      },
    });
    const response = { jsonrpc: "2.0" as const, id: 1, result: {} };
    const last = await home.storeEvent("request", response);
    await ended.promise;
    assert.deepEqual(sent, [first, last]);
  },
);
