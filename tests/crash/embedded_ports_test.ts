/** An embedded node only opens its port for other nodes if the program may want a cluster. */

import assert from "node:assert/strict";
import { SystemClock } from "../../io/clock.ts";
import { systemRandom } from "../../io/random.ts";
import { tcpNetwork } from "../../io/tcp.ts";
import { type ConfigInput, createNode, type UrsulaNode } from "../../mod.ts";
import { PeerPlane } from "../../peer/mod.ts";
import { COMMAND_VERSION } from "../../stream/mod.ts";
import { freePorts } from "../cluster/ports.ts";
import { eventually } from "../http/expect.ts";
import { needing } from "../platform.ts";
import { startServer } from "../server.ts";

const PEER_PORT_OFFSET = 10_000;
const NOTES = "/v1/stream/notes";

/** A data directory and an address, for nodes that run one after the other. */
async function givenApp() {
  const dataDir = await Deno.makeTempDir({ prefix: "ursula-embedded-" });
  const [port = 0] = freePorts(1);
  const peerPort = port + PEER_PORT_OFFSET;
  return {
    dataDir,
    peerPort,
    async start(more: ConfigInput = {}): Promise<UrsulaNode & AsyncDisposable> {
      const small = { cores: 1, raftGroupCount: 2, logLevel: "error" } as const;
      const node = await createNode({ ...small, dataDir, listen: `127.0.0.1:${port}`, ...more });
      return Object.assign(node, { [Symbol.asyncDispose]: () => node.close() });
    },
    [Symbol.asyncDispose]: () => Deno.remove(dataDir, { recursive: true }),
  };
}

/** Counts the sockets that listen on a port. Each shard has its own. */
async function listenersOn(port: number): Promise<number> {
  const hex = port.toString(16).toUpperCase().padStart(4, "0");
  const table = await Deno.readTextFile("/proc/net/tcp");
  return table.split("\n").filter((row) => row.includes(`:${hex} 00000000:0000 0A`)).length;
}

Deno.test({
  ...needing("/proc", "an embedded node admits other nodes only after listen(), on every shard"),
  async fn() {
    await using app = await givenApp();
    {
      await using node = await app.start({ cores: 2, zone: undefined });
      await node.listenAdmin({ port: 0 });
      assert.equal(await listenersOn(app.peerPort), 0);
      await node.listen();
      assert.equal(await listenersOn(app.peerPort), 2);
    }
    assert.equal(await listenersOn(app.peerPort), 0);
  },
});

Deno.test({
  ...needing("/proc", "an embedded node with a cluster option admits other nodes from the start"),
  async fn() {
    await using app = await givenApp();
    const inputs: ConfigInput[] = [
      { clusterListen: `127.0.0.1:${app.peerPort}` },
      { clusterSecret: "a secret that all nodes of this cluster share" },
      { clusterId: "ursula" },
      { nodeId: 1 },
      { advertise: "127.0.0.1" },
    ];
    for (const input of inputs) {
      await using _node = await app.start(input);
      assert.equal(await listenersOn(app.peerPort), 1, JSON.stringify(input));
    }
  },
});

Deno.test({
  ...needing("/proc", "an embedded node that another one has joined admits it after a restart"),
  async fn() {
    await using app = await givenApp();
    {
      await using alone = await app.start();
      const created = await alone.fetch(`http://app${NOTES}`, { method: "PUT", body: "private" });
      assert.equal(created.status, 201);
    }
    await using first = await app.start();
    await first.listen();
    const [port = 0] = freePorts(1);
    await using second = await startServer({
      args: [
        ...["--join", `127.0.0.1:${app.peerPort}`, "--core-count", "1"],
        ...["--cluster-listen", `127.0.0.1:${port}`],
      ],
    });
    const hasNotes = async () => await (await fetch(second.url + NOTES)).text() === "private";
    await eventually(hasNotes, "the second node has joined", 90_000);
    await first.close();

    await using _restarted = await app.start();
    assert.equal(await listenersOn(app.peerPort), 1);
    await eventually(hasNotes, "the cluster works again", 90_000);
  },
});

Deno.test("an empty embedded node stays up, but not ready, if a member calls it", async () => {
  await using app = await givenApp();
  const secret = "a secret that all nodes of this cluster share";
  const clock = new SystemClock();
  const commandVersions = { min: COMMAND_VERSION, max: COMMAND_VERSION };
  const settings = { clusterId: "ursula", groupCount: 2, commandVersions, coldStore: "own" };
  const member = new PeerPlane({
    self: { nodeId: 2, storeId: "b", formationId: "f", ...settings },
    peers: [{ nodeId: 1, hostname: "127.0.0.1", port: app.peerPort }],
    io: { clock, random: systemRandom, network: tcpNetwork },
    secret: new TextEncoder().encode(secret),
    processId: "0123456789abcdef",
    log() {},
    onMessage() {},
    onCall() {},
  });
  await using node = await app.start({ clusterSecret: secret, cores: 2 })
    .finally(() => member.close().then(() => clock.close()));
  const { url } = await node.listen();
  assert.equal(await (await fetch(`${url}/healthz`)).text(), "ok\n");
  for (const [method, path] of [["GET", "/readyz"], ["PUT", NOTES]] as const) {
    const response = await node.fetch(url + path, { method });
    assert.equal(response.status, 503);
    assert.match((await response.json()).error.message, /node 2 .*--join.*stop the old nodes/);
  }
  assert.deepEqual([...Deno.readDirSync(app.dataDir)], []);
});
