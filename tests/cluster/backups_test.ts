/** Backups of three nodes that share a bucket, while leaders crash. */

import assert from "node:assert/strict";
import { ADMIN_PATHS, type BackupList, type Operation } from "../../protocol/mod.ts";
import { s3Flags } from "../cold/s3_servers.ts";
import { eventually, pause } from "../http/expect.ts";
import { Bulk } from "../writers/bulk.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { withCluster } from "./cluster_case.ts";
import { send } from "./send.ts";
import { simTest } from "./simulation.ts";
import { startBucket } from "./buckets.ts";
import { isSimulated } from "./hosts.ts";

const GROUPS = 4;
/** Small objects and frequent backups. */
const FLAGS = [
  ...["--cold-flush-bytes", "64KiB", "--cold-flush-interval-ms", "50"],
  ...["--backup-interval", "1s"],
];

async function ask<T>(node: ClusterNode, path: string, method = "GET"): Promise<T> {
  const { status, text } = await send(node.adminUrl + path, method);
  assert.ok(status < 300, text);
  return JSON.parse(text);
}

async function ended(node: ClusterNode, { id }: Operation): Promise<Operation> {
  for (;;) {
    const operation = await ask<Operation>(node, ADMIN_PATHS.operation(id));
    if (operation.state !== "running") return operation;
    await pause(50);
  }
}

simTest("another node continues the backups after a crash", async () => {
  const s3 = await startBucket();
  const { args, env } = s3Flags(s3);
  try {
    await withCluster({ groups: GROUPS, args: [...args, ...FLAGS], env }, async (cluster) => {
      let isOver = false;
      const writing = (async () => {
        for (let at = 0; !isOver; at++) {
          const sizes = {
            streams: 8,
            bytes: isSimulated() ? 1 << 16 : 1 << 18,
            messageBytesMax: 4096,
          };
          const bulk = new Bulk({ bucket: `bulk-${at}`, ...sizes });
          await bulk.write(cluster.nodes);
          if (isSimulated()) await pause(500);
        }
      })();
      // Rejections are handled below.
      writing.catch(() => {});
      try {
        const [first] = cluster.nodes;
        assert.ok(first !== undefined);
        const newest = async (node: ClusterNode) =>
          (await ask<BackupList>(node, ADMIN_PATHS.backups)).backups[0]?.id ?? "";
        await eventually(async () => await newest(first) !== "", "there is a backup");
        for (let kill = 0; kill < 2; kill++) {
          const groups = await cluster.running[0]?.groups() ?? [];
          const leader = cluster.node(groups[0]?.leader ?? 1);
          const other = cluster.nodes.find((node) => node !== leader) ?? leader;
          const before = await newest(other);
          await leader.kill();
          // The second backup is certainly from the new leader.
          for (const last of [before, await newest(other)]) {
            await eventually(async () => await newest(other) > last, "there is a newer backup");
          }
          await leader.start();
        }
        const { error, backup } = await ended(first, await ask(first, ADMIN_PATHS.backups, "POST"));
        assert.ok(backup !== undefined, error);
        assert.equal(backup.manifest.kept, true);
        // Any node can check the backup.
        const [, second = first] = cluster.nodes;
        const begun = await ask<Operation>(second, ADMIN_PATHS.verifyBackup(backup.id), "POST");
        assert.deepEqual((await ended(second, begun)).problems, []);
      } finally {
        isOver = true;
        await writing;
      }
    });
  } finally {
    await s3.stop();
  }
});
