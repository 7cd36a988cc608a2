import assert from "node:assert/strict";
import { FITNESS, type PeerInfo } from "../../peer/mod.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { storeIdOf } from "../../storage/member.ts";
import { stateBytesOf } from "../../stream/mod.ts";
import { isLong, variants } from "../../tests/long.ts";
import { Moves } from "./moves.ts";
import type { Peers } from "../rpc/peers.ts";

const KEY = "demo/a";
/** Longest time without a reply to an append, in ms. */
const PAUSE_MS_MAX = 100;
const STEP_MS = 1_000;
const APPEND_MS = 10;

/** Nodes with disks, of which the first three have the group. */
class MovingGroup {
  readonly nodes: readonly number[];
  readonly shards: GivenShards;
  /** The longest time between two answers to appends so far. */
  pauseMs = 0;
  /** Nodes whose disk is almost full. */
  readonly full = new Set<number>();
  #moves = new Map<number, Moves>();

  constructor(nodes: readonly number[]) {
    this.nodes = nodes;
    this.shards = new GivenShards(nodes);
  }

  async start(): Promise<void> {
    for (const id of this.nodes) await this.shards.startOnDisk(id);
    await this.shards.elected();
    await this.shards.submit(openBucketOf("demo"));
    await this.shards.submit(createOf(KEY));
    await this.resize(3);
    await this.until([1, 2, 3]);
    this.pauseMs = 0;
  }

  /** Does what an operator's command does. */
  async resize(voters: number, copies = voters): Promise<void> {
    assert.ok("ok" in await this.shards.submit({ type: "resize", voters, copies }));
  }

  get voters(): string[] {
    return [...this.shards.leader.group.status().membership.voters].sort();
  }

  /** Takes a step on the leader, as the driver does every second. */
  step(nodes: readonly number[], learners: readonly number[] = []) {
    const { id, group } = this.shards.leader;
    let moves = this.#moves.get(id);
    if (moves === undefined) this.#moves.set(id, moves = new Moves(this.peers, undefined));
    const memberOn = (node: number) => this.#running(node)?.member ?? `${node}.a`;
    return moves.step(
      group,
      { voters: nodes.map(memberOn), learners: learners.map(memberOn) },
      this.shards.clock.monotonicMs(),
    );
  }

  get learners(): string[] {
    return [...this.shards.leader.group.status().membership.learners].sort();
  }

  /** Takes steps for longer than a silent learner is waited for. */
  async keepTrying(nodes: readonly number[], learners: readonly number[] = []): Promise<void> {
    for (let step = 0; step < 20; step++) {
      this.step(nodes, learners);
      await this.shards.clock.run(STEP_MS);
    }
  }

  get obstacle() {
    const { id, group } = this.shards.leader;
    return this.#moves.get(id)?.obstacleOf(group.id);
  }

  /** Moves the group while there are appends. */
  async until(nodes: readonly number[], stepsMax = 20): Promise<void> {
    for (let step = 0; step < stepsMax; step++) {
      if (this.step(nodes) === "arrived") return;
      await this.append(STEP_MS);
    }
    throw new Error(`the group has the voters ${this.voters}`);
  }

  /** Appends every few milliseconds, and measures how long none was answered. */
  async append(forMs: number): Promise<void> {
    const { clock } = this.shards;
    let answeredMs = clock.monotonicMs();
    const endMs = answeredMs + forMs;
    while (clock.monotonicMs() < endMs) {
      for (const id of this.nodes) {
        const node = this.#running(id);
        if (node === undefined || !node.group.leads) continue;
        node.open.shard.propose(0, appendOf(KEY, "x"), (result) => {
          if (!("ok" in result)) return;
          this.pauseMs = Math.max(this.pauseMs, clock.monotonicMs() - answeredMs);
          answeredMs = clock.monotonicMs();
        });
      }
      await clock.run(APPEND_MS);
    }
    this.pauseMs = Math.max(this.pauseMs, clock.monotonicMs() - answeredMs);
  }

