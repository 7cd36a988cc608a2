/**
 * How long clients wait when something happens to a node. On simulated time, the limits of
 * `deno task bench failover` and `deno task roll` hold on every machine.
 */

import assert from "node:assert/strict";
import { random } from "../crash/random.ts";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import { eventually, pause } from "../http/expect.ts";
import { isLong } from "../long.ts";
import type { Cluster } from "./cluster.ts";
import { GAP_MS_MAX } from "./gap_limits.ts";
import { Load } from "./load.ts";
import { simulate, withoutRepeats } from "./simulation.ts";

const OPTIONS = { groups: 3 };
const LOAD = { streams: 4, readers: 0, paceMs: 50 };
const STARVED_MS = 60_000;

/** Waits until each node leads a group. Otherwise, stopping one could have no effect. */
function spread(cluster: Cluster): Promise<true> {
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

for (const seed of isLong ? [1, 2, 3] : [1]) {
  Deno.test(`nodes that are paused for most of the time keep their leaders (seed ${seed})`, () =>
    simulate(() =>
      withOperatedCluster(OPTIONS, async (cluster) => {
        await spread(cluster);
        const terms = async () => (await cluster.node(1).groups()).map(({ term }) => term);
        // Groups first return to their preferred leaders.
        await pause(10_000);
        await Load.during(cluster, LOAD, async (load) => {
          const next = random(seed);
          const appends = () => load.writers.reduce((sum, one) => sum + one.acknowledged, 0);
          const before = { terms: await terms(), appends: appends() };
          const endMs = performance.now() + STARVED_MS;
          await Promise.all(cluster.nodes.map(async (node) => {
            while (performance.now() < endMs) {
              node.pause();
              await pause(600 * next());
              node.continue();
              await pause(300 * next());
            }
          }));
          assert.deepEqual(await terms(), before.terms);
          // Each node runs for a third of the time, so a leader and a follower both do for 5/27.
          const share = (appends() - before.appends) / (LOAD.streams * STARVED_MS / LOAD.paceMs);
          assert.ok(share > 0.8 * 5 / 27, `${share} of the usual appends`);
        });
      })
    ));
}
