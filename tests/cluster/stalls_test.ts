/** Checks that a cluster of processes tolerates the stalls of a busy test machine. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isLong } from "../long.ts";
import { isOwnProgram } from "../server.ts";
import { sharedClusterTest } from "./cluster_case.ts";

const STALL_MS = 3_000;

if (!isLong && !isOwnProgram) {
  sharedClusterTest("a stalled node keeps its connections and groups", {}, async (cluster) => {
    const leaders = (await cluster.node(1).groups()).map(({ leader }) => leader);
    // Three nodes lead four groups.
    const stalled = cluster.node(leaders.find((id, at) => leaders.indexOf(id) < at) ?? 0);
    const other = cluster.node(stalled.id % 3 + 1), before = await other.log();
    // Unlike `pause()`, this doesn't tell the cluster that the test expects a failover.
    Deno.kill(stalled.server.pid, "SIGSTOP");
    try {
      await sleep(STALL_MS);
      assert.ok((await other.groups()).some(({ leader }) => leader === stalled.id));
      assert.doesNotMatch((await other.log()).slice(before.length), /stopped responding/);
    } finally {
      Deno.kill(stalled.server.pid, "SIGCONT");
    }
  });
}
