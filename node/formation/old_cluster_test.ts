import assert from "node:assert/strict";
import { PeerPlane, type PeerSelf } from "../../peer/mod.ts";
import { COMMAND_VERSION } from "../../stream/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimNetwork } from "../../tests/sim/network.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { configFromInput, type ConfigInput } from "../config/mod.ts";
import { callAsGuest } from "../placement/guest.ts";
import type { JoinRequest } from "../placement/join.ts";
import { listenForOldCluster } from "./old_cluster.ts";
import { openNodeData } from "./node_data.ts";

const SECRET = "hush";
const ADDRESS = { hostname: SimNetwork.hostname(1), port: 14437 };

/** An empty server on machine 1, and ways to call it from machine 2. */
function givenServer(input: ConfigInput = {}) {
  const [clock, random] = [new SimClock(), new SimRandom(1)];
  const [disk, network] = [new SimDisk({ random }), new SimNetwork({ clock, random })];
  const usual = { dataDir: "/data", listen: `${ADDRESS.hostname}:4437`, clusterSecret: SECRET };
  const config = configFromInput({ ...usual, ...input }, { cores: 1 });
  const io = { clock, random, disk, network: network.of(1) };
  const far = { clock, random, network: network.of(2) };
  return {
    clock,
    io,
    open: () => openNodeData(config, io, "boot"),
    /** Resolves to whether the server may form a cluster, and after how many seconds it knew. */
    async listen(): Promise<[mayForm: boolean, seconds: number]> {
      const beganMs = clock.monotonicMs();
      const problem = await clock.until(listenForOldCluster(config, io, () => {}));
      return [problem === undefined, Math.floor((clock.monotonicMs() - beganMs) / 1_000)];
    },
    /** Starts node 2, which has the server in its list of nodes. */
    dial(self: Partial<PeerSelf>, secret: string = SECRET): PeerPlane {
      const commandVersions = { min: COMMAND_VERSION, max: COMMAND_VERSION };
      const settings = { clusterId: "ursula", groupCount: 2, commandVersions, coldStore: "own" };
      return new PeerPlane({
        self: { nodeId: 2, storeId: "b", formationId: "f", ...settings, ...self },
        peers: [{ nodeId: 1, ...ADDRESS }],
        io: far,
        secret: new TextEncoder().encode(secret),
        processId: "0123456789abcdef",
        log() {},
        onMessage() {},
        onCall() {},
        onPeer: () => assert.fail("the server must not seem to be up"),
      });
    },
    /** Asks to join, a moment after the server has begun to listen. */
    join(more: Partial<JoinRequest>): void {
      const request = {
        store: "b",
        port: 1,
        scheme: "http",
        clientPort: 2,
        zone: "",
        role: "full",
      };
      const bytes = new TextEncoder().encode(JSON.stringify({ ...request, ...more }));
      const guest = { storeId: "b", secret: SECRET, io: far };
      clock.setTimer(100, () => void callAsGuest(guest, ADDRESS, bytes));
    },
  };
}

Deno.test("listenForOldCluster() waits 4 s, writes nothing, and frees its address", async () => {
  for (const input of [{}, { clusterListen: `${ADDRESS.hostname}:14437` }, { restored: "a" }]) {
    const { clock, io, listen } = givenServer(input);
    assert.deepEqual(await listen(), [true, 4]);
    assert.deepEqual(io.disk.paths(), []);
    await clock.until(io.network.listen(ADDRESS, false, () => {}));
  }
});

Deno.test("listenForOldCluster() doesn't wait if the node can't form a second cluster", async () => {
  const inputs: ConfigInput[] = [
    { recover: "/backup" },
    { raftMemory: true, dataDir: undefined },
    { clusterSecret: undefined },
    { nodeId: 1, raftPeers: ["1=http://a:4437", "2=http://b:4437"] },
    { join: ["b:14437"] },
  ];
  for (const input of inputs) {
    assert.deepEqual(await givenServer(input).listen(), [true, 0], JSON.stringify(input));
  }
});

Deno.test("listenForOldCluster() waits after a failed start, but not after a complete one", async () => {
  const { open, listen } = givenServer();
  const nodeData = await open();
  assert.deepEqual(await listen(), [true, 4]);
  await nodeData.started();
  assert.deepEqual(await listen(), [true, 0]);
});

Deno.test("listenForOldCluster() hears a member that only calls after 3 s", async () => {
  const { clock, dial, listen } = givenServer();
  clock.setTimer(3_000, () => dial({}));
  assert.deepEqual(await listen(), [false, 3]);
});

Deno.test("listenForOldCluster() ignores nodes without the secret or without a cluster", async () => {
  const { dial, listen } = givenServer();
  dial({}, "another secret");
  dial({ nodeId: 3, formationId: "" });
  assert.deepEqual(await listen(), [true, 4]);
});

Deno.test("listenForOldCluster() ignores joining nodes, unless they are members already", async () => {
  const cases: [Partial<JoinRequest>, boolean][] = [
    [{}, true],
    [{ nodeId: 2 }, true],
    [{ nodeId: 1, formation: "single" }, true],
    [{ nodeId: 2, formation: "f" }, false],
  ];
  for (const [request, mayForm] of cases) {
    const { join, listen } = givenServer();
    join(request);
    assert.equal((await listen())[0], mayForm, JSON.stringify(request));
  }
});
