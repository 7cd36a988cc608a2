/** Gray failures that the random runs don't have: on all nodes, coming and going, or during a move. */

import assert from "node:assert/strict";
import { ADMIN_PATHS, type NodeMetrics } from "../../../protocol/mod.ts";
import { SlowLink } from "../../cold/slow_link.ts";
import { isLong } from "../../long.ts";
import { clientUrl, peerAddress, type Site } from "../operator/site.ts";
import type { SimNode } from "../sim_node.ts";
import { BUCKET } from "./faults.ts";
import {
  healthOn,
  impair,
  type ImpairmentOptions,
  type Scene,
  SETTLE_MS,
  simulateImpairments,
  termsOf,
} from "./simulation.ts";

const MIB = 2 ** 20;

function storyTest(
  name: string,
  { plan, replicas, options }: ImpairmentOptions,
  story: (scene: Scene, first: SimNode) => Promise<void>,
): void {
  Deno.test(name, async () => {
    const { failure, tail } = await simulateImpairments(1, {
      // Constant parking adds a lot of work. The random runs have it, too.
      plan: { nodes: 3, groups: 3, coldBackend: "s3", zones: 0, variesParking: isLong, ...plan },
      replicas,
      options,
      story: (scene) => story(scene, scene.site.machines[0] ?? assert.fail()),
    });
    assert.equal(failure, undefined, tail.join("\n"));
  });
}

function readiness({ machines }: Site): Promise<number[]> {
  return Promise.all(machines.map(async (machine) => {
    const response = await fetch(`${clientUrl(machine)}/readyz`);
    await response.text();
    return response.status;
  }));
}

function replicasOn({ members }: SimNode): number[] {
  return members.map(({ id }) => id);
}

storyTest(
  "a node without S3 hands over its groups and its reads",
  { plan: { variesParking: true } },
  (scene, first) => impair(scene, "s3", first),
);

storyTest(
  "a node behind a wrong MTU is unready, or the groups move to where both ends reach them",
  {},
  async (scene) => {
    for (const machine of scene.site.machines.slice(0, 2)) {
      await impair(scene, "large packets", machine);
    }
  },
);

storyTest("an outage of S3 moves no leader, and all nodes stay ready", {}, async ({ site }) => {
  const bucket = site.buckets.at(BUCKET), terms = termsOf(site);
  for (
    const begin of [
      () => bucket.faults.isDown = true,
      () => bucket.faults.isFull = true,
      () => site.machines.forEach(({ id }) => bucket.faults.silent.add(id)),
    ]
  ) {
    begin();
    await site.pause(SETTLE_MS);
    assert.deepEqual(await readiness(site), [200, 200, 200]);
    bucket.heal();
    await site.pause(10_000);
  }
  assert.deepEqual(termsOf(site), terms);
  assert.ok(bucket.keys().some((key) => key.includes("/probes/")), "the nodes have probed");
});

storyTest(
  "S3 that throttles and is often slow for all nodes moves no leader",
  { plan: { storeNoise: { throttles: 0.1, drags: 0.1 } } },
  async ({ site }) => {
    const terms = termsOf(site);
    await site.pause(60_000);
    assert.deepEqual(termsOf(site), terms);
  },
);

const LARGE_FLUSHES: ImpairmentOptions = {
  options: {
    coldFlushMinHotBytes: MIB,
    coldFlushMaxBytes: MIB,
    coldMaxHotBytesPerGroup: 64 * MIB,
  },
};

/** Gives all groups objects to upload over links of these speeds, in bytes per second. */
async function backlogBehind({ site, random }: Scene, speeds: number[]): Promise<SlowLink[]> {
  const links = site.machines.map(({ id }, at) => {
    const link = new SlowLink(site.clock, speeds[at] ?? assert.fail());
    site.buckets.at(BUCKET).faults.slowLinks.set(id, link);
    return link;
  });
  const url = clientUrl(site.machines[1] ?? assert.fail());
  for (let count = 0; count < 24; count++) {
    const body = Uint8Array.from({ length: MIB / 2 }, () => random.below(256));
    const response = await fetch(`${url}/v1/stream/files/${count}`, { method: "PUT", body });
    assert.equal(response.status, 201, await response.text());
  }
  return links;
}

