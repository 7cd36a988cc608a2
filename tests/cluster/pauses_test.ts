/**
 * How long clients wait when something happens to a node. On simulated time, the limits of
 * `deno task gaps` and `deno task roll` hold on every machine.
 */

import assert from "node:assert/strict";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { eventually, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { GAP_MS_MAX } from "./gap_limits.ts";
import { Load } from "./load.ts";
import { simulate, withoutRepeats } from "./simulation.ts";

const OPTIONS = { groups: 3 };
const LOAD = { streams: 4, readers: 0, paceMs: 50 };

/** Waits until each node leads a group. Otherwise, stopping one could have no effect. */
function spread(cluster: Cluster): Promise<void> {
  const isSpread = async () =>
    new Set((await cluster.node(1).groups()).map(({ leader }) => leader)).size === 3;
  return eventually(isSpread, "each node leads a group");
}

Deno.test("writes only pause briefly if a node stops, is killed, hangs or comes back", () =>
  simulate(() =>
    withOperatedCluster(OPTIONS, async (cluster, _, config) => {
      await spread(cluster);
      await Load.during(cluster, LOAD, async (load) => {
        const node = cluster.node(2);
        const lead = () => ctlJson(["transfer", "--config", config, "--node", "2", "--all"]);
        const within = (ms: number) => ({ gapMsMax: ms + LOAD.paceMs, afterMs: 200 });
        await withoutRepeats(async () => {
          await load.fault("nothing", () => {}, within(GAP_MS_MAX.stop));
        });
        await load.fault("SIGTERM", () => node.stop(), within(GAP_MS_MAX.stop));
        await load.fault("start", () => node.start(), within(GAP_MS_MAX.stop));
        await lead();
        await load.fault("SIGKILL", () => node.kill(), within(GAP_MS_MAX.kill));
        await load.fault("start", () => node.start(), within(GAP_MS_MAX.stop));
        await lead();
        await load.fault("SIGSTOP", async () => {
          node.pause();
          await pause(3_000);
          node.continue();
        }, within(GAP_MS_MAX.pause));
      });
    })
  ));

Deno.test("during ursulactl restart, clients only repeat requests to a node that is down", () =>
  simulate(() =>
    withOperatedCluster(OPTIONS, async (cluster, supervisor, config) => {
      await spread(cluster);
      await Load.during(cluster, LOAD, (load) =>
        withoutRepeats(async () => {
          const shell = (id: string) => supervisor.restart(Number(id)).then(() => 0);
          const args = ["restart", "--config", config, "--restart-cmd", "{node_id}"];
          await load.fault("restart", async () => {
            const { code, stderr } = await ctl(args, { shell });
            assert.equal(code, 0, stderr);
          }, { gapMsMax: GAP_MS_MAX.roll });
          assert.deepEqual(supervisor.restarts.toSorted(), [1, 2, 3]);
          assert.ok(load.worstLuck.length <= 1, load.worstLuck.join("; "));
        }));
    })
  ));
