/**
 * Follows `docs/upgrade.md` with a cluster and its standby, while an app with the client of the last
 * release is busy, and that release's `ursulactl` copies.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { Supervisor } from "../ctl/supervisor.ts";
import { assertStatus } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { hasRelease, PREVIOUS, withRelease } from "../releases.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import { runOn } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { send } from "./send.ts";
import { Shop } from "./shop.ts";

const TEST_MS_MAX = 900_000;
/** Messages soon move to cold storage, so that both releases read the other's objects. */
const OPTIONS: ClusterOptions = {
  groups: 4,
  args: ["--cold-flush-min-hot-bytes", "1KiB", "--max-memory", "768MiB"],
};

/** `start()` would write streams with the names of the primary's probes. */
async function startUnprobed(node: ClusterNode): Promise<void> {
  await node.launch();
  await node.listening();
  assertStatus(await send(`${node.url}/readyz`, "GET"), 200);
}

async function checkUpgrade(folder: string, primary: Cluster, standby: ClusterNode): Promise<void> {
  const old = primary.node(1).command;
  const urls = primary.nodes.map(({ url }) => url);
  const oldCtl = (...args: string[]) =>
    new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", join(folder, "ctl/mod.ts"), ...args],
      stdin: "null",
    }).spawn();
  await using supervisor = new Supervisor(primary);
  const at = ["--config", supervisor.manifest()];
  const restart = ["restart", ...at, "--restart-cmd", supervisor.command];
  const install = (command: typeof old) => primary.nodes.forEach((node) => node.command = command);

  await using shop = new Shop(
    await import(`${pathToFileURL(join(folder, "client/mod.ts"))}`),
    urls,
  );
  const phase = async (name: string, act: () => Promise<unknown>) => {
    console.log(`  ${name}: longest append ${Math.round(await shop.during(act))} ms`);
    for (const url of [...urls, standby.url]) await shop.verify(url);
  };
  await shop.open();
  await startUnprobed(standby);
  const follow = ["copy", primary.node(1).url, standby.url, "--follow"];
  await using copy = oldCtl(...follow);

  await phase("the last release", () => ctlJson(["upgrade", ...at, "--finish"]));
  install(undefined);
  await phase("one new node", () => ctlJson([...restart, "--nodes", "1"]));
  await phase("three new nodes", () => ctlJson([...restart, "--nodes", "2,3"]));
  await phase("rollback", async () => {
    // The last release gets RaftSnapshots of this one, and a log after them.
    await ctlJson(["snapshot", ...at, "--all"]);
    install(old);
    assert.equal((await oldCtl(...restart).status).code, 0);
  });
  await phase("second upgrade", async () => {
    install(undefined);
    await ctlJson(restart);
  });
  await phase("finish", async () => {
    await ctlJson(["upgrade", ...at, "--finish"]);
    shop.snapshotsOpenJobs = true;
  });
  await phase("upgrade of the standby", async () => {
    await standby.stop();
    standby.command = undefined;
    await startUnprobed(standby);
    await ctlJson(["upgrade", "--url", standby.url, "--finish"]);
  });
  await phase("kill", async () => {
    await Promise.all([...primary.nodes, standby].map((node) => node.kill()));
    await Promise.all([primary.startAll(), startUnprobed(standby)]);
  });
  copy.kill("SIGINT");
  assert.equal((await copy.status).code, 0, "the last release finds the standby complete");

  // The new `ursulactl` continues that copy.
  await shop.during(() => Promise.resolve());
  for (const url of urls) await shop.verify(url);
  const { code, stderr } = await ctl(follow.slice(0, -1));
  assert.equal(code, 0, stderr);
  await shop.verify(standby.url);
}

Deno.test({
  name: "an app and its standby lose and double nothing in an upgrade, a rollback and a kill",
  ignore: !(isLong && await hasRelease(PREVIOUS.commit)),
  fn: () =>
    withRelease(PREVIOUS.commit, async (folder) => {
      const old = [Deno.execPath(), "run", "-A", "--unstable-net", join(folder, "mod.ts")];
      await using standby = await Cluster.prepare({ ...OPTIONS, nodes: 1 });
      const primary = await Cluster.prepare(OPTIONS);
      for (const node of [...primary.nodes, ...standby.nodes]) node.command = old;
      await runOn(primary, () => checkUpgrade(folder, primary, standby.node(1)), TEST_MS_MAX);
    }),
});
