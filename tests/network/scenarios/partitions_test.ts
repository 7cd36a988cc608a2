/** Clients on all nodes while the network between the nodes drops packets. */

import assert from "node:assert/strict";
import { eventually, pause } from "../../http/expect.ts";
import { variants } from "../../long.ts";
import { ELECTION_MS_MAX, GROUP_COUNT, NetworkCluster } from "../cluster.ts";
import type { Drop } from "../machine.ts";
import { LARGE_PACKETS, randomPackets } from "../network.ts";
import { networkTest } from "../network_case.ts";
import type { NetworkNode } from "../node.ts";
import { Workload } from "../workload.ts";

/** Causes a fault around a leader, and returns once the nodes with a quorum have made progress. */
type Fault = (cluster: NetworkCluster, workload: Workload, leader: NetworkNode) => Promise<void>;

/** A fault lasts at least until connections between nodes have timed out, and leaders have changed. */
const FAULT_MS_MIN = 4_000;
/** How long a flapping link is down: around the election timeout, and around that of a connection. */
const FLAPS_MS = [400, 1_000, 2_500];
const LINK_UP_MS = 700;

const FAULTS: Readonly<Record<string, Fault>> = {
  "a leader is cut off from its peers": async (cluster, workload, leader) => {
    const drop = await cluster.isolate(leader);
    const sinceMs = performance.now();
    await endure(workload, drop, cluster.peersOf(leader));
    assert.deepEqual(workload.acknowledgedBy(leader, sinceMs), [], "a minority took writes");
  },

  "a leader can send, but doesn't receive": async (cluster, workload, leader) => {
    const peers = cluster.peersOf(leader);
    const addresses = peers.map(({ machine }) => machine.address).join(", ");
    await endure(workload, await leader.machine.drop(`ip saddr { ${addresses} }`), peers);
  },

  "a leader and a follower don't see each other": async (cluster, workload, leader) => {
    const follower = cluster.node(leader.id % cluster.nodes.length + 1);
    const drop = await cluster.network.cut(leader.machine, [follower.machine]);
    // Each of the two still has a quorum with the third node.
    await endure(workload, drop, cluster.nodes);
  },

  "the link of a leader flaps": async (cluster, workload, leader) => {
    let hasProgressed = false;
    const flap = async () => {
      do {
        for (const downMs of FLAPS_MS) {
          const drop = await cluster.isolate(leader);
          await pause(downMs);
          await drop.remove();
          await pause(LINK_UP_MS);
        }
      } while (!hasProgressed);
    };
    const progress = async () => {
      await pause(FAULT_MS_MIN);
      await workload.progress(cluster.peersOf(leader));
      hasProgressed = true;
    };
    await Promise.all([flap(), progress()]);
  },

  "all links between nodes lose packets": async (cluster, workload, leader) => {
    const lost = randomPackets(5);
    const [one, ...others] = cluster.peersOf(leader).map(({ machine }) => machine);
    assert.ok(one);
    await cluster.network.cut(one, others, lost);
    await endure(workload, await cluster.isolate(leader, lost), cluster.nodes);
  },
};

networkTest(
  import.meta,
  "streams stay linearizable, and nodes with a quorum continue, during partitions and packet loss",
  async (network) => {
    const cluster = await NetworkCluster.prepare(network);
    await cluster.run(() =>
      Workload.during(cluster, {}, async (workload) => {
        let count = 0;
        for (const round of variants([1, 2, 3])) {
          for (const [name, fault] of Object.entries(FAULTS)) {
            const leader = await cluster.leaderOf(count++ % GROUP_COUNT);
            console.log(
              `  round ${round}, node ${leader.id}: ${name}`,
            );
            await fault(cluster, workload, leader);
            await network.heal();
            await workload.progress();
          }
        }
      })
    );
  },
);

networkTest(
  import.meta,
  "streams stay linearizable, and only the node behind an MTU black hole is unready",
  async (network) => {
    const cluster = await NetworkCluster.prepare(network);
    await cluster.run(() =>
      Workload.during(cluster, { messageBytes: 2_000 }, async (workload) => {
        // Heartbeats still arrive, so the node looks healthy, but no message fits through.
        const leader = await cluster.leaderOf(0), peers = cluster.peersOf(leader);
        const drop = await cluster.isolate(leader, LARGE_PACKETS);
        const blamesMtu = async () => /check the MTU/.test(await readinessOf(leader));
        await eventually(blamesMtu, "the node says why it isn't ready", ELECTION_MS_MAX);
        await endure(workload, drop, peers);
        for (const peer of peers) assert.match(await readinessOf(peer), /^ok/);
      })
    );
  },
);

/** Lets a fault take effect, and waits until these nodes serve their clients in spite of it. */
async function endure(
  workload: Workload,
  drop: Drop,
  nodes: readonly NetworkNode[],
): Promise<void> {
  await Promise.all([hasDropped(drop), pause(FAULT_MS_MIN)]);
  await workload.progress(nodes);
}

function hasDropped(drop: Drop): Promise<true> {
  return eventually(async () => await drop.packets() > 0, "the fault drops packets");
}

async function readinessOf({ url }: NetworkNode): Promise<string> {
  return await (await fetch(`${url}/readyz`)).text();
}
