import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimNetwork } from "../../tests/sim/network.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { ClusterMember } from "./cluster_member.ts";
import { configFromInput } from "../config/mod.ts";
import { type NodeData, openNodeData } from "./node_data.ts";

const PEERS = [1, 2, 3].map((nodeId) => `${nodeId}=http://${SimNetwork.hostname(nodeId)}:4437`);

/** Three nodes until their shards would start. */
class Nodes {
  readonly clock = new SimClock();
  readonly random = new SimRandom(4);
  readonly network = new SimNetwork({ clock: this.clock, random: this.random });
  readonly disks = [1, 2, 3].map(() => new SimDisk({ random: this.random }));
  readonly lines: string[] = [];

  async start(
    nodeId: number,
    { secret = "hush", shared = false, host = nodeId } = {},
  ): Promise<{ nodeData: NodeData; node: ClusterMember; formed: Promise<void> }> {
    const config = configFromInput(
      {
        nodeId,
        raftPeers: PEERS,
        listen: `${SimNetwork.hostname(host)}:4437`,
        clusterSecret: secret,
        raftInitMembership: true,
        dataDir: "/data",
        cores: 1,
      },
      { cores: 1 },
    );
    const disk = this.disks[host - 1] ?? assert.fail();
    const { clock, random } = this;
    const io = { clock, random, disk, network: this.network.of(host) };
    const nodeData = await openNodeData(config, io, "boot");
    const log = (line: string) => this.lines.push(`${nodeId}: ${line}`);
    const onFatal = (reason: Error) => assert.fail(reason);
    const cluster = config.cluster ?? assert.fail();
    const node = new ClusterMember({ config, cluster, nodeData, io, shared, log, onFatal });
    await node.listen();
    return { nodeData, node, formed: node.formed() };
  }

  wipe(nodeId: number): void {
    this.network.kill(nodeId);
    this.disks[nodeId - 1]?.kill();
    this.disks[nodeId - 1] = new SimDisk({ random: this.random });
  }
}

Deno.test("formed() resolves on three nodes that reach each other, and on one that lost all", async () => {
  const nodes = new Nodes();
  const { clock } = nodes;
  const first = await clock.until(Promise.all([1, 2, 3].map((nodeId) => nodes.start(nodeId))));
  await clock.until(Promise.all(first.map(({ formed }) => formed)), 2_000);
  const members = first.map(({ nodeData }) => nodeData.member);
  for (const { nodeData } of first) assert.deepEqual(nodeData.founders, members);
  await clock.run(1_000);
  assert.deepEqual(first[0]?.nodeData.record?.unconfirmed, []);
  for (const nodeId of [2, 1]) {
    nodes.wipe(nodeId);
    const again = await clock.until(nodes.start(nodeId));
    await clock.until(again.formed, 5_000);
    assert.equal(again.nodeData.record?.id, first[2]?.nodeData.record?.id);
    assert.deepEqual(again.nodeData.founders, []);
  }
});

Deno.test("formed() waits while a node does not know the secret", async () => {
  const nodes = new Nodes();
  const { clock } = nodes;
  const [one] = await clock.until(
    Promise.all([nodes.start(1), nodes.start(2), nodes.start(3, { secret: "guess" })]),
  );
  await clock.run(10_000);
  assert.equal(one.nodeData.record, undefined);
  assert.ok(
    nodes.lines.includes("1: this node belongs to no cluster yet: no answer from node 3 yet"),
  );
});

Deno.test("listen() refuses a port that another process shares among its own shards", async () => {
  const nodes = new Nodes();
  const address = { hostname: SimNetwork.hostname(1), port: 14_437 };
  await nodes.network.of(1).listen(address, true, () => {});
  await assert.rejects(
    nodes.start(1, { shared: true }),
    /--cluster-listen.*:14437: address already in use/,
  );
  await nodes.clock.until(nodes.start(2, { shared: true }));
});

Deno.test("isOldCopy() finds out that another process uses the data", async () => {
  const nodes = new Nodes();
  const { clock, disks } = nodes;
  const first = await clock.until(Promise.all([1, 2, 3].map((nodeId) => nodes.start(nodeId))));
  await clock.until(Promise.all(first.map(({ formed }) => formed)), 2_000);
  for (const { node, nodeData } of first) {
    assert.equal(await clock.until(node.isOldCopy()), false);
    await clock.until(nodeData.started());
  }
  disks.push(disks[0]?.copy() ?? assert.fail());
  const copy = await clock.until(nodes.start(1, { host: 4 }));
  await assert.rejects(
    clock.until(copy.node.isOldCopy(), 10_000),
    /another process, at .*, uses a/,
  );
  // The original goes on, and nobody takes it for a copy of its copy.
  await clock.until(copy.node.close());
  first[0]?.node.runs.wrote();
  await clock.run(10_000);
});
