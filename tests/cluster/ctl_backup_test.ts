/** `ursulactl backup --to` needs a backup in the cluster's store, which must not stay there. */

import assert from "node:assert/strict";
import { BACKUP_HOLD_MS } from "../../protocol/mod.ts";
import { listBackups, readManifest } from "../../storage/backups/mod.ts";
import { formationsOf } from "../../storage/cold/mod.ts";
import { s3Flags } from "../cold/s3_servers.ts";
import { ctlJson } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { pause } from "../http/expect.ts";
import { SimCtl } from "../sim/ctl.ts";
import { startBucket } from "./buckets.ts";
import { Bulk } from "../writers/bulk.ts";
import { simulate } from "./simulation.ts";

const INTERVAL_MS = 60_000;

Deno.test("no backup is left over, whenever the node restarts or the command is killed", () =>
  simulate(async ({ clock, random }) => {
    const bucket = await startBucket();
    const { args, env } = s3Flags(bucket);
    args.push("--backup-interval", `${INTERVAL_MS}ms`);
    await withOperatedCluster({ nodes: 1, groups: 1, args, env }, async (cluster, _, config) => {
      const node = cluster.node(1);
      const bulk = new Bulk({ bucket: "data", streams: 4, bytes: 10_000, messageBytesMax: 1_000 });
      await bulk.write([node]);
      await ctlJson(["flush-cold", "--all", "--config", config]);
      const kept = () =>
        bucket.use(async (store) => {
          const [formation = ""] = await formationsOf(store, "ursula");
          const found: string[] = [];
          for (const id of await listBackups(store, formation)) {
            // An automatic one can be replaced meanwhile.
            const manifest = await readManifest(store, formation, id).catch(() => undefined);
            if (manifest?.kept) found.push(id);
          }
          return found;
        });
      const { id: wanted } = await ctlJson<{ id: string }>(["backup", "--config", config]);
      const computer = new SimCtl({ clock, random });
      const copyTo = (folder: string) =>
        computer.start(["backup", "--to", folder, "--url", node.url]);

      for (const afterMs of [20, 100, 250, 320]) {
        const restarted = copyTo(`restarted-${afterMs}`);
        await pause(afterMs);
        await node.kill();
        await node.start();
        const { code, stderr } = await restarted.result;
        assert.equal(code, 0, stderr);
        const killed = copyTo(`killed-${afterMs}`);
        await pause(afterMs);
        killed.kill();
        await pause(1_000);
      }
      assert.ok((await kept()).length > 1, "some commands were cut off at the worst moment");
      // They must not take the place of the operator's own backups.
      await ctlJson(["backup", "prune", "--keep", "1", "--config", config]);
      assert.ok((await kept()).includes(wanted));

      // This command takes longer than those backups stay.
      computer.disk.syncMsMin = BACKUP_HOLD_MS / 4;
      const slow = copyTo("slow");
      await pause(BACKUP_HOLD_MS + 2 * INTERVAL_MS);
      assert.equal((await kept()).length, 2);
      computer.disk.syncMsMin = 0;
      const { code, stderr } = await slow.result;
      assert.deepEqual([code, stderr.match(/beginning again|cannot|still/)], [0, null]);
      assert.deepEqual(await kept(), [wanted]);
    }, 3 * BACKUP_HOLD_MS);
  }));

Deno.test("backup has the newest data, also right after a command that was killed", () =>
  simulate(async ({ clock, random }) => {
    const { args, env } = s3Flags(await startBucket());
    await withOperatedCluster({ nodes: 1, groups: 1, args, env }, async (cluster, _, config) => {
      const { url } = cluster.node(1);
      const killed = new SimCtl({ clock, random }).start(["backup", "--url", url]);
      await pause(100);
      killed.kill();
      await pause(5_000);
      const beganMs = Date.now();
      const { at } = await ctlJson<{ at: string }>(["backup", "--config", config]);
      assert.ok(Date.parse(at) >= beganMs, at);
    });
  }));
