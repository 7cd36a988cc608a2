/** `/readyz` and `/healthz` of all nodes during different failures. */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { simClusterTest } from "./simulation.ts";
import { isSimulated } from "./hosts.ts";

const GROUPS = 8;
/** Connections end after two seconds without data. The rest is for busy machines. */
const NOTICED_MS_MAX = 15_000;
/** Time for a process to start, on a busy machine. */
const LISTENING_MS_MAX = 60_000;
/** Time for an empty node to become a voter of all groups, on a busy machine. */
const REJOINED_MS_MAX = 60_000;

simClusterTest(
  "only an isolated node isn't ready",
  { links: true, groups: GROUPS },
  async (cluster) => {
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    await reports(first, ({ text }) => text === "ok\n");
    cluster.isolate(1);
    await reports(first, refuses(/not_ready.*cannot reach a majority/));
    for (const node of [second, third]) await reports(node, ({ status }) => status === 200);
    await assertHealthy(first);
    cluster.heal();
    await reports(first, ({ status }) => status === 200);
  },
);

simClusterTest(
  "in memory mode, a restarted node is ready when it votes in all groups",
  { memory: true, links: true, groups: GROUPS },
  async (cluster) => {
    const third = cluster.node(3);
    await third.kill();
    // Otherwise, it could be a voter before it is asked for the first time.
    cluster.isolate(3);
    await third.launch();
    const said = await reports(third, () => true);
    assert.ok(refuses(/not a voter of group|has not formed/)(said), said.text);
    cluster.heal();
    await reports(third, ({ status }) => status === 200, REJOINED_MS_MAX);
    const metrics = await (await fetch(`${third.url}/__ursula/metrics`)).json();
    for (const { id, voters, learners, leader_id } of metrics.raft_groups) {
      assert.deepEqual([voters.toSorted(), learners], [[1, 2, 3], []], `group ${id}`);
      assert.ok([1, 2, 3, null].includes(leader_id), `group ${id}: ${leader_id}`);
    }
  },
);

simClusterTest(
  "working nodes stay ready during failures, and others return the reason",
  { links: true, groups: GROUPS },
  async (cluster) => {
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];

    await readyMeanwhile(cluster.nodes, async () => {
      cluster.cut(1, 2);
      await pause(NOTICED_MS);
      await eventually(async () => await reached(first) === 1, "node 1 notices", NOTICED_MS_MAX);
    });
    cluster.heal();
    for (const node of [first, second]) await inTouch(node);

    await readyMeanwhile([first, second], async () => {
      await third.kill();
      await pause(ELECTED_MS);
    });
    await second.kill();
    await reports(first, refuses(/not_ready.*cannot reach a majority of the voters/));
    await assertHealthy(first);
    await Promise.all([second.start(), third.start()]);
    for (const node of cluster.nodes) await reports(node, ({ status }) => status === 200);

    await readyMeanwhile([first, third], async () => {
      second.pause();
      await pause(NOTICED_MS);
    });
    second.continue();
    // A node can report that it is ready before it knows that the others have removed it.
    for (const node of [first, third, second]) await inTouch(node);
    await reports(second, ({ status }) => status === 200);

    await readyMeanwhile([first, second], async () => {
      const said = new Set<string>();
      let isOver = false;
      const asking = (async () => {
        while (!isOver) said.add((await readiness(third).catch(() => GONE)).text);
      })();
      await third.stop();
      isOver = true;
      await asking;
      said.delete(GONE.text);
      // During an election, a node that is ready also names the groups without a leader.
      for (const text of said) assert.match(text, /^ok\b|shutting down/);
    });

    await readyMeanwhile([first, second], async () => {
      await third.wipe();
      await third.launch();
      await reports(third, ({ text }) => /not_ready.*not a voter of group 0/.test(text));
      await assertHealthy(third);
    });
    const metrics = await (await fetch(`${third.url}/__ursula/metrics`)).json();
    assert.deepEqual([metrics.ready, metrics.groups.without_vote], [false, GROUPS]);
    assert.match(metrics.not_ready_because, /not a voter of group 0/);
  },
);

/** Longer than the silence that ends a connection. */
const NOTICED_MS = 2_500;
/** After this time, there are new leaders. */
const ELECTED_MS = 1_500;
/** State of a node that doesn't respond. */
const GONE: Readiness = { status: 0, text: "no answer" };

/**
 * Runs `work`, and checks that these nodes are ready while its fault lasts. On a busy machine, a
 * process can lose its leaders for a moment, so like a load balancer, this gives it time to recover.
 */
async function readyMeanwhile(
  nodes: readonly ClusterNode[],
  work: () => Promise<void>,
): Promise<void> {
  let isOver = false;
  const watching = nodes.map(async (node) => {
    while (!isOver) {
      await reports(node, ({ status }) => status === 200, isSimulated() ? 0 : NOTICED_MS_MAX);
      await pause(50);
    }
    await reports(node, ({ status }) => status === 200);
  });
  // Rejections are handled below.
  for (const watch of watching) watch.catch(() => {});
  try {
    await work();
  } finally {
    isOver = true;
  }
  await Promise.all(watching);
}

/** Returns the number of nodes that a node is connected to. */
async function reached(node: ClusterNode): Promise<number> {
  return (await (await fetch(`${node.url}/__ursula/metrics`)).json()).peers.reached;
}

/** Resolves when a node is connected to both others. */
function inTouch(node: ClusterNode): Promise<true> {
  const what = `node ${node.id} reaches both others`;
  return eventually(async () => await reached(node) === 2, what, NOTICED_MS_MAX);
}

async function assertHealthy(node: ClusterNode): Promise<void> {
  const response = await fetch(`${node.url}/healthz`);
  assert.deepEqual([response.status, await response.text()], [200, "ok\n"]);
}

interface Readiness {
  readonly status: number;
  readonly text: string;
}

async function readiness(node: ClusterNode): Promise<Readiness> {
  const response = await fetch(`${node.url}/readyz`);
  return { status: response.status, text: await response.text() };
}

/** Whether a node isn't ready for this reason. It can have another one before it notices this. */
function refuses(reason: RegExp): (readiness: Readiness) => boolean {
  return ({ status, text }) => status === 503 && reason.test(text);
}

/** Waits until a node listens, and then for a matching response of `/readyz`. */
async function reports(
  node: ClusterNode,
  holds: (readiness: Readiness) => boolean,
  timeoutMs = NOTICED_MS_MAX,
): Promise<Readiness> {
  const isListening = () => readiness(node).then(() => true, () => false);
  await eventually(isListening, `node ${node.id} listens`, LISTENING_MS_MAX);
  let found = GONE;
  return await eventually(
    async () => {
      found = await readiness(node).catch((reason) => ({ status: 0, text: String(reason) }));
      return holds(found) && found;
    },
    () => `node ${node.id} changes from ${JSON.stringify(found)}`,
    timeoutMs,
  );
}
