/** What only a real resolver and a real kernel show: slow look-ups, and sockets that are left behind. */

import assert from "node:assert/strict";
import { KEEPALIVE_SECONDS } from "../../../io/connections.ts";
import { send } from "../../cluster/send.ts";
import { eventually, pause } from "../../http/expect.ts";
import { RawConnection, request } from "../../http/raw.ts";
import { ELECTION_MS_MAX, NetworkCluster } from "../cluster.ts";
import { NameServer } from "../name_server.ts";
import { networkTest } from "../network_case.ts";
import { type NetworkNode, PORTS } from "../node.ts";
import { Workload } from "../workload.ts";

/** Long enough for several attempts to connect, each of which is given up after two seconds. */
const BLIP_MS = 8_000;

networkTest(
  import.meta,
  "idle clients have a keepalive, and with slow DNS, nodes reconnect and close abandoned attempts",
  async (network) => {
    const dns = await NameServer.start(network);
    const cluster = await NetworkCluster.prepare(network, { peerName: (id) => `node-${id}.test` });
    for (const { id, machine } of cluster.nodes) {
      dns.addresses.set(`node-${id}.test`, machine.address);
      await machine.replaceFile("/etc/resolv.conf", dns.resolvConf);
    }
    await cluster.run(async () => {
      await assertKeepalive(cluster.node(1));
      await Workload.during(cluster, {}, async (workload) => {
        const node = cluster.node(1);
        dns.delayMs = 5_000;
        await cluster.isolate(node);
        await pause(BLIP_MS);
        const attempts = await socketsOf(node, "state", "syn-sent");
        assert.ok(attempts.length <= cluster.peersOf(node).length, attempts.join("\n"));
        await network.heal();
        await workload.progress();
        assert.match(await node.log(), /last known address of node-2\.test: DNS is slow/);
      });
    });
  },
);

async function assertKeepalive(node: NetworkNode): Promise<void> {
  assert.equal((await send(`${node.url}/readyz`, "GET")).status, 200);
  using connection = await RawConnection.open(node.address);
  await connection.write(request("GET", "/healthz"));
  await connection.answer(ELECTION_MS_MAX);
  const clients = () => socketsOf(node, "state", "established", "sport", `${PORTS.client}`);
  const secondsOf = (line: string) => Number(/keepalive,(\d+)sec/.exec(line)?.[1]);
  await eventually(async () => {
    const lines = await clients();
    return lines.length > 0 && lines.every((line) => secondsOf(line) <= KEEPALIVE_SECONDS);
  }, "all connections of clients have a keepalive timer");
}

/** One line for each TCP socket of a node, with its timers. */
async function socketsOf({ machine }: NetworkNode, ...filter: string[]): Promise<string[]> {
  return (await machine.run("ss", "-Htno", ...filter)).split("\n").filter((line) => line !== "");
}
