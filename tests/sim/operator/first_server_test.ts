/** The first server of a cluster that has grown with `--join` names no other node. */

import assert from "node:assert/strict";
import type { ConfigInput } from "../../../node/mod.ts";
import { SECRET } from "../node_setup.ts";
import type { SimNode } from "../sim_node.ts";
import type { Operator } from "./operator.ts";
import { peerAddress } from "./site.ts";
import { grow, storyTest } from "./story.ts";

const REMEDIES = /counts this empty server as a member.*mount.*--join.*stop the old nodes/;

/** Starts a machine with an empty disk, and checks that it forms no cluster and writes nothing. */
async function startInVain(operator: Operator, first: SimNode, more: ConfigInput): Promise<void> {
  const { site } = operator, { options } = first;
  if (first.running) first.kill();
  first.wipe();
  first.options = { ...options, ...more };
  site.start(first);
  await site.pause(10_000);
  first.options = options;
  assert.ok(first.running);
  assert.deepEqual(first.disk.paths(), []);
  assert.match((await operator.ctl("status", first)).stdout, REMEDIES);
}

/** Does what the refusal says. */
function joinAgain({ site }: Operator, first: SimNode, others: readonly SimNode[]): void {
  first.kill();
  first.options = { ...first.options, join: others.map(peerAddress) };
  site.start(first);
}

storyTest("a wiped first server forms no cluster, whatever its other options are", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 3);
  const [first, ...others] = all;
  assert.ok(first);
  const rotating = { clusterSecret: `${SECRET}, new`, clusterSecretPrevious: SECRET };
  const different = { clusterId: "other", raftGroupCount: 5, coldBackend: "none" } as const;
  for (const more of [rotating, different, { newCluster: "0123456789abcdef" }, {}]) {
    await startInVain(operator, first, more);
  }
  const { code, sentence = "" } = await operator.status() ?? {};
  assert.equal(code, "data_lost", sentence);
  assert.match(sentence, /^Writes continue.*node 1 runs without its data/);
  assert.match(sentence, REMEDIES);
  joinAgain(operator, first, others);
});

storyTest("a wiped first server forms no cluster while the others restart, or after they stop", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 3);
  const { site } = operator, [first, ...others] = all;
  assert.ok(first);
  // With no other node in their `--join`, they ask this one for longer than it listens.
  for (const machine of all) machine.kill();
  for (const machine of others) {
    machine.options = { ...machine.options, join: [peerAddress(first)] };
    site.start(machine);
  }
  await startInVain(operator, first, {});
  for (const machine of others) machine.kill();
  await site.pause(30_000);
  assert.deepEqual(first.disk.paths(), []);
  for (const machine of others) site.start(machine);
  joinAgain(operator, first, others);
});
