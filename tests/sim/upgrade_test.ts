/**
 * Tests rolling upgrades: a cluster of an old release uses a new command version when all nodes
 * know it and an operator has finished the upgrade.
 *
 * The nodes of the old release only claim an older command version; see `SimNode.oldestVersion`.
 */

import assert from "node:assert/strict";
import type { Subscriptions } from "../../node/subscriptions/subscriptions.ts";
import { finishUpgrade } from "../../node/upgrade.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { COMMAND_VERSION, COMMAND_VERSION_MIN } from "../../stream/mod.ts";
import type { SimNode } from "./sim_node.ts";
import { appendOf } from "./stage.ts";

const KEY = "alpha/one";
const OLD = COMMAND_VERSION_MIN;

/** Starts three nodes that only know an old command version. */
async function oldCluster(memory = false, version = OLD): Promise<ClusterStage> {
  const stage = new ClusterStage(1, {}, { memory });
  for (const node of stage.nodes) node.commandVersion = version;
  await stage.start();
  await stage.create(stage.node(1), KEY);
  return stage;
}

/** Publishes a snapshot that an open job makes pending. Returns whether the newest rules applied. */
async function hasNewRules(stage: ClusterStage, at: SimNode, key: string): Promise<boolean> {
  await stage.create(at, key);
  const set = { id: `/${key}`, version: 1, revision: 1, home: 0, links: [key] };
  for (const command of [{ type: "open_cursors", ...set } as const, appendOf(key, "x")]) {
    assert.ok("ok" in await stage.do(at, ({ access }) => access.submit(0, command)));
  }
  const state = { contentType: "a/b", pieces: [Uint8Array.of(1)], length: 1, digest: "d" };
  const publication = { key, incarnation: undefined, offset: 1, ...state };
  const result = await stage.do(at, ({ snapshots }) => snapshots.publish(publication));
  assert.equal(await stage.text(at, key), "x");
  assert.ok("isPending" in result);
  return stage.group(stage.leader() ?? assert.fail()).state.commandVersion === COMMAND_VERSION;
}

async function restart(stage: ClusterStage, node: SimNode, commandVersion?: number) {
  await stage.clock.until(node.stop());
  node.commandVersion = commandVersion;
  await stage.clock.until(node.start());
  // In memory mode, it comes back as a new member.
  await stage.until(() => membersOf(stage, "voters").includes(node.member));
  await stage.until(() => node.groups.every((group) => group.ready));
}

const NEWEST = [COMMAND_VERSION, COMMAND_VERSION, COMMAND_VERSION];
const FINISHED = { command_version: COMMAND_VERSION, groups: 1 };

function finish(stage: ClusterStage, at: SimNode) {
  return stage.do(at, (runtime) => finishUpgrade(runtime));
}

/** Returns whether the status tells the operator to finish the upgrade. */
async function awaitsUpgrade(stage: ClusterStage): Promise<boolean> {
  const leader = stage.leader();
  assert.ok(leader !== undefined);
  const groups = await stage.do(leader, (runtime) => runtime.groups());
  assert.ok(Array.isArray(groups));
  return groups.some(({ awaitsUpgrade }) => awaitsUpgrade);
}

function membersOf(stage: ClusterStage, who: "voters" | "learners"): readonly string[] {
  const leader = stage.leader();
  return leader === undefined ? [] : stage.group(leader).status().membership[who];
}

function versions(stage: ClusterStage): number[] {
  return stage.nodes.map((node) => stage.group(node).state.commandVersion);
}

/** Waits until all replicas have the same state. */
async function settled(stage: ClusterStage): Promise<void> {
  const hashes = () => stage.nodes.map((node) => stage.group(node).state.stateHash());
  await stage.until(() => new Set(hashes()).size === 1);
}

Deno.test("a new cluster uses the new rules from the first request on", async () => {
  const stage = new ClusterStage();
  await stage.start();
  assert.deepEqual(versions(stage), [1, 1, 1]);
  assert.equal(await hasNewRules(stage, stage.node(2), KEY), true);
  await settled(stage);
  assert.deepEqual(versions(stage), NEWEST);
  assert.deepEqual(await finish(stage, stage.node(1)), { ...FINISHED, groups: 0 });
});

