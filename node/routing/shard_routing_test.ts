/** Counts the hops and encodings of requests, on three nodes with an owner and another shard each. */

import assert from "node:assert/strict";
import { joinSlices } from "../../group/mod.ts";
import type { PeerInfo, PeerPlane } from "../../peer/mod.ts";
import { Feeds, Line, type LineEnd, type Shard, sharedLeaders } from "../../shard/mod.ts";
import { openParcel } from "../../shard/rpc/parcel.ts";
import { CborWriter } from "../../stream/codec/cbor.ts";
import { HEADER_BYTES_MAX } from "../../stream/codec/codec.ts";
import { runningOf } from "../../tests/fixtures/access.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { fanOutOf, RecordingReader } from "../../tests/fixtures/fan_out.ts";
import { twoEnds } from "../../tests/fixtures/lines.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { connectShard, type ShardRouting } from "./shard_routing.ts";

const KEY = "demo/a", NODES = [1, 2, 3];
const NOTHING = { betweenNodes: 0, betweenShards: 0, commands: 0, results: 0 };

async function given() {
  const shards = new GivenShards(NODES), { clock, random } = shards, fanOut = fanOutOf(clock);
  const fronts = new Map<number, ShardRouting>(), all: ShardRouting[] = [], others: Shard[] = [];
  const front = (id: number) => fronts.get(id) ?? assert.fail(`no node ${id}`);
  let counts = { ...NOTHING };

  for (const id of NODES) {
    const leaders = sharedLeaders(1), [ownerEnd, frontEnd] = twoEnds(true);
    const owner = await shards.start(id, "a", undefined, { leaders });
    const { shard, setup } = await givenShard({ index: 1, clock, leaders, member: owner.member });
    others.push(shard);
    const from = { nodeId: id, storeId: "a" } as PeerInfo; // the parts that are used
    // Like a shard without groups, each call reaches its counterpart.
    const call: PeerPlane["call"] = (node, kind, parts) =>
      new Promise((resolve) => {
        counts.betweenNodes += 2;
        front(node).local.handleCall(kind, from, joined(parts), (reply) => resolve(reply.slice()));
      });
    const peers = { nodes: NODES.filter((node) => node !== id), peer: () => from, call };
    const connect = (shard: Shard, lines: (LineEnd | undefined)[]) =>
      connectShard({
        running: { ...runningOf(shard), zone: "", fanOut },
        setup,
        io: { clock, random },
        lines,
        peers: peers as unknown as PeerPlane, // the parts that are used
        nodesOf: () => NODES,
        log: assert.fail,
      });
    fronts.set(id, connect(shard, [frontEnd, undefined]));
    all.push(front(id), connect(owner.open.shard, [undefined, ownerEnd]));
  }
  await shards.elected();
  for (const command of [openBucketOf("demo"), createOf(KEY)]) await shards.submit(command);
  await shards.settled();

  const { send } = Line.prototype, { restart } = CborWriter.prototype;
  Line.prototype.send = function (parts) {
    openParcel(joined(parts), () => counts.betweenShards++);
    send.call(this, parts);
  };
  // Commands and the results of appends have a writer each, which begins anew for each of them.
  CborWriter.prototype.restart = function (at) {
    counts[this.bytes.length > HEADER_BYTES_MAX ? "commands" : "results"]++;
    restart.call(this, at);
  };

  /** Returns the result of `work`, and what was sent and encoded for it. */
  const counted = async <T>(work: () => T | Promise<T>) => {
    counts = { ...NOTHING };
    const result = work();
    for (let turn = 0; turn < 40; turn++) {
      await clock.run(1);
      // A line wakes the other side in a macrotask of its own.
      await new Promise((resolve) => setTimeout(resolve, 0));
    }
    return { result: await result, ...counts };
  };
  const stop = async () => {
    Line.prototype.send = send;
    CborWriter.prototype.restart = restart;
    for (const { mailboxes } of all) mailboxes.forEach((mailbox) => mailbox?.close());
    for (const shard of others) shard.abandon();
    await shards.stop();
  };
  const leader = shards.leader.id, follower = NODES.find((id) => id !== leader) ?? 0;
  return { clock, fanOut, front, leader, follower, counted, stop };
}

Deno.test("an append goes straight to its leader, and is encoded for the way and for the log", async () => {
  const { clock, front, leader, follower, counted, stop } = await given();
  const appendAt = (id: number) => async () =>
    "ok" in await front(id).cluster.submit(0, appendOf(KEY, "x"));
  const local = { result: true, betweenNodes: 0, betweenShards: 2, commands: 2, results: 1 };
  try {
    for (const pauseMs of [0, 2_000]) {
      await clock.run(pauseMs);
      assert.deepEqual(await counted(appendAt(leader)), local);
      assert.deepEqual(await counted(appendAt(follower)), { ...local, betweenNodes: 2 });
    }
  } finally {
    await stop();
  }
});

Deno.test("a live read visits its owner once, and so does each later long-poll", async () => {
  const { fanOut, front, leader, follower, counted, stop } = await given();
  const feeds = new Feeds(front(follower).cluster, fanOut);
  /** Does what a long-poll does before it waits. */
  const poll = (from: number) => async () => {
    const found = await feeds.read(0, { key: KEY, from, maxBytes: 100, touch: true });
    assert.ok("plan" in found);
    assert.equal(textOf(joinSlices(found.plan.slices)), "");
    const feed = feeds.find(KEY, found.plan.facts.incarnation, true) ?? assert.fail("no feed");
    found.feed?.cancel();
    return { feed, reader: new RecordingReader(feed) };
  };
  try {
    for (const from of [0, 1, 2]) {
      const { result: { feed, reader }, ...sent } = await counted(poll(from));
      assert.deepEqual(sent, { ...NOTHING, betweenShards: 2 });
      const appended = await counted(() => front(leader).cluster.submit(0, appendOf(KEY, "x")));
      assert.equal(appended.betweenShards, 3, "the command, its result and the event");
      assert.deepEqual(reader.told, [`${from}-${from + 1} x`]);
      feed.remove(reader.seat);
    }
  } finally {
    feeds.close();
    await stop();
  }
});
