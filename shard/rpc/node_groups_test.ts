import assert from "node:assert/strict";
import {
  joinSlices,
  type LiveEvent,
  type ReadRequest,
  type ReadResult,
  type Watcher,
} from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { PEER_PROTOCOL_VERSION, type PeerInfo } from "../../peer/mod.ts";
import { runningOf } from "../../tests/fixtures/access.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { fanOutOf } from "../../tests/fixtures/fan_out.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { decodeQuestionResult, decodeResult, encodeQuestion, encodeSubmit } from "./call_codec.ts";
import type { Mailbox } from "./mailbox.ts";
import { NodeGroups } from "./node_groups.ts";
import { replicaFactsOf, serves } from "./own_replicas.ts";
import { PEER_KINDS } from "./peers.ts";
import { Replicas } from "../remote/replicas.ts";
import { ServedWatches } from "../remote/served_watches.ts";
import type { RunningShard } from "../running_shard.ts";
import { watchThrough } from "../../tests/fixtures/watches.ts";
import { NO_NODE } from "./leaders.ts";

const KEY = "demo/a";
const NODES = [1, 2, 3];

/** Three nodes with a replica each, and an empty stream. */
async function given() {
  const shards = new GivenShards(NODES);
  const { clock, random } = shards;
  const own = new Map<number, NodeGroups>();
  const at = (id: number) => own.get(id) ?? assert.fail(`no node ${id}`);
  const served = new Map<number, ServedWatches>();
  const lines: string[] = [];
  const answerCall = (from: number, node: number, kind: number, bytes: Uint8Array) =>
    new Promise<Uint8Array>((resolve) => {
      const info = { nodeId: from } as PeerInfo; // the only part that is used
      const isWatch = kind === PEER_KINDS.WATCH || kind === PEER_KINDS.FOLLOW;
      const respond = (result: Uint8Array) => resolve(new Uint8Array(result));
      if (isWatch) served.get(node)?.handle(kind, info, bytes, respond);
      else at(node).handleCall(kind, info, bytes, respond);
    });
  for (const id of NODES) {
    const { open } = await shards.startOnDisk(id);
    const hears = (node: number) => !shards.cut(id, node) && !shards.cut(node, id);
    const peers = {
      nodes: NODES.filter((node) => node !== id),
      peer: (node: number) =>
        // The only part that is used.
        hears(node) ? { protocol: PEER_PROTOCOL_VERSION } as PeerInfo : undefined,
      async call(node: number, kind: number, parts: readonly Uint8Array[]) {
        const bytes = joined(parts);
        await pause(clock, 1);
        const result = await answerCall(id, node, kind, bytes);
        await pause(clock, 1);
        return hears(node) ? result : { failed: "unanswered" } as const;
      },
    };
    const log = (line: string) => void lines.push(line);
    const nodesOf = () => undefined;
    const replicas = new Replicas({ peers, clock, zone: "", nodesOf, log });
    const others = { replicas, peers, clock, random };
    const groups = new NodeGroups(runningOf(open.shard), () => undefined, log, others);
    own.set(id, groups);
    served.set(id, new ServedWatches(groups, 1, clock, fanOutOf(clock), () => {}));
  }
  await shards.elected();
  for (const command of [openBucketOf("demo"), createOf(KEY)]) {
    assert.ok("ok" in await shards.submit(command));
  }
  await shards.settled();
  /** Reads the stream through a node, which has to answer soon. */
  const read = async (id: number) => {
    const request = { key: KEY, from: "start", maxBytes: 1_000, touch: false } as const;
    const result = await clock.until(Promise.resolve(at(id).read(0, request)), 2_000);
    return "plan" in result ? textOf(joinSlices(result.plan.slices)) : result;
  };
  const followers = () => NODES.filter((id) => id !== shards.leader.id);
  const stop = async () => {
    for (const one of [...own.values(), ...served.values()]) one.close();
    await shards.stop();
  };
  return { shards, clock, at, read, answerCall, lines, followers, stop };
}

/** Lets the disk of a node hang, so that it lacks an append that the others have. */
async function hang({ shards, clock }: Awaited<ReturnType<typeof given>>, id: number) {
  const { disk, open } = shards.at(id);
  disk.syncMsMin = 7_000;
  await shards.submit(appendOf(KEY, "new"));
  await clock.run(5_500);
  assert.equal(open.shard.hangs, true);
  disk.syncMsMin = 0;
}

Deno.test("a node whose disk hangs answers reads with what the others have", async () => {
  const stage = await given();
  const { shards, clock, read, followers, stop } = stage;
  const [slow = 0, other = 0] = followers();
  await hang(stage, slow);
  assert.equal(await read(slow), "new");
  assert.deepEqual([slow, other].map((id) => serves(shards.at(id).open.shard, 0)), [false, true]);
  await clock.run(3_000);
  assert.equal(serves(shards.at(slow).open.shard, 0), true);
  assert.equal(await read(slow), "new");
  await stop();
});

Deno.test("live readers on a node whose disk hangs hear of what the others have", async () => {
  const stage = await given();
  const { shards, clock, at, followers, stop } = stage;
  const [slow = 0] = followers();
  await hang(stage, slow);
  const { incarnation } = shards.leader.group.state.streams.get(KEY) ?? assert.fail();
  const heard: LiveEvent[] = [];
  const watcher: Watcher = (event) => void heard.push(event);
  const facts = await clock.until(
    Promise.resolve(watchThrough(at(slow), 0, KEY, incarnation, watcher)),
  );
  assert.equal(facts?.tail, 3);
  await shards.submit(appendOf(KEY, "er"));
  await clock.run(100);
  assert.deepEqual(heard.map(({ from, to }) => [from, to]), [[3, 5]]);
  at(slow).unwatch(0, KEY, watcher);
  await shards.submit(appendOf(KEY, "."));
  await clock.run(100);
  assert.equal(heard.length, 1);
  await stop();
});