Deno.test("nodes can be upgraded and downgraded one by one, until an operator finishes the upgrade", async () => {
  const stage = await oldCluster();
  let seq = 0;
  const write = async () => {
    for (const node of stage.nodes) {
      const producer = { id: "w", epoch: 0, seq: seq++ };
      const command = { ...appendOf(KEY, `${producer.seq};`), producer };
      for (const ok of ["appended", "repeated"]) {
        const answer = await stage.do(node, ({ streams }) => streams.append(command));
        assert.equal("ok" in answer && answer.ok, ok);
      }
    }
  };
  await write();
  for (const version of [undefined, OLD, undefined]) {
    for (const node of stage.nodes) {
      assert.equal(await hasNewRules(stage, node, `alpha/${seq}-${node.id}`), false);
      const isUpgraded = stage.nodes.every(({ commandVersion }) => commandVersion === undefined);
      assert.equal(await awaitsUpgrade(stage), isUpgraded);
      await restart(stage, node, version);
      await write();
      assert.deepEqual(versions(stage), [OLD, OLD, OLD]);
    }
  }
  assert.equal(await awaitsUpgrade(stage), true);
  assert.deepEqual(await finish(stage, stage.followers()[0]), FINISHED);
  assert.equal(await awaitsUpgrade(stage), false);
  assert.equal(await hasNewRules(stage, stage.node(2), "alpha/after"), true);
  await write();
  await settled(stage);
  assert.deepEqual(versions(stage), NEWEST);
  assert.deepEqual(await finish(stage, stage.node(1)), { ...FINISHED, groups: 0 });
  const text = Array.from({ length: seq }, (_, i) => `${i};`).join("");
  for (const node of stage.nodes) assert.equal(await stage.text(node, KEY), text);
});

Deno.test("a new leader promotes a snapshot that became pending under an earlier one", async () => {
  const stage = new ClusterStage();
  await stage.start();
  assert.equal(await hasNewRules(stage, stage.node(1), KEY), true);
  const leader = stage.leader() ?? assert.fail(), [follower] = stage.followers();
  leader.kill();
  await stage.until(() => stage.leader() !== undefined);
  const close = { type: "close_cursors", id: `/${KEY}`, revision: 2 } as const;
  assert.ok("ok" in await stage.do(follower, ({ access }) => access.submit(0, close)));
  await stage.clock.until(leader.start());
  await stage.until(() => stage.nodes.every((node) => stage.group(node).state.snapshot(KEY)));
  await settled(stage);
});

Deno.test("old data moves to the last release's version with its next command, although a member is down", async () => {
  const older = OLD - 1, stage = await oldCluster(false, older);
  const [first, second, third] = stage.nodes as [SimNode, SimNode, SimNode];
  for (const node of stage.nodes) await stage.clock.until(node.stop());
  for (const node of [first, second]) {
    node.commandVersion = undefined;
    node.oldestVersion = COMMAND_VERSION_MIN;
    await stage.clock.until(node.start());
  }
  await stage.until(() => [first, second].every((node) => stage.group(node).ready));
  assert.equal(stage.group(first).state.commandVersion, older);
  assert.equal(await hasNewRules(stage, first, "alpha/after"), false);
  assert.equal(stage.group(first).state.commandVersion, COMMAND_VERSION_MIN);

  // The third node only gets the log once it has the new release.
  await stage.clock.until(third.start());
  await stage.clock.run(10_000);
  assert.equal(stage.group(third).state.commandVersion, older);
  await restart(stage, third);
  await settled(stage);
  assert.equal(await stage.text(third, "alpha/after"), "x");
});

