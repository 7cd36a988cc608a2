/** Nodes that change between Deno and Node, and two processes with one data directory. */

import assert from "node:assert/strict";
import { withCluster } from "../cluster/cluster_case.ts";
import { Load } from "../cluster/load.ts";
import { begun, Writer } from "../writers/writer.ts";
import { send } from "../http/client.ts";
import { pause } from "../http/expect.ts";
import { isLong, longTest, variants } from "../long.ts";
import { SMALL, startServer } from "../server.ts";
import { ON_DENO, onNode } from "./program.ts";

const ON_NODE = await onNode();
const RUNTIMES = { Node: ON_NODE, Deno: ON_DENO };
/** How long to write before the runtime changes. */
const WRITE_MS = 500;

Deno.test("a server that changes between Deno and Node keeps all acknowledged appends", async () => {
  const program = { command: ON_DENO, args: isLong ? ["--core-count", "2"] : [], env: SMALL };
  await using server = await startServer(program);
  const writers = Array.from(
    { length: 12 },
    (_, at) => new Writer(server, `/v1/stream/moves/s${at}`, at % 3 === 0),
  );
  const stop = new AbortController();
  const running = Promise.all(writers.map((writer) => writer.run(stop.signal)));
  const moves = [
    [ON_NODE, "stop"],
    [ON_DENO, "kill"],
    [ON_NODE, "kill"],
    [ON_DENO, "stop"],
  ] as const;
  await begun(writers);
  for (const [command, end] of variants(moves, 2)) {
    await pause(WRITE_MS);
    await server[end]();
    program.command = command;
    await server.restart();
  }
  stop.abort();
  await running;
  for (const writer of writers) {
    await writer.settle();
    const { text } = await send(server.url + writer.path, "GET");
    assert.ok(text === writer.content(writer.acknowledged), writer.path);
  }
});

longTest("a cluster whose nodes change their runtime one by one loses no append", async () => {
  await withCluster({ groups: 4 }, async (cluster) => {
    await Load.during(cluster, { streams: 12, readers: 6 }, async (load) => {
      const move = async (id: number, command: readonly string[], end: "stop" | "kill") => {
        const node = cluster.node(id);
        await node[end]();
        node.command = command;
        await node.start();
        await load.progress();
      };
      await move(1, ON_NODE, "stop");
      await move(2, ON_NODE, "kill");
      await move(1, ON_DENO, "kill");
    });
  });
});

for (const [owner, command] of variants(Object.entries(RUNTIMES))) {
  Deno.test(`no other process can use the data of a server on ${owner}`, async () => {
    await using server = await startServer({ command, args: ["--core-count", "1"], env: SMALL });
    const { dataDir } = server;
    for (const other of Object.values(RUNTIMES)) {
      await assert.rejects(
        startServer({ command: other, dataDir, env: SMALL }),
        /exit code 1\)[^]*another process uses this data directory/,
      );
    }
    assert.equal((await send(`${server.url}/healthz`, "GET")).status, 200);
  });
}

Deno.test({
  name: "without the program flock, Node doesn't open data, and says what to do",
  ignore: Deno.build.os !== "linux",
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "ursula-path-" });
    await Deno.symlink("/bin/sh", `${folder}/sh`);
    const env = { ...SMALL, PATH: folder };
    await assert.rejects(
      startServer({ command: ON_NODE, env }),
      /exit code 1\)[^]*install the package util-linux/,
    );
    await using server = await startServer({ command: ON_NODE, env, memory: true });
    assert.equal((await send(`${server.url}/healthz`, "GET")).status, 200);
    await Deno.remove(folder, { recursive: true });
  },
});
