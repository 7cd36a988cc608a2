/** Retrying one dead letter in a cluster with nodes of the last release, and after the upgrade. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { SINCE } from "../../stream/mod.ts";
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
    const id = ids[at] ?? "", path = ADMIN_PATHS.retryEvent(null, "packer", "-1", id);
    await assert.rejects(jobsAt(older).retryOne(id), { status: 404 });
    assertStatus(await send(older.adminUrl + path, "POST"), 404);
    assertStatus(await send(newer.adminUrl + ADMIN_PATHS.onNode(older.id, path), "POST"), 404);
    await givesUp(4 - at);
    // The command names its events, so any release applies it to this one alone.
    assert.equal(await jobs.retryOne(id), true);
    await givesUp(3 - at);
  }
  assert.equal(await jobsAt(older).discard(ids[2] ?? ""), true);

  for (const node of cluster.nodes) if (node !== newer) await upgrade(node);
  assertStatus(await send(newer.adminUrl + ADMIN_PATHS.upgrade, "POST"), 200);
  assert.equal(await jobs.discard(ids[3] ?? ""), true);
  for (const node of cluster.nodes) {
    const letters = await Array.fromAsync(jobsAt(node).failed());
    const states = letters.map(({ status, discarded }) => discarded ? "discarded" : status);
    assert.deepEqual(states, ["open", "open", "resolved", "discarded"]);
  }
}

Deno.test({
  name: "nodes of the last release never take the retry of one dead letter for that of all",
  ignore: !(isLong && PREVIOUS.commandVersion < SINCE.rememberingDiscards &&
    await hasRelease(PREVIOUS.commit)),
  fn: () =>
    withRelease(PREVIOUS.commit, async (folder) => {
      const old = [Deno.execPath(), "run", "-A", "--unstable-net", join(folder, "mod.ts")];
      const cluster = await Cluster.prepare({ groups: 1 });
      for (const node of cluster.nodes) node.command = old;
      await runOn(cluster, () => checkUpgrade(cluster), TEST_MS_MAX);
    }),
});