storyTest("slow links to S3 waste no upload, and move no leader", LARGE_FLUSHES, async (scene) => {
  const { site } = scene, terms = termsOf(site);
  const links = await backlogBehind(scene, [30_000, 30_000, 30_000]);
  await site.pause(100_000);
  assert.deepEqual(termsOf(site), terms);
  assert.deepEqual(site.buckets.at(BUCKET).keys().filter((key) => key.includes("-large")), []);
  for (const { wastedBytes } of links) assert.ok(wastedBytes < MIB / 8, `${wastedBytes} bytes`);
});

storyTest(
  "a node whose link to S3 only carries small objects hands over its groups",
  LARGE_FLUSHES,
  async (scene, first) => {
    await backlogBehind(scene, [8_000, 1e7, 1e7]);
    assert.ok(first.groups.some(({ leads }) => leads));
    assert.ok(await scene.site.until(() => !first.groups.some(({ leads }) => leads), 60_000));
  },
);

storyTest("a healthy cluster doesn't probe its store", {}, ({ site }) => {
  assert.deepEqual(site.buckets.at(BUCKET).keys().filter((key) => key.includes("/probes/")), []);
  return Promise.resolve();
});

storyTest(
  "a network blip costs seconds while DNS is slow on all nodes",
  {},
  async ({ site, traffic }) => {
    for (const { id } of site.machines) site.network.dns.set(id, "slow");
    for (const { id } of site.machines) site.network.isolate(id);
    await site.pause(4_000);
    site.network.heal();
    const healedMs = site.nowMs;
    await site.pause(15_000);
    assert.deepEqual(traffic.failures.filter(({ beganMs }) => beganMs > healedMs + 5_000), []);
  },
);

storyTest(
  "leaders stop returning to a node whose link comes and goes",
  {},
  async ({ site }, first) => {
    let returns = 0;
    for (let round = 0; round < 10; round++) {
      if (first.groups.some(({ leads }) => leads)) returns++;
      site.network.isolate(first.id);
      await site.pause(3_000);
      site.network.heal();
      await site.pause(12_000);
    }
    assert.ok(returns <= 4, `it has led in ${returns} rounds`);
    assert.ok(await site.until(() => first.groups.some(({ leads }) => leads), 200_000));
  },
);

storyTest(
  "a node that joins with a full disk gets no replicas until it has room",
  { plan: { groups: 4 }, replicas: 3 },
  async ({ site }, first) => {
    const added = site.addMachine({ join: [peerAddress(first)] });
    added.disk.setCapacity(400 * MIB);
    site.start(added);
    await site.pause(SETTLE_MS);
    assert.deepEqual(replicasOn(added), []);
    assert.ok(first.runtime?.placements?.table?.groups.every((ids) => !ids.includes(4)));
    assert.match((await healthOn(first)).sentence, /disk of node 4/);
    added.disk.setCapacity(Infinity);
    assert.ok(await site.until(() => replicasOn(added).length === 3, 60_000));
  },
);

storyTest(
  "six nodes without zones warn, and move their replicas once they learn them",
  { plan: { nodes: 6, groups: 6 }, replicas: 3 },
  async ({ site }, first) => {
    const warnings = async () => {
      const metrics: NodeMetrics = await (await fetch(clientUrl(first) + ADMIN_PATHS.metrics))
        .json();
      return metrics.warnings?.filter(({ code }) => code === "no_zone").length;
    };
    const zonesOf = (group: number) =>
      site.machines.filter((one) => replicasOn(one).includes(group)).map(({ options }) =>
        options.zone
      );
    assert.equal(await warnings(), 1);
    for (const machine of site.machines) {
      machine.options = { ...machine.options, zone: `zone-${Math.ceil(machine.id / 2)}` };
      await site.restart(machine);
      await site.pause(5_000);
    }
    const isSpread = () =>
      [0, 1, 2, 3, 4, 5].every((id) => `${zonesOf(id)}` === "zone-1,zone-2,zone-3");
    assert.ok(await site.until(isSpread, 60_000));
    assert.equal(await warnings(), 0);
  },
);
