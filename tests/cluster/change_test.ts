/** Changes the secret, TLS and cold storage under load, as `ursulactl change` says. */

import assert from "node:assert/strict";
import { s3Flags, type S3Server } from "../cold/s3_servers.ts";
import { ctlJson } from "../ctl/ctl.ts";
import { certify, makeAuthority, writeCertified } from "../fixtures/certificates.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { Library, withoutTails } from "./library.ts";
import { Load } from "./load.ts";
import { send } from "./send.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { metricsOf } from "./operator.ts";
import { simTest } from "./simulation.ts";
import { startBucket } from "./buckets.ts";
import { Cluster } from "./cluster.ts";
import { isLong, longTest } from "../long.ts";

const GAP = { gapMsMax: 20_000, afterMs: 100 };
const LOAD = isLong ? { streams: 8, paceMs: 50 } : { streams: 4, readers: 3, paceMs: 200 };
const MS_MAX = 900_000;
const FLUSH = ["--cold-flush-bytes", "4KiB", "--cold-flush-interval-ms", "100"];

/** Returns what `ursulactl change` says. */
function step(config: string, setting: string): Promise<{ state: string; restart: number[] }> {
  return ctlJson(["change", setting, "--config", config]);
}

/** Restarts the nodes one after the other, each with other settings. */
async function round(
  load: Load,
  name: string,
  change: (node: ClusterNode) => void,
  nodes: readonly ClusterNode[] = load.cluster.nodes,
): Promise<void> {
  await load.fault(name, async () => {
    for (const node of nodes) {
      await node.stop();
      change(node);
      await node.start();
    }
  }, GAP);
}

