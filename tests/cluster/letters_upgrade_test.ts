/** Dead letters in a cluster with nodes of the last release, and after the upgrade. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { hasRelease, PREVIOUS, withRelease } from "../releases.ts";
import { Cluster } from "./cluster.ts";
import { runOn } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { orderLeader } from "./operator.ts";
import { send } from "./send.ts";

const TEST_MS_MAX = 300_000;

async function upgrade(node: ClusterNode): Promise<void> {
  await node.stop();
  node.command = undefined;
  await node.start();
}

async function checkUpgrade(cluster: Cluster): Promise<void> {
  const [newer, older] = [cluster.node(1), cluster.node(2)];
  await upgrade(newer);
  const jobsAt = ({ url }: ClusterNode) => new Ursula(url).subscription("packer");
  const jobs = jobsAt(newer), stream = new Ursula(newer.url).stream("orders/1");
  const givesUp = (count: number) =>
    eventually(async () => (await jobs.info())?.givenUp === count, `${count} are given up`);
  await jobs.create({ pattern: "orders/*", deadLetterStream: "failures/packer" });
  await stream.create();
  for (const item of [1, 2, 3, 4]) await stream.append(item);
  const stop = new AbortController();
  const work = jobs.consume(() => {
    throw new GiveUp("it is broken");
  }, { signal: stop.signal, onError: () => {} });
  await givesUp(4).finally(() => (stop.abort(), work));
  const ids = await Array.fromAsync(jobs.failed(), ({ id }) => id);

  for (const [at, leader] of [older, newer].entries()) {
    await eventually(async () => {
      return (await orderLeader(cluster, ADMIN_PATHS.transfer(0, leader.id))).status === 200;
    }, `node ${leader.id} leads`);
    for (const node of [older, newer]) {
      assert.deepEqual(await Array.fromAsync(jobsAt(node).failed(), ({ id }) => id), ids);
    }
    assert.equal(await jobs.retryOne(ids[at] ?? ""), true);
    await givesUp(3 - at);
  }
  assert.equal(await jobsAt(older).discard(ids[2] ?? ""), true);

  for (const node of cluster.nodes) if (node !== newer) await upgrade(node);
  assertStatus(await send(newer.adminUrl + ADMIN_PATHS.upgrade, "POST"), 200);
  assert.equal(await jobs.discard(ids[3] ?? ""), true);
  for (const node of cluster.nodes) {
    const letters = await Array.fromAsync(jobsAt(node).failed());
    const states = letters.map(({ status, discarded }) => discarded ? "discarded" : status);
    assert.deepEqual(states, ["open", "open", "discarded", "discarded"]);
  }
}

Deno.test({
  name: "nodes of the last release list, retry and discard dead letters",
  ignore: !(isLong && await hasRelease(PREVIOUS.commit)),
  fn: () =>
    withRelease(PREVIOUS.commit, async (folder) => {
      const old = [Deno.execPath(), "run", "-A", "--unstable-net", join(folder, "mod.ts")];
      const cluster = await Cluster.prepare({ groups: 1 });
      for (const node of cluster.nodes) node.command = old;
      await runOn(cluster, () => checkUpgrade(cluster), TEST_MS_MAX);
    }),
});
