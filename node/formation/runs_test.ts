import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { ProcessRuns, type ProcessRunsOptions } from "./runs.ts";

/** Starts a node whose peer says for some time that another process has its data, and then goes down. */
function start(reportsMs: number): Promise<boolean> {
  const clock = new SimClock();
  const verdict = new TextEncoder().encode(JSON.stringify({ usedAt: "node-1:14437" }));
  const runs = new ProcessRuns({
    nodeData: {
      directory: "data",
      hasStarted: true,
      runs: [],
      heard: {},
      keepRuns: async () => {},
    },
    plane: {
      nodes: [2],
      peer: () => clock.monotonicMs() < reportsMs ? { nodeId: 2 } : undefined,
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

/** Two peers say at once that the data of a running node is old. Returns why the node ends. */
async function endings(becomeOldCopy: () => Promise<void>): Promise<string[]> {
  const clock = new SimClock();
  const verdict = new TextEncoder().encode(JSON.stringify({ originalWroteMs: 5 }));
  const reasons: string[] = [];
  const runs = new ProcessRuns({
    nodeData: { directory: "data", runs: [], heard: {}, keepRuns: async () => {}, becomeOldCopy },
    plane: {
      nodes: [2, 3],
      peer: (nodeId: number) => ({ nodeId }),
      call: () => Promise.resolve(verdict),
    },
    process: "p",
    nodes: () => [],
    clock,
    onFatal: ({ message }: Error) => reasons.push(message),
  } as unknown as ProcessRunsOptions); // all that a running node uses
  await runs.isOldCopy();
  await Promise.all([runs.onPeerConnected(2), runs.onPeerConnected(3)]);
  return reasons;
}

Deno.test("onPeerConnected() gives the data up once if several peers know that it is old", async () => {
  let writes = 0;
  const reasons = await endings(() => Promise.resolve(void writes++));
  assert.deepEqual([writes, reasons.length], [1, 1]);
});

Deno.test("onPeerConnected() ends the node instead of rejecting if it can't note that its data is old", async () => {
  assert.deepEqual(await endings(() => Promise.reject(new Error("no room"))), ["no room"]);
});