// In normal runs, the simulated operator changes the secret, and `certificates_test.ts` the mode.
longTest("the secret changes and TLS is switched on while the cluster runs", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-change-" });
  const authority = await makeAuthority();
  const { certificate, key } = await writeCertified(`${folder}/node`, await certify(authority));
  await Deno.writeTextFile(`${folder}/ca.crt`, authority.pem);
  const tls = ["--cluster-tls-cert", certificate, "--cluster-tls-key", key];
  tls.push("--cluster-tls-ca", `${folder}/ca.crt`, "--cluster-tls-mode");
  const rounds = [
    ["accept", { URSULA_CLUSTER_SECRET: "old", URSULA_CLUSTER_SECRET_NEXT: "new" }, /round 2/],
    ["prefer", { URSULA_CLUSTER_SECRET: "new", URSULA_CLUSTER_SECRET_PREVIOUS: "old" }, /round 3/],
    ["require", { URSULA_CLUSTER_SECRET: "new" }, /no change is under way|all nodes require TLS/],
  ] as const;
  try {
    const options = { groups: 4, env: { URSULA_CLUSTER_SECRET: "old" } };
    await withOperatedCluster(
      options,
      (cluster, _, config) =>
        Load.during(cluster, LOAD, async (load) => {
          for (const [mode, env, said] of rounds) {
            await round(load, `secret and TLS, ${mode}`, (node) => {
              node.args = [...node.args, ...tls, mode];
              node.env = env;
            });
            assert.match((await step(config, "secret")).state, said);
            assert.match((await step(config, "tls")).state, said);
          }
          for (const node of cluster.nodes) {
            assert.doesNotMatch(await node.log(), /another cluster secret/);
          }
        }),
      MS_MAX,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/** Moves the objects of a cluster to `to`, and removes the old place. */
async function move(from: S3Server | undefined, to: S3Server): Promise<void> {
  const old = from === undefined ? [] : s3Flags(from).args;
  const { args: next, env } = s3Flags(to);
  const moving = ["--cold-move-to", `s3://${to.bucket}/a/b`, "--cold-move-endpoint", to.endpoint];
  const library = new Library(20);
  const options = { groups: 4, args: [...FLUSH, ...old], env: from && env };
  await withOperatedCluster(options, async (cluster, _, config) => {
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const given = new Map(cluster.nodes.map((node) => [node, node.args]));
    const begin = (node: ClusterNode) => {
      node.args = [...given.get(node) ?? [], ...moving];
      node.env = env;
    };
    const end = (node: ClusterNode) =>
      node.args = [...given.get(node) ?? [], ...next, "--cold-root", "a/b"];
    await library.write(cluster.nodes);
    const before = withoutTails(await library.read(first));
    await Load.during(cluster, LOAD, async (load) => {
      await round(load, "two nodes begin", begin, [first, second]);
      assert.deepEqual((await step(config, "cold-storage")).restart, [3]);

      await load.fault("a node switches too early, and crashes", async () => {
        await second.kill();
        end(second);
        await assert.rejects(second.start(), /doesn't have all objects yet/);
        await second.kill();
        begin(second);
        await second.start();
      }, GAP);

      await round(load, "the third node begins", begin, [third]);
      const isCopied = async () =>
        /all objects are/.test((await step(config, "cold-storage")).state);
      await eventually(isCopied, "all objects are copied", 60_000);
      await round(load, "a node switches", end, [first]);
      // Its objects are only in the new store, and the others have to find them.
      const body = "x".repeat(20_000);
      for (let at = 0; at < 8; at++) {
        assertStatus(await send(`${first.url}/v1/stream/later/${at}`, "PUT", { body }), 201);
        const snapshot = `/later/${at}/snapshot/${String(body.length).padStart(20, "0")}`;
        const [sender, reader] = at % 2 === 0 ? [first, third] : [third, first];
        assert.equal((await send(`${reader.url}/v1/stream/later/${at}`, "GET")).text, body);
        assertStatus(await send(sender.url + snapshot, "PUT", { body }), 204);
        assert.equal((await send(reader.url + snapshot, "GET")).text, body);
      }
      await round(load, "the others switch", end, [second, third]);
      assert.match((await step(config, "cold-storage")).state, /no move is under way/);
      await from?.stop();
      for (const { host, dataDir } of from ? [] : cluster.nodes) {
        await host.remove(`${dataDir}/cold`);
      }
    });
    for (const node of cluster.nodes) {
      assert.deepEqual(withoutTails(await library.read(node)), before);
    }
  }, MS_MAX);
}

simTest("cold storage moves from folders to a bucket while the cluster runs", async () => {
  const to = await startBucket();
  await move(undefined, to).finally(to.stop);
});

// In normal runs, the simulated operator does this.
longTest("cold storage moves from one bucket to another", async () => {
  const [from, to] = [await startBucket("old"), await startBucket("new")];
  await move(from, to).finally(() => Promise.all([from.stop(), to.stop()]));
});

simTest(
  "a single server only switches to a bucket that has everything, also after crashes",
  async () => {
    const to = await startBucket();
    const { args: next, env } = s3Flags(to);
    const own = [...FLUSH, "--raft-group-count", "4", "--core-count", "2"];
    const moving = [
      ...own,
      "--cold-move-to",
      `s3://${to.bucket}`,
      "--cold-move-endpoint",
      to.endpoint,
    ];
    try {
      // Keys are only accepted together with a bucket, so the SDK has to find them.
      const keys = {
        AWS_ACCESS_KEY_ID: env.URSULA_COLD_S3_ACCESS_KEY_ID ?? "",
        AWS_SECRET_ACCESS_KEY: "x",
      };
      await using alone = await Cluster.start({ nodes: 1, args: own, env: keys });
      const node = alone.node(1);
      const crash = async (args: readonly string[]) => {
        await node.kill();
        node.args = args;
        await node.launch();
        await node.listening();
      };
      const copied = () =>
        eventually(
          async () => (await metricsOf(node)).cold_move?.groups_left === 0,
          "all is copied",
        );
      const library = new Library(10);
      await library.write([node]);
      const before = withoutTails(await library.read(node));
      await assert.rejects(crash([...own, ...next]), /copy it with --cold-move-to first/);
      await crash(moving);
      await copied();

      // The move is given up, so that new objects are only in the folder, and then begins again.
      await crash(own);
      const body = "x".repeat(50_000);
      assertStatus(await send(`${node.url}/v1/stream/later/a`, "PUT", { body }), 201);
      const isFlushed = async () =>
        (await metricsOf(node)).raft_groups.every(({ hot_bytes }) => hot_bytes < body.length);
      await eventually(isFlushed, "it is in an object");
      // With this interval, nothing is copied yet.
      await crash([...moving, "--cold-flush-interval-ms", "1h"]);
      await assert.rejects(crash([...own, ...next]), /doesn't have all objects yet/);
      await crash(moving);
      await copied();

      await assert.rejects(
        crash([...own, ...next, "--cold-root", "typo"]),
        /not the cold storage of this/,
      );
      await node.host.remove(`${node.dataDir}/cold`);
      await crash([...own, ...next]);
      assert.deepEqual(withoutTails(await library.read(node)), before);
      assert.equal((await send(`${node.url}/v1/stream/later/a`, "GET")).text, body);
    } finally {
      await to.stop();
    }
  },
);
