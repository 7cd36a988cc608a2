/** The Rust client writes and reads while the nodes of a cluster are killed in turn. */

import assert from "node:assert/strict";
import { withCluster } from "../cluster/cluster_case.ts";
import { WAIT_MS_MAX } from "../contract/call.ts";
import { readLines } from "../contract/launchers/process.ts";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { build, rustTest } from "./cargo.ts";

const ROUNDS = isLong ? 10 : 1;

rustTest("the Rust client loses and duplicates nothing while nodes are killed", async () => {
  const path = await build("failover");
  await withCluster({}, async ({ nodes }) => {
    const args = nodes.map(({ url }) => url);
    await using program = new Deno.Command(path, { args, stdin: "piped", stdout: "piped" }).spawn();
    const lines: string[] = [];
    const output = readLines(program.stdout, (line) => lines.push(line));

    async function awaitProgress(): Promise<void> {
      lines.length = 0;
      await eventually(() => new Set(lines).size === 3, "all three readers advance", WAIT_MS_MAX);
    }

    for (let round = 0; round < ROUNDS; round++) {
      for (const node of nodes) {
        await awaitProgress();
        await node.kill();
        await awaitProgress();
        await node.start();
      }
    }
    await program.stdin.close();
    await output;
    assert.ok((await program.status).success);
    console.log(`  ${ROUNDS * nodes.length} kills, ${lines.at(-1)}`);
  });
});
