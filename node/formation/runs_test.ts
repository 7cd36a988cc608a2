import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { ProcessRuns, type ProcessRunsOptions } from "./runs.ts";

/** Starts a node whose peer says for some time that another process has its data, and then goes down. */
function start(reportsMs: number): Promise<boolean> {
  const clock = new SimClock();
  const verdict = new TextEncoder().encode(JSON.stringify({ usedAt: "node-1:14437" }));
  const runs = new ProcessRuns({
    store: { directory: "data", hasStarted: true, runs: [], heard: {}, keepRuns: async () => {} },
    plane: {
      nodes: [2],
      peer: () => clock.monotonicMs() < reportsMs ? { nodeId: 2, protocol: 10 } : undefined,
      call: () => Promise.resolve(verdict),
    },
    process: "p",
    nodes: () => [],
    clock,
  } as unknown as ProcessRunsOptions); // all that a start uses
  return clock.until(runs.isOldCopy().finally(() => runs.close()));
}

Deno.test("isOldCopy() only believes in another process while a peer still reports it", async () => {
  assert.equal(await start(500), false);
  await assert.rejects(start(Infinity), /another process, at node-1:14437/);
});
