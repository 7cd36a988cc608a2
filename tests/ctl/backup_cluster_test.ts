/** `ursulactl backup` with real nodes, with a shared store and with their own stores. */

import assert from "node:assert/strict";
import { s3Flags, startS3 } from "../cold/s3_servers.ts";
import { Bulk } from "../writers/bulk.ts";
import { Cluster, type ClusterOptions } from "../cluster/cluster.ts";
import { ctl, ctlJson } from "./ctl.ts";
import { type CtlBody, withOperatedCluster } from "./ctl_case.ts";
import { longTest } from "../long.ts";
import { SMALL } from "../server.ts";

const GROUPS = 4;

interface Made {
  readonly id: string;
  readonly streams: number;
  readonly copied_files: number;
}

async function onCluster(options: ClusterOptions, body: CtlBody): Promise<void> {
  await withOperatedCluster({ groups: GROUPS, ...options }, body);
}

/** Copies a cluster with objects to a directory twice, and recovers another cluster from it. */
const copies: CtlBody = async (cluster, supervisor, config) => {
  const at = ["--config", config];
  const folder = await Deno.makeTempDir({ prefix: "ursula-backup-" });
  try {
    const bulk = new Bulk({ bucket: "data", streams: 20, bytes: 100_000, messageBytesMax: 10_000 });
    await bulk.write(cluster.nodes);
    await ctlJson(["flush-cold", ...at, "--all"]);
    const first = await ctlJson<Made>(["backup", ...at, "--to", folder]);
    assert.ok(first.streams >= 20 && first.copied_files >= 2 * GROUPS, JSON.stringify(first));
    await ctlJson(["backup", "verify", folder]);

    // A node restarts during the second backup.
    const again = ctlJson<Made>(["backup", ...at, "--to", folder]);
    await supervisor.restart(2);
    assert.ok((await again).copied_files < first.copied_files);
    const { backups } = await ctlJson<{ backups: Made[] }>(["backup", "ls", folder]);
    assert.deepEqual(backups.map(({ id }) => id), [(await again).id, first.id]);
    await ctlJson(["backup", "verify", folder]);

    const args = ["--recover", folder];
    await using recovered = await Cluster.start({ nodes: 1, groups: GROUPS, args, env: SMALL });
    await bulk.check(recovered.node(1));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
};

Deno.test("a directory has all data of nodes with own stores", () => onCluster({}, copies));

// In normal runs, `tests/cluster/ctl_backup_test.ts` copies from a bucket.
longTest("a directory has all data of nodes with a shared store", async () => {
  const s3 = await startS3();
  try {
    await onCluster(s3Flags(s3), async (cluster, supervisor, config) => {
      await copies(cluster, supervisor, config);
      const at = ["--config", config];
      const list = async () => {
        return (await ctlJson<{ backups: (Made & { kept: boolean })[] }>(["backup", "ls", ...at]))
          .backups.filter(({ kept }) => kept).map(({ id }) => id);
      };
      // If the node that restarted was making a backup, that one stays for ten minutes.
      const before = await list();
      assert.ok(before.length <= 1, `${before}`);
      const { id } = await ctlJson<Made>(["backup", ...at]);
      assert.deepEqual(await list(), [id, ...before]);
      const { stdout } = await ctl(["backup", "verify", ...at, id]);
      assert.equal(stdout, `backup ${id} is intact\n`);
      await ctlJson(["backup", "prune", ...at, "--keep", "0"]);
      assert.deepEqual(await list(), []);
    });
  } finally {
    await s3.stop();
  }
});