Deno.test("an upgrade can't be finished while a node has the old release, or might have it", async () => {
  const stage = await oldCluster();
  const [first, second, third] = stage.nodes as [SimNode, SimNode, SimNode];
  for (const node of [first, second]) await restart(stage, node);
  const refused = async (at: SimNode, ...nodes: number[]) => {
    const answer = await finish(stage, at);
    assert.ok("refused" in answer, JSON.stringify(answer));
    assert.deepEqual(answer.nodes, nodes);
    assert.match(answer.message, new RegExp(`^node ${nodes.join(" and ")} `));
    assert.equal(stage.group(at).state.commandVersion, OLD);
  };
  await refused(first, 3);
  // The other nodes have started after it stopped, so they don't know its version.
  await restart(stage, third);
  third.kill();
  for (const node of [first, second]) await restart(stage, node);
  await refused(second, 3);
  await stage.clock.until(third.start());
  await stage.until(() => third.groups.every((group) => group.ready));
  // This time, they know it.
  third.kill();
  await stage.until(() => stage.leader() !== undefined);
  assert.deepEqual(await finish(stage, second), FINISHED);
});

Deno.test("a stopped or restarted node doesn't switch a group back to the old rules", async () => {
  const stage = await oldCluster();
  for (const node of stage.nodes) await restart(stage, node);
  assert.deepEqual(await finish(stage, stage.node(1)), FINISHED);
  const [leader] = stage.nodes.filter((node) => node === stage.leader());
  const [follower, other] = stage.followers();
  assert.ok(leader !== undefined);
  other.kill();
  assert.equal(await hasNewRules(stage, follower, "alpha/down"), true);
  for (const node of [leader, follower]) node.kill();
  for (const node of [leader, follower]) await stage.clock.until(node.start());
  await stage.until(() => stage.leader() !== undefined);
  assert.equal(await hasNewRules(stage, follower, "alpha/again"), true);
  await stage.clock.until(other.start());
  await settled(stage);
  assert.deepEqual(versions(stage), NEWEST);
});

Deno.test("a node of the old release can't join a group that uses the new rules", async () => {
  const stage = await oldCluster(true);
  for (const node of stage.nodes) await restart(stage, node);
  assert.deepEqual(await finish(stage, stage.node(1)), FINISHED);
  const [follower] = stage.followers();
  follower.kill();
  follower.commandVersion = OLD;
  await stage.clock.until(follower.start());
  await stage.clock.run(10_000);
  for (const who of ["voters", "learners"] as const) {
    assert.ok(!membersOf(stage, who).includes(follower.member));
  }
  follower.kill();
  follower.commandVersion = undefined;
  await stage.clock.until(follower.start());
  await stage.until(() => membersOf(stage, "voters").includes(follower.member));
});

Deno.test("subscriptions can name other streams before, during and after an upgrade", async () => {
  const stage = new ClusterStage();
  for (const node of stage.nodes) node.commandVersion = OLD;
  await stage.start();
  const id = "alpha/sub";
  const change = async (command: Parameters<Subscriptions["change"]>[0]) => {
    const answer = await stage.do(
      stage.node(1),
      ({ subscriptions }) => subscriptions.change(command),
    );
    assert.ok("created" in answer, JSON.stringify(answer));
  };
  const relink = async (...links: [name: string, linked: boolean][]) => {
    const named = links.map(([name, linked]) => ({ key: `alpha/${name}`, linked }));
    await change({ type: "relink", id, links: named });
  };
  const links = () =>
    stage.nodes.map((node) => [...stage.group(node).state.cursorSets.get(id)?.links ?? []]);
  const settings = { digest: "d", leaseMs: 1_000, origin: "http://h", links: [] };
  await change({ type: "subscribe", id, delivery: "webhook", url: "http://h/", ...settings });
  await relink(["a", true], ["b", true]);
  for (const node of stage.nodes) {
    await restart(stage, node);
    await relink([`${node.id}`, true], ["a", node.id !== 2]);
  }
  assert.ok(versions(stage).every((version) => version === OLD));
  assert.deepEqual(await finish(stage, stage.node(1)), FINISHED);
  await relink(["b", false], ["c", true]);
  await settled(stage);
  const named = ["alpha/1", "alpha/2", "alpha/3", "alpha/a", "alpha/c"];
  assert.deepEqual(links().map((keys) => keys.sort()), [named, named, named]);
});
