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
const PICTURE = "not an update".repeat(10);

/** Returns the error's code, or the status and whether the fold takes numeric keys. */
async function bind({ url }: ClusterNode, path: string, fold: object, more = {}): Promise<string> {
  const parts = { headers: { ...JSON_TYPE, ...more }, body: JSON.stringify(fold) };
  const { status, text } = await send(`${url}${path}/fold`, "PUT", parts);
  const { error, numeric_keys = false } = JSON.parse(text);
  return error?.code ?? `${status} ${numeric_keys}`;
}

async function keysOf({ url }: ClusterNode, path: string): Promise<string[]> {
  return Object.keys(JSON.parse((await send(`${url}${path}/state`, "GET")).text));
}

async function createSales({ url }: ClusterNode, path: string): Promise<void> {
  assertStatus(await send(url + path, "PUT", { headers: JSON_TYPE }), 201);
  const body = '[{"key":"tea","value":1},{"key":17,"value":1}]';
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
  for (const bucket of ["shop", "notes"]) await send(`${second.url}/${bucket}`, "PUT");
  await createSales(second, "/shop/old");
  assert.equal(await bind(second, "/shop/old", TOTALS), "201 false");
  await restart(first, undefined);

  for (const leader of [second, first]) {
    await lead(leader);
    const path = `/shop/under-${leader.id}`;
    await createSales(first, path);
    assert.equal(await bind(first, path, { ...TOTALS, numeric_keys: true }), "upgrade_unfinished");
    assert.equal(await bind(first, path, { ...TOTALS, numeric_keys: false }, REPLACE), "201 false");
    for (const more of [{}, REPLACE]) {
      assert.equal(await bind(first, "/shop/old", TOTALS, more), "200 false");
    }
    assert.equal(await bind(first, path, { ...TOTALS, trim: true }, REPLACE), "upgrade_unfinished");
    const headers = { "stream-discard-state": "true" };
    assertStatus(await send(`${first.url}${path}/fold`, "DELETE", { headers }), 409);
    for (const node of [first, second]) assert.deepEqual(await keysOf(node, path), ["tea"]);
  }
  assert.equal(await bind(first, "/shop/streams", TOTALS, REPLACE), "201 false");

  // The last release reads the log and the RaftSnapshot that this one has written.
  assertStatus(await send(`${first.adminUrl}/__ursula/raft/0/snapshot`, "POST"), 200);
  await createSales(first, "/shop/logged");
  assert.equal(await bind(first, "/shop/logged", { ...TOTALS, numeric_keys: false }), "201 false");
  await restart(first, old);
  await lead(first);
  assert.deepEqual(await keysOf(first, "/shop/logged"), ["tea"]);

  for (const node of cluster.nodes) await restart(node, undefined);
  await bind(first, "/notes/streams", { builtin: "yjs", trim: true, snapshot_every: 10 });
  await send(`${first.url}/notes/photo`, "PUT", { body: PICTURE });
  assertStatus(await send(first.adminUrl + ADMIN_PATHS.upgrade, "POST"), 200);
  for (const path of ["/shop/old", "/shop/streams"]) {
    assert.equal(await bind(second, path, TOTALS), "200 false");
    assert.equal(await bind(second, path, TOTALS, REPLACE), "201 true");
  }
  assert.deepEqual(await keysOf(first, "/shop/old"), ["17", "tea"]);
  await eventually(
    async () => /"unused"/.test((await send(`${first.adminUrl}/__ursula/folds`, "GET")).text),
    "the picture is listed as unused",
  );
  assert.equal((await send(`${first.url}/notes/photo`, "GET")).text, PICTURE);
}

Deno.test({
  name: "folds keep their old rules until an upgrade is finished",
  ignore: !(isLong && PREVIOUS.commandVersion < SINCE.replacingFolds &&
    await hasRelease(PREVIOUS.commit)),
  fn: () =>
    withRelease(PREVIOUS.commit, async (folder) => {
      const old = [Deno.execPath(), "run", "-A", "--unstable-net", join(folder, "mod.ts")];
      const cluster = await Cluster.prepare({ groups: 1 });
      for (const node of cluster.nodes) node.command = old;
      await runOn(cluster, () => checkUpgrade(cluster, old), TEST_MS_MAX);
    }),
});