Deno.test("a node that doesn't reach the leader reads from another one, and names the leader", async () => {
  const { shards, clock, at, read, followers, stop } = await given();
  const [lone = 0] = followers();
  const leader = shards.leader;
  shards.cut = (from, to) => from === leader.id && to === lone;
  await clock.run(3_000);
  assert.equal(shards.leader, leader, "the others still hear it");
  assert.ok("ok" in await shards.submit(appendOf(KEY, "new")));
  assert.equal(await read(lone), "new");
  const result = await clock.until(at(lone).submit(0, appendOf(KEY, "more")));
  assert.deepEqual(result, { unavailable: "not_leader", leader: leader.member });
  await stop();
});

Deno.test("a node that reaches no other says so, instead of old data", async () => {
  const { shards, clock, read, answerCall, followers, stop } = await given();
  const [lone = 0] = followers();
  shards.cut = (from, to) => from === lone || to === lone;
  await clock.run(3_000);
  await shards.submit(appendOf(KEY, "new"));
  assert.deepEqual(await read(lone), { unavailable: "no_leader" });
  assert.deepEqual(replicaFactsOf(shards.at(lone).open.shard, 0, ""), {
    serves: false,
    leads: false,
  });
  const asked = joined(encodeQuestion(0, "plan_stretch", { session: 1 }));
  const refused = decodeQuestionResult(
    "plan_stretch",
    await answerCall(9, lone, PEER_KINDS.QUESTION, asked),
  );
  assert.deepEqual(refused, { unavailable: "not_leader" });
  await stop();
});

Deno.test("handleCall() sends nothing on, says who leads, and refuses what it can't read", async () => {
  const { shards, answerCall, lines, followers, stop } = await given();
  const [follower = 0] = followers(), { id, member, group } = shards.leader;
  const call = async (node: number, kind: number, bytes: Uint8Array) =>
    decodeResult(await answerCall(9, node, kind, bytes));
  const bytes = joined(encodeSubmit(0, appendOf(KEY, "x"))), { index } = group.state;
  const notLeader = { unavailable: "not_leader" };
  assert.deepEqual(await call(follower, PEER_KINDS.SUBMIT, bytes), {
    ...notLeader,
    leader: member,
  });
  const refused = [
    call(id, PEER_KINDS.SUBMIT, bytes.subarray(0, 9)),
    call(id, PEER_KINDS.SUBMIT, joined(encodeSubmit(1, appendOf(KEY, "x")))),
    call(id, PEER_KINDS.SUBMIT, joined(encodeSubmit(0, { type: "use_version", version: 25 }))),
    call(id, PEER_KINDS.QUESTION, bytes),
  ];
  assert.deepEqual(await Promise.all(refused), Array(4).fill(notLeader));
  await shards.clock.run(100);
  assert.deepEqual([lines.length, group.state.index], [4, index]);
  await stop();
});

Deno.test("an owner publishes the leader that its replica hears, and none once it is cut off", async () => {
  const { shards, clock, followers, stop } = await given();
  const published = () => NODES.map((id) => shards.at(id).open.shard.leaders.nodeOf(0, 0));
  const { id } = shards.leader, [lone = 0] = followers();
  await clock.run(20);
  assert.deepEqual(published(), [id, id, id]);
  shards.cut = (from, to) => from === lone || to === lone;
  await clock.run(1_200);
  assert.deepEqual(published(), NODES.map((node) => node === lone ? NO_NODE : id));
  await stop();
});

Deno.test("NodeGroups doesn't mix up equal reads of two groups, such as a fork's", async () => {
  const running = { shard: { groupCount: 4, owns: () => false } } as unknown as RunningShard;
  const read = (group: number, _request: ReadRequest): Promise<ReadResult> =>
    Promise.resolve({ refused: `group ${group}` } as unknown as ReadResult);
  const groups = new NodeGroups(running, () => ({ read }) as unknown as Mailbox, assert.fail);
  const request = { key: "demo/a", from: "now", maxBytes: 0, touch: false } as const;
  const results = await Promise.all([1, 1, 2, 3].map((group) => groups.read(group, request)));
  assert.deepEqual(results.map((result) => "refused" in result && result.refused), [
    "group 1",
    "group 1",
    "group 2",
    "group 3",
  ]);
});

Deno.test("NodeGroups passes heartbeats to each shard with groups once", () => {
  const taken: string[] = [];
  let ownsAll = false;
  const receiveHeartbeats = () => {
    taken.push("own");
    return ownsAll;
  };
  const shard = { groupCount: 8, receiveHeartbeats };
  const mailboxes = ["first", "second"].map((name) => {
    return { passHeartbeats: () => taken.push(name) } as unknown as Mailbox;
  });
  const running = { shard } as unknown as RunningShard;
  const groups = new NodeGroups(running, (group) => mailboxes[group % 4], assert.fail);
  for (let round = 0; round < 2; round++) {
    groups.receive(PEER_KINDS.HEARTBEATS, "1.a", new Uint8Array(0));
  }
  assert.deepEqual(taken, ["own", "first", "second", "own", "first", "second"]);
  ownsAll = true;
  groups.receive(PEER_KINDS.HEARTBEATS, "1.a", new Uint8Array(0));
  assert.deepEqual(taken.slice(6), ["own"], "unless they are all for this shard");
});
