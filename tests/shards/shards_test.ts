/** Nodes with different numbers of shards, and the steps of `docs/operations.md#add-cores`. */

import assert from "node:assert/strict";
import { Load } from "../cluster/load.ts";
import { send } from "../cluster/send.ts";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { eventually } from "../http/expect.ts";
import { startServer } from "../server.ts";

const TOO_FEW = /Raft groups run on only 1 of this node's 5 cores instead of 2/;

async function journalsIn({ dataDir }: { readonly dataDir: string }): Promise<number> {
  return JSON.parse(await Deno.readTextFile(`${dataDir}/identity.json`)).journalCount;
}

Deno.test("nodes with 1 to 8 shards lose nothing through kills and a replacement", async () => {
  await withOperatedCluster({ cores: [8, 2, 1], groups: 12 }, async (cluster, _, config) => {
    await Load.during(cluster, { streams: 24, readers: 6, paceMs: 100 }, async (load) => {
      const grown = cluster.node(3);
      grown.args = grown.args.with(grown.args.indexOf("--core-count") + 1, "5");
      for (const node of cluster.nodes) {
        await node.kill();
        await load.progress();
        await node.start();
        await load.progress();
      }
      assert.match(await grown.log(), TOO_FEW);
      await grown.stop();
      await grown.wipe();
      await grown.launch();
      await grown.listening();
      await ctlJson(["replace-node", "--node", "3", "--config", config]);
      await grown.ready();
      assert.deepEqual(await Promise.all(cluster.nodes.map(journalsIn)), [3, 1, 2]);
      // Every write now needs both nodes with several owners.
      await cluster.node(2).kill();
      await load.progress();
      await cluster.node(2).start();
    });
  });
});

Deno.test("a single server warns of too few journals, and a copy of it has enough", async () => {
  const argsOf = (cores: number) => ["--core-count", `${cores}`, "--raft-group-count", "4"];
  const path = "/v1/stream/notes/one", headers = { "content-type": "text/plain" };
  await using old = await startServer({ memory: false, args: argsOf(1) });
  await send(old.url + path, "PUT", { headers, body: "kept" });
  await old.stop();
  await old.restart(argsOf(5));
  await eventually(async () => TOO_FEW.test(await old.stderr()), "the log has the warning");
  await using fresh = await startServer({ memory: false, args: argsOf(5) });
  const { code, stderr } = await ctl(["copy", old.url, fresh.url]);
  assert.equal(code, 0, stderr);
  assert.equal((await send(fresh.url + path, "GET")).text, "kept");
  assert.equal(await journalsIn(fresh), 2);
  assert.doesNotMatch(await fresh.stderr(), /Raft groups run on only/);
});
