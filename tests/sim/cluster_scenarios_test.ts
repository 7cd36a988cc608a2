/** Short scenarios for bugs that the simulation of clusters has found. */

import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { appendOf } from "./stage.ts";

const KEY = "alpha/one";

Deno.test("streams expire in a cluster without read leases", async () => {
  const stage = new ClusterStage(1, {}, { readLease: false });
  await stage.start();
  await stage.create(stage.node(1), KEY, { ttlSeconds: 1 });
  assert.equal(await stage.text(stage.node(2), KEY), "");
  await stage.clock.run(3_000);
  for (const node of stage.nodes) assert.equal(await stage.text(node, KEY), "stream_not_found");
});

Deno.test("a jump of the leader's wall clock doesn't expire streams too early", async () => {
  const stage = new ClusterStage();
  await stage.start();
  await stage.create(stage.node(1), KEY, { ttlSeconds: 60 });
  const [leader] = stage.nodes.filter((node) => node === stage.leader());
  assert.ok(leader !== undefined);
  leader.machine.wallOffsetMs += 3_600_000;
  await stage.clock.run(2_000);
  for (const node of stage.nodes) assert.equal(await stage.text(node, KEY), "");
});

Deno.test("a new cluster accepts no commands before a majority of clocks agree", async () => {
  const stage = new ClusterStage();
  for (const node of stage.nodes) node.machine.wallOffsetMs += node.id * 3_600_000;
  await stage.clock.until(Promise.all(stage.nodes.map((node) => node.start())));
  await stage.clock.run(2_000);
  assert.equal(stage.leader(), undefined);
  const early = await stage.create(stage.node(1), KEY, { ttlSeconds: 60 });
  assert.deepEqual(early, { unavailable: "no_leader" });
  // It doesn't matter who leads. Two clocks agree from now on.
  stage.node(2).machine.wallOffsetMs = stage.node(3).machine.wallOffsetMs;
  await stage.until(() => stage.leader() !== undefined);
  await stage.create(stage.node(1), KEY, { ttlSeconds: 60 });
  await stage.clock.run(2_000);
  assert.equal(await stage.text(stage.node(1), KEY), "");
});

for (const oneWay of [false, true]) {
  const how = oneWay ? "receives nothing from" : "has no connection to";
  Deno.test(`a node that ${how} the leader soon works again`, async () => {
    const stage = new ClusterStage(1, { groups: 3 });
    await stage.start();
    await stage.clock.run(10_000);
    const [far, leader] = [stage.node(1), stage.node(3)];
    const led = leader.groups.filter((group) => group.leads).map(({ id }) => id);
    assert.equal(led.length, 1, "every node leads one group");
    stage.network.cut(leader.id, far.id, { oneWay });
    await stage.clock.run(15_000);
    for (let round = 0; round < 20; round++) {
      for (let n = 0; n < 6; n++) {
        const answer = await stage.create(far, `alpha/${round}-${n}`);
        assert.ok("ok" in answer, JSON.stringify(answer));
      }
      await stage.clock.run(1_000);
    }
    stage.network.heal();
    // The previous leader leads again, because groups are distributed evenly.
    await stage.until(() => leader.groups.some((group) => group.leads), 30_000);
  });
}

Deno.test("in memory mode, a node without data can vote again, even if the log is truncated", async () => {
  const stage = new ClusterStage(1, {}, { memory: true });
  await stage.start();
  const [follower] = stage.followers();
  await stage.create(follower, KEY);
  let text = "";
  for (let at = 0; at < 50; at++) {
    await stage.append(follower, KEY, `${at};`);
    text += `${at};`;
  }
  // The leader removes entries from its memory that all members have.
  await stage.clock.run(1_000);
  follower.kill();
  await stage.clock.run(500);
  await stage.clock.until(follower.start());
  const votes = () => {
    const leader = stage.leader();
    const voters = leader && stage.group(leader).status().membership.voters;
    return voters?.includes(stage.group(follower).member) ?? false;
  };
  await stage.until(votes, 10_000);
  assert.equal(await stage.text(follower, KEY), text);
});

