/** The console of one node can show and control the others. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { ADMIN_PATHS, type GroupMetrics, type NodeMetrics } from "../../protocol/admin/api.ts";
import type { NodeList } from "../../protocol/admin/schemas/nodes.ts";
import { send as sendOnce } from "../http/client.ts";
import { assertError, assertStatus, eventually } from "../http/expect.ts";
import { Cluster } from "./cluster.ts";
import { runOn, sharedClusterTest } from "./cluster_case.ts";
import { send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** The last release whose nodes don't forward requests to others. */
const OLD = "dd9ed99";

/** Sends a request to a node's admin API. Repeats it while this node can't reach the other one. */
function ask(cluster: Cluster, id: number, path: string, method = "GET") {
  return send(cluster.node(id).adminUrl + path, method);
}

async function json<T>(cluster: Cluster, id: number, path: string, method = "GET"): Promise<T> {
  const answer = await ask(cluster, id, path, method);
  assertStatus(answer, 200, path);
  return JSON.parse(answer.text);
}

async function reachableFrom(cluster: Cluster, id: number): Promise<(number | boolean)[][]> {
  const { node_id, nodes } = await json<NodeList>(cluster, id, ADMIN_PATHS.nodes);
  assert.equal(node_id, id);
  return nodes.map(({ node_id, reachable }) => [node_id, reachable]);
}

/** Waits until a node is connected to all others. It is ready with most of them. */
async function reachesAll(cluster: Cluster, id: number): Promise<void> {
  const all = [1, 2, 3].map((node) => [node, true]);
  await eventually(
    async () => isDeepStrictEqual(await reachableFrom(cluster, id), all),
    `node ${id} reaches all nodes`,
  );
}

async function readAll(cluster: Cluster): Promise<void> {
  const { onNode } = ADMIN_PATHS;
  for (const from of [1, 2, 3]) {
    await reachesAll(cluster, from);
    for (const to of [1, 2, 3]) {
      const metrics = await json<NodeMetrics>(cluster, from, onNode(to, ADMIN_PATHS.metrics));
      assert.equal(metrics.node_id, to);
      assert.equal(metrics.raft_groups.length, 4);
      const readiness = () => ask(cluster, from, onNode(to, "/readyz"));
      await eventually(async () => (await readiness()).text === "ok\n", `node ${to} is ready`);
      const samples = await json<object>(cluster, from, onNode(to, ADMIN_PATHS.samples));
      assert.deepEqual(Object.keys(samples), ["every_ms", "samples"]);
    }
  }
}

const OPTIONS = { groups: 4, cores: 3, memory: true };

// With several shards, any of them can receive requests of other nodes.
sharedClusterTest(
  "every node can be read and drained through another one",
  OPTIONS,
  async (cluster) => {
    await readAll(cluster);
    await drain(cluster);
  },
);

simClusterTest(
  "every node can be read and controlled through every other one until it is down",
  OPTIONS,
  async (cluster) => {
    await readAll(cluster);
    await drain(cluster);
    await cluster.node(3).kill();
    await eventually(async () => (await reachableFrom(cluster, 1))[2]?.[1] === false, "3 is gone");
    for (
      const [path, method] of [["metrics", "GET"], ["leadership-shed/maintenance", "POST"]] as const
    ) {
      const answer = await sendOnce(`${cluster.node(1).adminUrl}/__ursula/nodes/3/${path}`, method);
      assertError(answer, "node_unreachable", path);
    }
    assertError(await ask(cluster, 1, "/__ursula/nodes/9/metrics"), "invalid_node");
    // Only requests that the console needs are allowed.
    assertError(await ask(cluster, 1, "/__ursula/nodes/2/backups"), "not_found");
    assertError(await ask(cluster, 1, "/__ursula/nodes/2/metrics", "POST"), "method_not_allowed");
  },
);

/** Node 1 drains node 2, and then moves a group back to it. */
async function drain(cluster: Cluster): Promise<void> {
  const { onNode } = ADMIN_PATHS;
  const maintenance = onNode(2, ADMIN_PATHS.maintenance);
  const groups = async (): Promise<readonly GroupMetrics[]> =>
    (await json<NodeMetrics>(cluster, 1, onNode(2, ADMIN_PATHS.metrics))).raft_groups;
  const { node_id, draining } = await json<{ node_id: number; draining: boolean }>(
    cluster,
    1,
    maintenance,
    "POST",
  );
  assert.deepEqual([node_id, draining], [2, true]);
  await eventually(async () => (await groups()).every(({ leads }) => !leads), "2 leads nothing");
  await json(cluster, 1, maintenance, "DELETE");
  const moved = async () => {
    const leader = (await groups())[0]?.leader_id;
    if (leader === null || leader === undefined) return false;
    const transfer = onNode(leader, ADMIN_PATHS.transfer(0, 2));
    const { status, text } = await sendOnce(cluster.node(1).adminUrl + transfer, "POST");
    return status === 200 && JSON.parse(text).leader_id === 2;
  };
  await eventually(moved, "2 leads group 0");
}

const hasOld = isLong && await shell('git -C "$1" cat-file -e "$2^{commit}"', ROOT, OLD);

Deno.test({
  name: `a node of ${OLD} is shown as too old to be asked`,
  ignore: !hasOld,
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "ursula-old-" });
    try {
      assert.ok(await shell('git -C "$1" archive "$2" | tar -x -C "$3"', ROOT, OLD, folder));
      const cluster = await Cluster.prepare({ groups: 4, memory: true });
      const program = `${folder}/mod.ts`;
      cluster.node(3).command = [Deno.execPath(), "run", "-A", "--unstable-net", program];
      await runOn(cluster, async () => {
        await reachesAll(cluster, 1);
        assertError(await ask(cluster, 1, "/__ursula/nodes/3/metrics"), "node_outdated");
        assertStatus(await ask(cluster, 1, "/__ursula/nodes/2/metrics"), 200);
      });
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

async function shell(script: string, ...args: string[]): Promise<boolean> {
  const command = new Deno.Command("sh", { args: ["-c", script, "sh", ...args], stderr: "null" });
  return (await command.output()).success;
}
