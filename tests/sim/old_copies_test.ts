/** Disks that are put back to an earlier state, while other nodes hang or fail. */

import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { SimRandom } from "./random.ts";
import type { SimNode } from "./sim_node.ts";
import { appendOf } from "./stage.ts";

const KEY = "alpha/one";
const SEEDS = isLong ? 1_000 : 2;
/** A copy that is newer can't be told from the original. */
const NOTED_MS = 1_500;
const PATIENCE_MS = 3_000;

/** A cluster whose clients remember what was acknowledged. */
class Scene {
  readonly stage: ClusterStage;
  readonly random: SimRandom;
  readonly acknowledged: string[] = [];
  #count = 0;

  constructor(seed: number) {
    this.stage = new ClusterStage(seed);
    this.random = new SimRandom(seed);
  }

  /** The nodes, in any order. */
  shuffled(): [SimNode, SimNode, SimNode] {
    const [first, ...others] = this.stage.nodes.toSorted(() => this.random.next() - 0.5);
    return [first, ...others] as [SimNode, SimNode, SimNode];
  }

  async append(nodes: readonly SimNode[]): Promise<void> {
    for (let left = 1 + this.random.below(5); left > 0; left--) {
      const text = `${this.#count++};`;
      const node = nodes[this.random.below(nodes.length)] as SimNode;
      const work = ({ streams }: NonNullable<SimNode["runtime"]>) =>
        streams.append(appendOf(KEY, text));
      const answer = await this.stage.clock.until(node.call(work, PATIENCE_MS));
      if ("ok" in answer) this.acknowledged.push(text);
    }
  }

  pause(msMax: number): Promise<void> {
    return this.stage.clock.run(this.random.below(msMax));
  }

  /** Lets time pass. Nodes that have ended are started again, like by a service manager. */
  async run(seconds: number): Promise<void> {
    for (; seconds > 0; seconds--) {
      await this.stage.clock.run(1_000);
      for (const node of this.stage.nodes) {
        if (!node.running) await this.stage.clock.until(node.start());
      }
    }
  }

  /** Reads the stream; undefined if the node can't serve it. */
  async read(node: SimNode): Promise<string | undefined> {
    const text = await this.stage.text(node, KEY);
    return /^(?:\d+;)*$/.test(text) ? text : undefined;
  }

  assertWhole(text: string, seed: number): void {
    const missing = this.acknowledged.filter((one) => !`;${text}`.includes(`;${one}`));
    assert.deepEqual(missing, [], `seed ${seed}: ${text}`);
  }
}

async function begun(seed: number): Promise<Scene> {
  const scene = new Scene(seed);
  await scene.stage.start();
  await scene.stage.create(scene.stage.node(1), KEY);
  await scene.append(scene.stage.nodes);
  await scene.pause(3_000);
  return scene;
}

Deno.test("an old copy of a node's disk doesn't elect a leader without confirmed entries", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const scene = await begun(seed);
    const { stage, random } = scene;
    const [old, other, witness] = scene.shuffled();
    if (random.chance(0.3)) {
      old.kill();
      await stage.clock.until(old.start());
    }
    const copy = old.disk.copy();
    await scene.pause(500);
    await scene.append(stage.nodes);
    await stage.clock.run(NOTED_MS);
    witness.pause();
    await scene.append([old, other]);
    await scene.pause(2_000);
    old.kill();
    old.putBack(copy);
    const fails = random.chance(0.7);
    if (fails) other.kill();
    witness.resume();
    await scene.pause(2_000);
    await stage.clock.until(old.start());
    await scene.pause(10_000);
    for (const node of [old, witness]) {
      const text = await scene.read(node);
      if (text !== undefined) scene.assertWhole(text, seed);
    }
    await scene.run(20);
    for (const node of stage.nodes) {
      scene.assertWhole(await scene.read(node) ?? "", seed);
      assert.ok(stage.group(node).status().membership.voters.includes(node.member), `seed ${seed}`);
    }
  }
});

Deno.test("a leader notices that a follower has forgotten what it has just confirmed", async () => {
  for (let seed = 1; seed <= SEEDS / 2; seed++) {
    const scene = await begun(seed);
    const { stage } = scene;
    const [old] = stage.followers();
    const copy = old.disk.copy();
    await scene.append(stage.nodes);
    old.kill();
    old.putBack(copy);
    await stage.clock.until(old.start());
    await scene.run(15);
    for (const node of stage.nodes) scene.assertWhole(await scene.read(node) ?? "", seed);
    const { voters } = stage.group(old).status().membership;
    assert.ok(voters.includes(old.member), `seed ${seed}: ${voters}`);
  }
});

Deno.test("if most disks are put back, the cluster stops instead of forgetting", async () => {
  for (let seed = 1; seed <= SEEDS / 2; seed++) {
    const scene = await begun(seed);
    const { stage } = scene;
    const nodes = scene.shuffled();
    const copies = new Map<SimNode, SimNode["disk"]>();
    for (const node of nodes.slice(0, 2)) {
      copies.set(node, node.disk.copy());
      await scene.append(stage.nodes);
      await stage.clock.run(NOTED_MS);
    }
    for (const [node, copy] of copies) {
      node.kill();
      node.putBack(copy);
    }
    await Promise.all([...copies.keys()].map((node) => stage.clock.until(node.start())));
    await stage.clock.run(15_000);
    for (const node of stage.nodes) {
      const text = await scene.read(node);
      if (text !== undefined) scene.assertWhole(text, seed);
    }
  }
});