Deno.test("the time of a new leader isn't earlier than in entries that it hasn't applied yet", async () => {
  const stage = new ClusterStage();
  // Its clock is ahead, but close enough for the others to agree.
  for (const node of stage.nodes) node.machine.wallOffsetMs += node.id === 1 ? 900 : 0;
  await stage.start();
  const first = stage.node(1);
  const [, next] = stage.nodes.filter((node) => node === first || node !== stage.leader());
  assert.ok(next !== undefined);
  await stage.create(first, KEY);
  if (stage.leader() !== first) {
    const leader = stage.leader();
    assert.ok(leader !== undefined);
    stage.group(leader).transfer(stage.group(first).member);
    await stage.until(() => stage.leader() === first);
  }
  await stage.clock.run(1_000);
  for (let round = 0; round < 5; round++) {
    const begun = first.call(({ streams }) => streams.append(appendOf(KEY, "first;")));
    stage.group(first).transfer(stage.group(next).member);
    while (!stage.group(next).leads) await stage.clock.step();
    await stage.append(next, KEY, "next;");
    await stage.clock.until(begun);
    stage.group(next).transfer(stage.group(first).member);
    await stage.until(() => stage.leader() === first);
  }
  assert.equal(await stage.text(next, KEY), "first;next;".repeat(5));
});

for (const syncMsMin of isLong ? [900, 1_500] : [1_500]) {
  Deno.test(`leaders stay the same if every sync takes ${syncMsMin} ms`, async () => {
    const stage = new ClusterStage(1, { groups: 4 });
    for (const { disk } of stage.nodes) disk.syncMsMin = syncMsMin;
    await stage.start();
    const isLed = () => stage.node(1).groups.every(({ id }) => stage.leader(id) !== undefined);
    await stage.until(isLed);
    for (let n = 0; n < 8; n++) await stage.create(stage.node(1), `alpha/${n}`);
    // Meanwhile, leaderships move to their preferred nodes.
    await stage.clock.run(120_000);
    const terms = () => stage.node(1).groups.map((group) => group.status().term);
    const before = terms();
    for (let round = 0; round < (isLong ? 30 : 6); round++) {
      for (let n = 0; n < 8; n++) await stage.append(stage.node(1 + n % 3), `alpha/${n}`, "x");
    }
    assert.deepEqual(terms(), before);
  });
}

Deno.test("a node whose disk hangs soon leads no groups, until the disk works again", async () => {
  const stage = new ClusterStage(1, { groups: 3 });
  await stage.start();
  await stage.clock.run(10_000);
  const [node, other] = [stage.node(1), stage.node(2)];
  const led = () => node.groups.filter((group) => group.leads).length;
  assert.equal(led(), 1, "every node leads one group");
  for (let n = 0; n < 12; n++) await stage.create(other, `alpha/${n}`);
  node.disk.syncMsMin = 40_000;
  // Leaders on the node don't respond any more, and may lose the first appends.
  for (let n = 0; n < 12; n++) {
    other.call(({ streams }) => streams.append(appendOf(`alpha/${n}`, "a")));
  }
  await stage.clock.run(6_000);
  assert.equal(led(), 0);
  const begunMs = stage.clock.monotonicMs();
  for (let n = 0; n < 12; n++) {
    const answer = await stage.append(other, `alpha/${n}`, "b");
    assert.ok("ok" in answer, JSON.stringify(answer));
  }
  assert.ok(stage.clock.monotonicMs() - begunMs < 1_000, "the others' disks are well");
  node.disk.syncMsMin = 0;
  await stage.clock.run(120_000);
  assert.equal(led(), 1);
});