  #running(id: number) {
    try {
      return this.shards.at(id);
    } catch {
      return undefined;
    }
  }

  get peers(): Peers {
    const peer = (nodeId: number) => {
      const { member } = this.#running(nodeId) ?? {};
      const memory = this.shards.memory.get(nodeId);
      const fitness = this.full.has(nodeId) ? FITNESS.fullDisk : 0;
      return member &&
        { nodeId, storeId: storeIdOf(member), memory, fitness } as unknown as PeerInfo;
    };
    return { peer } as unknown as Peers; // the part that Moves use
  }
}

Deno.test("step() moves a group to other nodes with a pause of at most 100 ms", async () => {
  const moving = new MovingGroup([1, 2, 3, 4, 5, 6]);
  await moving.start();
  const targets = isLong
    ? [[2, 3, 4], [4, 5, 6], [1, 2, 3], [1, 5, 6], [1, 2, 3, 4, 5], [3, 4, 6]]
    : [[4, 5, 6], [1, 2, 3, 4, 5], [3, 4, 6]];
  for (const nodes of targets) {
    await moving.resize(nodes.length);
    await moving.until(nodes);
    assert.deepEqual(moving.voters, nodes.map((node) => `${node}.a`));
    const { membership } = moving.shards.leader.group.status();
    assert.deepEqual(membership.learners, []);
  }
  assert.ok(moving.pauseMs <= PAUSE_MS_MAX, `there was a pause of ${moving.pauseMs} ms`);
  await moving.shards.stop();
});

