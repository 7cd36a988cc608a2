/** Folds in a cluster with nodes of the last release, through a rollback, and after the upgrade. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { SINCE } from "../../stream/mod.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { hasRelease, PREVIOUS, withRelease } from "../releases.ts";
import { Cluster } from "./cluster.ts";
import { runOn } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { orderLeader } from "./operator.ts";
import { append, send } from "./send.ts";

const TEST_MS_MAX = 300_000;
const JSON_TYPE = { "content-type": "application/json" };
const REPLACE = { "stream-replace": "true" };
const TOTALS = { builtin: "totals-by-key" };

/** Returns the error's code, or the status and whether the fold counts decimal strings. */
async function bind({ url }: ClusterNode, path: string, fold: object, more = {}): Promise<string> {
  const parts = { headers: { ...JSON_TYPE, ...more }, body: JSON.stringify(fold) };
  const { status, text } = await send(`${url}${path}/fold`, "PUT", parts);
  const { error, decimal_strings = false } = JSON.parse(text);
  return error?.code ?? `${status} ${decimal_strings}`;
}

async function sumOf({ url }: ClusterNode, path: string): Promise<number> {
  return JSON.parse((await send(`${url}${path}/state`, "GET")).text).tea.sum;
}

async function createSales({ url }: ClusterNode, path: string): Promise<void> {
  assertStatus(await send(url + path, "PUT", { headers: JSON_TYPE }), 201);
  const body = '[{"key":"tea","value":30},{"key":"tea","value":"12.50"}]';
  await append(url + path, { headers: JSON_TYPE, body });
}

async function checkUpgrade(cluster: Cluster, old: readonly string[]): Promise<void> {
  const [first, second] = [cluster.node(1), cluster.node(2)];
  const restart = async (node: ClusterNode, command: readonly string[] | undefined) => {
    await node.stop();
    node.command = command;
    await node.start();
  };
  const lead = (node: ClusterNode) =>
    eventually(async () => {
      const { status } = await orderLeader(cluster, ADMIN_PATHS.transfer(0, node.id));
      return status === 200;
    }, `node ${node.id} leads`);
  await send(`${second.url}/shop`, "PUT");
  await createSales(second, "/shop/old");
  assert.equal(await bind(second, "/shop/old", TOTALS), "201 false");
  await restart(first, undefined);

  for (const leader of [second, first]) {
    await lead(leader);
    const path = `/shop/under-${leader.id}`;
    await createSales(first, path);
    assert.equal(
      await bind(first, path, { ...TOTALS, decimal_strings: true }),
      "upgrade_unfinished",
    );
    assert.equal(
      await bind(first, path, { ...TOTALS, decimal_strings: false }, REPLACE),
      "201 false",
    );
    for (const more of [{}, REPLACE]) {
      assert.equal(await bind(first, "/shop/old", TOTALS, more), "200 false");
    }
    // The close has a field that the last release doesn't know.
    assertStatus(
      await send(first.url + path, "POST", { headers: { "stream-closed": "true" } }),
      204,
    );
    for (const node of [first, second]) assert.equal(await sumOf(node, path), 30);
  }
  assert.equal(await bind(first, "/shop/streams", TOTALS, REPLACE), "201 false");

  // The last release reads the log and the RaftSnapshot that this one has written.
  assertStatus(await send(`${first.adminUrl}/__ursula/raft/0/snapshot`, "POST"), 200);
  await createSales(first, "/shop/logged");
  assert.equal(
    await bind(first, "/shop/logged", { ...TOTALS, decimal_strings: false }),
    "201 false",
  );
  await restart(first, old);
  await lead(first);
  assert.equal(await sumOf(first, "/shop/logged"), 30);

  for (const node of cluster.nodes) await restart(node, undefined);
  assertStatus(await send(first.adminUrl + ADMIN_PATHS.upgrade, "POST"), 200);
  for (const path of ["/shop/old", "/shop/streams"]) {
    assert.equal(await bind(second, path, TOTALS), "200 false");
    assert.equal(await bind(second, path, TOTALS, REPLACE), "201 true");
  }
  assert.equal(await sumOf(first, "/shop/old"), 42.5);
}

Deno.test({
  name: "folds keep their old rules until an upgrade is finished",
  ignore: !(isLong && PREVIOUS.commandVersion < SINCE.decimalStrings &&
    await hasRelease(PREVIOUS.commit)),
  fn: () =>
    withRelease(PREVIOUS.commit, async (folder) => {
      const old = [Deno.execPath(), "run", "-A", "--unstable-net", join(folder, "mod.ts")];
      const cluster = await Cluster.prepare({ groups: 1 });
      for (const node of cluster.nodes) node.command = old;
      await runOn(cluster, () => checkUpgrade(cluster, old), TEST_MS_MAX);
    }),
});
