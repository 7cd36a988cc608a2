/** Nodes with different numbers of shards, and the steps of `docs/operations.md#add-cores`. */

import assert from "node:assert/strict";
import { Load } from "../cluster/load.ts";
import { send } from "../cluster/send.ts";
import { ctlJson } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { startServer } from "../server.ts";

const ADDED = /this node now has 2 journals instead of 1/g;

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
      assert.equal((await grown.log()).match(ADDED)?.length, 1);
      assert.equal(await journalsIn(grown), 2);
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

Deno.test("a single server gets journals with more cores, and keeps them with fewer", async () => {
  const argsOf = (cores: number) => ["--core-count", `${cores}`, "--raft-group-count", "4"];
  const paths = Array.from({ length: 12 }, (_, at) => `/v1/stream/notes/${at}`);
  const headers = { "content-type": "text/plain" };
  await using server = await startServer({ memory: false, args: argsOf(1) });
  for (const path of paths) await send(server.url + path, "PUT", { headers, body: "1" });
  for (const cores of [5, 2]) {
    await server.kill();
    await server.restart(argsOf(cores));
    assert.equal(await journalsIn(server), 2);
    for (const path of paths) await send(server.url + path, "POST", { headers, body: `${cores}` });
  }
  for (const path of paths) assert.equal((await send(server.url + path, "GET")).text, "152");
  assert.equal((await server.stderr()).match(ADDED)?.length, 1);
});