Deno.test("step() gives up a target that died, and follows other wishes at any point", async () => {
  const moving = new MovingGroup([1, 2, 3, 4, 5]);
  const { shards } = moving;
  await moving.start();
  const learners = () => `${shards.leader.group.status().membership.learners}`;
  moving.step([1, 2, 4]);
  shards.cut = (from, to) => from === 4 || to === 4;
  await moving.append(STEP_MS);
  assert.equal(learners(), "4.a");
  assert.equal(moving.step([1, 2, 4]), "copying");
  shards.kill(4);
  for (let second = 0; second < 20 && learners() !== ""; second++) {
    moving.step([1, 2, 4]);
    await shards.clock.run(STEP_MS);
  }
  assert.equal(learners(), "");
  assert.equal(moving.step([1, 2, 4]), "waiting");
  const { reason = "", ms = 0 } = moving.obstacle ?? {};
  assert.match(reason, /^node \d doesn't reach node 4$/);
  assert.ok(ms >= 9_000);
  await moving.until([1, 2, 5]);
  assert.equal(moving.obstacle, undefined);
  assert.deepEqual(moving.voters, ["1.a", "2.a", "5.a"]);
  await shards.stop();
});

Deno.test("step() doesn't replace voters while that would make the group weaker", async () => {
  const moving = new MovingGroup([1, 2, 3, 4, 5]);
  const { shards } = moving;
  await moving.start();
  await moving.until([1, 2, 3, 4, 5]);
  await moving.resize(3);
  shards.kill(3);
  await shards.clock.run(5 * STEP_MS);
  for (let second = 0; second < 3; second++) {
    assert.equal(moving.step([1, 2, 3]), "waiting", "it could lose no other node");
    await shards.clock.run(STEP_MS);
  }
  await moving.until([1, 2, 4]);
  await shards.stop();
});

for (const isLearner of [true, false]) {
  Deno.test(`step() replaces a lost store while another new node is down${isLearner ? ", after it began" : ""}`, async () => {
    const moving = new MovingGroup([1, 2, 3, 4]);
    const { shards } = moving;
    await moving.start();
    const [lost = 0, leaving = 0] = [1, 2, 3].filter((id) => id !== shards.leader.id);
    shards.kill(4);
    shards.kill(lost);
    await shards.startOnDisk(lost, "b");
    await shards.clock.run(STEP_MS);
    if (isLearner) assert.equal(moving.step([1, 2, 3]), "changing");
    await moving.keepTrying([1, 2, 3, 4].filter((id) => id !== leaving));
    assert.deepEqual(moving.voters, [1, 2, 3].map((id) => shards.at(id).member));
    await shards.stop();
  });
}

/** Node 1 votes, and node 2 keeps a copy. */
async function givenPair(): Promise<MovingGroup> {
  const moving = new MovingGroup([1, 2, 3, 4]);
  await moving.start();
  await moving.resize(1);
  await moving.until([1]);
  await moving.keepTrying([1], [2]);
  assert.deepEqual([moving.voters, moving.learners], [["1.a"], ["2.a"]]);
  return moving;
}

for (
  const [what, voters, learners] of variants(
    [
      ["is still wanted", [1, 2, 3], []],
      ["is removed", [1], [2]],
      ["should vote in its place", [1, 3, 4], []],
      ["should keep the copy in its place", [1], [3]],
    ] as const,
    2,
  )
) {
  Deno.test(`step() keeps the second node's copy if a third one fails and ${what}`, async () => {
    const moving = await givenPair();
    const { shards } = moving;
    moving.step([1, 2, 3]);
    shards.kill(3);
    await shards.clock.run(STEP_MS);
    assert.deepEqual(moving.learners, ["2.a", "3.a"]);
    for (let step = 0; step < 20; step++) {
      moving.step(voters, learners);
      assert.ok(moving.learners.includes("2.a"));
      await shards.clock.run(STEP_MS);
    }
    await moving.until([1, 2, 4]);
    assert.deepEqual([moving.voters, moving.learners], [["1.a", "2.a", "4.a"], []]);
    await shards.stop();
  });
}

Deno.test("step() keeps the second node's copy if it is down while a third one joins", async () => {
  const moving = await givenPair();
  const { shards } = moving;
  moving.step([1, 2, 3]);
  const disk = shards.kill(2);
  shards.kill(3);
  await shards.clock.run(STEP_MS);
  await shards.submit(appendOf(KEY, "x"));
  await moving.keepTrying([1, 2, 3]);
  assert.deepEqual(moving.learners, ["2.a"]);
  await shards.startOnDisk(2, "a", disk);
  await moving.until([1, 2, 4]);
  await shards.stop();
});

Deno.test("step() gives no vote to a learner that had everything, but has failed since", async () => {
  const moving = await givenPair();
  const disk = moving.shards.kill(2);
  await moving.keepTrying([1, 2, 3]);
  assert.deepEqual([moving.voters, moving.learners], [["1.a"], ["2.a", "3.a"]]);
  await moving.shards.startOnDisk(2, "a", disk);
  await moving.until([1, 2, 3]);
  await moving.shards.stop();
});

Deno.test("step() removes the second node once others have its copy, or none is wanted", async () => {
  const moving = await givenPair();
  await moving.keepTrying([1], [3]);
  assert.deepEqual(moving.learners, ["3.a"]);
  await moving.keepTrying([1]);
  assert.deepEqual(moving.learners, ["3.a"], "nobody has asked for a single copy");
  await moving.resize(1);
  await moving.keepTrying([1]);
  assert.deepEqual(moving.learners, []);
  await moving.keepTrying([1], [2]);
  await moving.until([1, 3, 4]);
  assert.deepEqual([moving.voters, moving.learners], [["1.a", "3.a", "4.a"], []]);
  await moving.shards.stop();
});

Deno.test("step() keeps voters that a table takes away unasked, and makes the rest of the move", async () => {
  const moving = new MovingGroup([1, 2, 3, 4]);
  await moving.start();
  moving.shards.kill(3);
  await moving.shards.elected();
  await moving.keepTrying([1, 2]);
  assert.deepEqual(moving.voters, ["1.a", "2.a", "3.a"], "its disk may come back");
  assert.deepEqual(moving.shards.leader.group.guard.blockedRemovals, ["3.a"]);
  await moving.keepTrying([1, 4]);
  assert.deepEqual(moving.voters, ["1.a", "2.a", "4.a"]);
  assert.deepEqual(moving.shards.leader.group.guard.blockedRemovals, ["2.a"]);
  assert.match(moving.obstacle?.reason ?? "", /fewer voters or replicas/);
  await moving.resize(2);
  await moving.until([1, 4]);
  assert.deepEqual(moving.shards.leader.group.guard.blockedRemovals, []);
  await moving.shards.stop();
});

Deno.test("step() doesn't turn one voter into two because it can't let the first one go", async () => {
  const moving = new MovingGroup([1, 2, 3, 4]);
  await moving.start();
  await moving.resize(1);
  await moving.until([1]);
  await moving.resize(3);
  moving.step([2, 3, 4]);
  await moving.shards.clock.run(STEP_MS);
  await moving.keepTrying([3]);
  assert.deepEqual(moving.voters, ["1.a"], "the loss of either of two would stop writes");
  await moving.until([2, 3, 4]);
  await moving.shards.stop();
});

Deno.test("step() doesn't let a copy go for one whose disk may be lost", async () => {
  const moving = new MovingGroup([1, 2, 3, 4, 5]);
  await moving.start();
  await moving.until([1, 2, 3, 4]);
  await moving.resize(3);
  moving.shards.kill(3);
  await moving.shards.elected();
  await moving.shards.clock.run(2 * STEP_MS);
  await moving.keepTrying([1, 2, 3]);
  assert.ok(moving.voters.includes("4.a"));
  await moving.shards.stop();
});

Deno.test("step() keeps a learner that got everything while nobody looked", async () => {
  const moving = await givenPair();
  moving.step([1, 2, 3]);
  await moving.shards.clock.run(5 * STEP_MS);
  moving.shards.kill(4);
  await moving.keepTrying([1, 2, 4]);
  assert.deepEqual(moving.learners, ["2.a", "3.a"]);
  await moving.shards.stop();
});

Deno.test("step() gives a third node a copy while the second one is down", async () => {
  const moving = await givenPair();
  await moving.resize(1);
  await moving.keepTrying([1]);
  moving.shards.kill(2);
  await moving.keepTrying([1, 2, 3]);
  assert.deepEqual([moving.voters, moving.learners], [["1.a"], ["3.a"]]);
  await moving.shards.stop();
});

Deno.test("step() only moves a group to a node with memory for it, unless it lacks a replica", async () => {
  const moving = new MovingGroup([1, 2, 3, 4]);
  await moving.start();
  const setUsed = (usedPart: number) => moving.shards.memory.set(4, { bytesMax: 1e6, usedPart });
  const { id: leader } = moving.shards.leader;
  const [staying = 0, leaving = 0] = [1, 2, 3].filter((id) => id !== leader);
  const wanted = [leader, staying, 4];
  setUsed(31 / 32);
  await moving.keepTrying(wanted);
  assert.deepEqual(
    [moving.learners, moving.obstacle?.reason],
    [[], "node 4 has too little memory"],
  );
  assert.equal(moving.obstacle?.fullNode, 4);
  moving.shards.cut = (from, to) => from === leaving || to === leaving;
  setUsed(5 / 4);
  await moving.keepTrying(wanted);
  assert.deepEqual(moving.learners, []);
  setUsed(1);
  await moving.until(wanted);
  await moving.shards.stop();
});

Deno.test("step() counts the groups that are on their way against the memory of a node", async () => {
  const [first, second] = [new MovingGroup([1, 2, 3, 4]), new MovingGroup([1, 2, 3, 4])];
  for (const moving of [first, second]) await moving.start();
  const one = first.shards.leader.group;
  // These shards only have a group 0, so that of another cluster stands in for group 1.
  const other = new Proxy(second.shards.leader.group, {
    get(group, name) {
      const value = name === "id" ? 1 : Reflect.get(group, name);
      return typeof value === "function" ? value.bind(group) : value;
    },
  });
  const moves = new Moves(first.peers, undefined), place = { voters: ["1.a", "2.a", "4.a"] };
  const setRoom = (groups: number) =>
    first.shards.memory.set(4, { bytesMax: groups * stateBytesOf(one.state), usedPart: 0 });
  setRoom(1.5);
  assert.deepEqual([one, other].map((group) => moves.step(group, place, 0)), [
    "changing",
    "waiting",
  ]);
  setRoom(10);
  assert.equal(moves.step(other, place, 0), "changing");
  for (const { shards } of [first, second]) await shards.stop();
});

Deno.test("step() gives no vote to a learner whose disk turns out to be full", async () => {
  const moving = new MovingGroup([1, 2, 3, 4]);
  await moving.start();
  const { id: leader } = moving.shards.leader;
  const wanted = [leader, leader === 1 ? 2 : 1, 4];
  moving.step(wanted);
  moving.full.add(4);
  await moving.keepTrying(wanted);
  assert.deepEqual([moving.voters, moving.learners], [["1.a", "2.a", "3.a"], ["4.a"]]);
  moving.full.clear();
  await moving.until(wanted);
  await moving.shards.stop();
});