Deno.test("live readers on a node whose disk hangs get new data from another node", async () => {
  // With this seed, the hanging sync runs outside the event loop.
  const stage = new ClusterStage(2);
  await stage.start();
  const created = await stage.create(stage.node(1), KEY);
  assert.ok("facts" in created && created.facts !== undefined, JSON.stringify(created));
  const { incarnation } = created.facts;
  const heard: string[] = [];
  for (const node of stage.nodes) {
    const found = await stage.do(node, async ({ streams }) => ({
      feed: await streams.watch(KEY, incarnation),
    }));
    assert.ok("feed" in found && found.feed !== undefined);
    const { feed } = found;
    feed.add({
      onTurn: () => heard.push(`${node.id}: ${feed.position}`),
      onEnd: () => heard.push(`${node.id}: end`),
    });
  }
  const [follower] = stage.followers();
  follower.disk.syncMsMin = 60_000;
  await stage.append(stage.node(1), KEY, "x");
  await stage.clock.run(4_000);
  assert.equal(heard.length, 2);
  await stage.clock.run(3_000);
  assert.deepEqual(heard.sort(), ["1: 1", "2: 1", "3: 1"]);
  assert.equal(await stage.text(follower, KEY), "x");
});

Deno.test("writers never wait long for a node that is stopping, even if every sync takes 30 ms", async () => {
  const stage = new ClusterStage(1, { groups: 12 });
  await stage.start();
  const { clock } = stage;
  const ending = stage.node(2);
  const keys = Array.from({ length: 24 }, (_, at) => `alpha/${at}`);
  for (const key of keys) await stage.create(ending, key);
  await stage.until(() => ending.groups.filter((group) => group.leads).length === 4);
  for (const { disk } of stage.nodes) disk.syncMsMin = 30;
  const pause = () => new Promise<void>((resolve) => void clock.setTimer(10, resolve));
  let isOver = false;
  let longestMs = 0;
  /** Writes to a stream through all nodes in turn. If a node is stopping, it uses the next one. */
  const write = async (key: string, at: number) => {
    for (let turn = at; !isOver; await pause()) {
      const beganMs = clock.monotonicMs();
      for (let isWritten = false; !isWritten; turn++) {
        const node = stage.node(turn % 3 + 1);
        if (node.ending) continue;
        const answer = await node.call(({ streams }) => streams.append(appendOf(key, "x")));
        isWritten = "ok" in answer;
        if (!isWritten) await pause();
      }
      longestMs = Math.max(longestMs, clock.monotonicMs() - beganMs);
    }
  };
  const writing = Promise.all(keys.map(write));
  await clock.run(500);
  await clock.until(ending.stop());
  await clock.run(500);
  isOver = true;
  await clock.until(writing);
  assert.ok(longestMs < 250, `${longestMs} ms`);
});

Deno.test("a former leader of an idle group reads nothing stale while another one can't reach it", async () => {
  // Few appends find a new leader in time.
  let confirmedCount = 0;
  for (const seed of isLong ? [1, 2, 3] : [3]) {
    const stage = new ClusterStage(seed);
    await stage.start();
    await stage.create(stage.node(1), KEY);
    const confirmed: string[] = [];
    for (let round = 0; round < 40; round++) {
      await stage.until(() => stage.leader() !== undefined);
      const [{ id: leader }, [far]] = [stage.leader() ?? stage.node(1), stage.followers()];
      // Only coalesced heartbeats are sent by now.
      await stage.clock.run(2_000);
      stage.network.cut(leader, far.id, { oneWay: round % 2 === 0 });
      await stage.clock.run(500 + 100 * (round % 12));
      const answer = await stage.append(far, KEY, `${round};`);
      if ("ok" in answer) confirmed.push(`${round};`);
      const text = await stage.text(stage.node(leader), KEY);
      assert.ok(
        confirmed.every((part) => text.includes(part)),
        `${text} lacks some of ${confirmed}`,
      );
      stage.network.heal();
    }
    confirmedCount += confirmed.length;
  }
  assert.notEqual(confirmedCount, 0);
});
