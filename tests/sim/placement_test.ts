/** Clusters of 3 to 20 nodes in which a table says who has each group. */

import assert from "node:assert/strict";
import type { PlacementReport } from "../../protocol/mod.ts";
import { describePlacement } from "../../node/placement/operate.ts";
import { isLong } from "../long.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { SimRandom } from "./random.ts";

const GROUPS = 8;
const REPLICAS = 3;
const ZONES = 3;
const REPLACE_AFTER_MS = 20_000;
const ROUNDS = isLong ? 10 : 2;
const NODES_MAX = isLong ? 20 : 9;

/** Where the groups are, according to any node. */
async function reportOf(stage: ClusterStage): Promise<PlacementReport | undefined> {
  const node = stage.nodes.find(({ runtime }) => runtime !== undefined);
  if (node === undefined) return undefined;
  const report = await stage.do(
    node,
    async ({ access, placements }) => placements && await describePlacement(access, placements),
  );
  return report !== undefined && "nodes" in report ? report : undefined;
}

/** Waits until all groups are where they should be. */
async function settled(stage: ClusterStage): Promise<PlacementReport> {
  for (let second = 0; second < 180; second++) {
    const report = await reportOf(stage);
    const isWhole = report?.replicas !== null && report?.moving === 0 &&
      report.nodes.every(({ state }) => state === "active");
    if (report !== undefined && isWhole) return report;
    await stage.clock.run(1_000);
  }
  throw new Error(`groups still move: ${JSON.stringify(await reportOf(stage))}`);
}

function assertEven({ nodes, groups_short, groups_in_one_zone }: PlacementReport): void {
  const counts = nodes.map(({ groups }) => groups);
  const even = GROUPS * Math.min(REPLICAS, nodes.length) / nodes.length;
  assert.equal(groups_short, 0);
  assert.equal(groups_in_one_zone, 0);
  // Zones with fewer nodes have more groups on each.
  assert.ok(Math.max(...counts) <= Math.ceil(2 * even), `${counts}`);
}

for (const seed of isLong ? Array.from({ length: 40 }, (_, at) => at + 1) : [1]) {
  Deno.test(`groups lose nothing and are spread again after faults, seed ${seed}`, async () => {
    const random = new SimRandom(seed);
    const count = seed === 1 ? 6 : 3 + random.below(NODES_MAX - 2);
    const placed = { zones: ZONES, replaceAfterMs: REPLACE_AFTER_MS };
    const plan = { nodes: count, groups: GROUPS };
    const stage = new ClusterStage(seed, plan, { replicas: REPLICAS, placed });
    await stage.start();
    assertEven(await settled(stage));
    const written = new Map<string, string>();
    const append = async (key: string, text: string) => {
      for (let tries = 0; tries < 50; tries++) {
        const up = stage.nodes.filter(({ runtime }) => runtime !== undefined);
        const node = up[random.below(up.length)];
        assert.ok(node);
        const answer = written.has(key)
          ? await stage.append(node, key, text)
          : await stage.create(node, key);
        if ("ok" in answer) {
          return written.set(key, (written.get(key) ?? "") + (written.has(key) ? text : ""));
        }
        // A command without an answer may have been applied, so the text isn't known any more.
        if (
          "lost" in answer || ("unavailable" in answer && answer.unavailable === "outcome_unknown")
        ) {
          return written.delete(key);
        }
        await stage.clock.run(200);
      }
      throw new Error(`${key} accepts no data`);
    };
    for (let round = 0; round < ROUNDS; round++) {
      const node = stage.nodes[random.below(count)];
      assert.ok(node);
      const downMs = random.below(2) === 0 ? 3_000 : 2 * REPLACE_AFTER_MS;
      node.kill();
      for (let at = 0; at < 4; at++) await append(`demo/${round}-${at}`, "");
      await stage.clock.run(downMs);
      for (const key of [...written.keys()]) await append(key, `${round};`);
      await stage.clock.until(node.start());
      await stage.clock.run(2_000);
    }
    assertEven(await settled(stage));
    for (const [key, text] of written) {
      const node = stage.nodes[random.below(count)];
      assert.ok(node);
      assert.equal(await stage.text(node, key), text, key);
    }
  });
}
