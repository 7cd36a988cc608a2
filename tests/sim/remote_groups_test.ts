import assert from "node:assert/strict";
import { RecordingReader } from "../fixtures/fan_out.ts";
import { ClusterStage } from "./cluster_stage.ts";
import type { ColdPlan } from "./plan.ts";
import type { SimNode } from "./sim_node.ts";

/** Makes some nodes the only voters of group 0. */
async function setVoters(stage: ClusterStage, voters: readonly number[]): Promise<void> {
  for (let tries = 0; tries < 20; tries++) {
    const leader = stage.leader();
    const order = { order: "membership", voters } as const;
    const answer = leader && await stage.do(leader, (runtime) => runtime.order(0, order));
    if (answer !== undefined && "voters" in answer) return;
    await stage.clock.run(200);
  }
  throw new Error("the voters don't change");
}

/** Six nodes, of which the first three have the only group. */
async function given(seed = 1, plan = {}): Promise<ClusterStage> {
  const stage = new ClusterStage(seed, { nodes: 6, ...plan });
  await stage.start();
  await setVoters(stage, [1, 2, 3]);
  await stage.clock.run(2_000);
  return stage;
}

/** Follows a stream on a node as a live reader does, without reading what it has missed. */
async function follow(stage: ClusterStage, node: SimNode, key: string, touch = true) {
  const request = { key, from: "now", maxBytes: 0, touch: false } as const;
  const found = await stage.do(node, ({ streams }) => streams.read(request));
  assert.ok("plan" in found, JSON.stringify(found));
  const { incarnation } = found.plan.facts;
  const opened = await stage.do(node, async ({ streams }) => ({
    feed: await streams.watch(key, incarnation, touch),
  }));
  assert.ok("feed" in opened && opened.feed !== undefined);
  const { feed } = opened, reader = new RecordingReader(feed);
  return { heard: reader.told, feed, leave: () => feed.remove(reader.seat) };
}

Deno.test("a node without the group serves appends and reads of its streams", async () => {
  const stage = await given();
  const node = stage.node(5);
  assert.ok("ok" in await stage.create(node, "demo/a"));
  assert.ok("ok" in await stage.append(node, "demo/a", "hello"));
  assert.equal(await stage.text(node, "demo/a"), "hello");
  await stage.append(stage.node(2), "demo/a", " world");
  assert.equal(await stage.text(stage.node(6), "demo/a"), "hello world");
  const long = "0123456789".repeat(30_000);
  await stage.create(node, "demo/long");
  await stage.append(node, "demo/long", long);
  assert.equal(await stage.text(node, "demo/long"), long);
});

Deno.test("live readers on a node without the group hear each message once", async () => {
  const stage = await given();
  const node = stage.node(5);
  await stage.create(node, "demo/a");
  const { heard } = await follow(stage, node, "demo/a");
  for (const text of ["a", "bc", "d"]) {
    await stage.append(stage.node(1), "demo/a", text);
    await stage.clock.run(20);
  }
  await stage.clock.run(5_000);
  assert.deepEqual(heard, ["0-1 a", "1-3 bc", "3-4 d"]);
});

/** Bytes that a reader has heard of, each once, with or without getting them. */
function assertWhole(heard: readonly string[], tail: number): void {
  let at = 0;
  for (const line of heard) {
    const [, from, to] = line.match(/^(\d+)-(\d+) /) ?? [];
    assert.equal(Number(from), at, `${heard}`);
    at = Number(to);
  }
  assert.equal(at, tail, `${heard}`);
}

const FAULTS: Readonly<Record<string, (stage: ClusterStage, leader: SimNode) => void>> = {
  "is killed": (_, leader) => leader.kill(),
  "is paused": (_, leader) => leader.pause(),
  "can't be reached": ({ network, nodes }, leader) => {
    for (const { id } of nodes) if (id !== leader.id) network.cut(leader.id, id, { reset: false });
  },
};

for (const [fault, strike] of Object.entries(FAULTS)) {
  Deno.test(`live readers on a node without the group miss nothing when its leader ${fault}`, async () => {
    for (let seed = 1; seed <= 3; seed++) {
      const stage = await given(seed);
      const node = stage.node(5);
      await stage.create(node, "demo/a");
      const { heard } = await follow(stage, node, "demo/a");
      await stage.append(node, "demo/a", "a");
      const leader = stage.leader();
      assert.ok(leader);
      strike(stage, leader);
      // Their outcome can be unknown.
      while (!("ok" in await stage.append(node, "demo/a", "b"))) await stage.clock.run(100);
      await stage.clock.run(5_000);
      assertWhole(heard, (await stage.text(node, "demo/a")).length);
    }
  });
}

Deno.test("live readers miss nothing when their group moves to other nodes", async () => {
  const stage = await given();
  const nodes = [1, 2, 5].map((id) => stage.node(id));
  await stage.create(stage.node(1), "demo/a");
  const readers = [];
  for (const node of nodes) readers.push(await follow(stage, node, "demo/a"));
  let tail = 0;
  for (const voters of [[4, 5, 6], [1, 2, 3], [3, 4, 5]]) {
    await setVoters(stage, voters);
    for (let at = 0; at < 20; at++) {
      assert.ok("ok" in await stage.append(stage.node(6), "demo/a", "x"));
      tail++;
      await stage.clock.run(100);
    }
  }
  await stage.clock.run(5_000);
  for (const { heard } of readers) assertWhole(heard, tail);
});

Deno.test("live reads end soon on a node that reaches no other", async () => {
  const stage = await given();
  const node = stage.node(5);
  await stage.create(node, "demo/a");
  const { heard } = await follow(stage, node, "demo/a");
  for (const { id } of stage.nodes) {
    if (id !== node.id) stage.network.cut(node.id, id, { reset: false });
  }
  await stage.until(() => heard.length > 0, 2_000);
  assert.deepEqual(heard, ["end"]);
});

Deno.test("nodes that have just lost the group hold up no write, read or live reader", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const stage = await given(seed);
    await stage.create(stage.node(1), "demo/a");
    const old = [1, 2, 3].map((id) => stage.node(id));
    const readers = [];
    for (const node of old) readers.push(await follow(stage, node, "demo/a"));
    await setVoters(stage, [4, 5, 6]);
    const beganMs = stage.clock.monotonicMs();
    let text = "";
    for (const node of old) {
      assert.ok("ok" in await stage.append(node, "demo/a", "x"));
      assert.equal(await stage.text(node, "demo/a"), text += "x");
    }
    for (const { heard } of readers) await stage.until(() => heard.length > 0);
    const tookMs = stage.clock.monotonicMs() - beganMs;
    assert.ok(tookMs < 200, `${tookMs} ms`);
  }
});

Deno.test("live readers on a node without the group extend a TTL only if they should", async () => {
  const stage = await given();
  const node = stage.node(5);
  for (const key of ["demo/read", "demo/watched"]) {
    await stage.create(node, key, { ttlSeconds: 5 });
    await follow(stage, node, key, key === "demo/read");
  }
  await stage.clock.run(20_000);
  assert.equal(await stage.text(node, "demo/read"), "");
  assert.equal(await stage.text(node, "demo/watched"), "stream_not_found");
});

/** Stores everything in objects as soon as possible. */
const EAGER: ColdPlan = {
  kind: "shared",
  flushIntervalMs: 20,
  flushMinHotBytes: 1,
  flushMaxBytes: 1 << 20,
  flushesMax: 4,
  hotBytesPerGroupMax: 1 << 26,
  keepsMs: 60_000,
  cacheBytesMax: 0,
  timing: {},
  latencyMsMax: 1,
  faults: [],
  sweepsOut: false,
};

Deno.test("a node without the group gets older data from the store in common", async () => {
  const stage = await given(1, { cold: EAGER });
  const { bucket, clock } = stage;
  assert.ok(bucket);
  const node = stage.node(5);
  await stage.create(node, "demo/a");
  let text = "";
  let middle = { ms: 0, from: 0 };
  for (let at = 0; at < 30; at++) {
    if (at === 17) {
      await clock.run(10);
      middle = { ms: stage.group(stage.node(1)).nowMs, from: text.length };
      await clock.run(10);
    }
    const part = `${at}`.repeat(10_000);
    await stage.append(node, "demo/a", part);
    text += part;
  }
  await stage.until(() => stage.group(stage.node(1)).state.hotBytes === 0);
  const last = async () => {
    const request = {
      key: "demo/a",
      from: "now",
      last: { messages: 2 },
      maxBytes: 1 << 20,
    } as const;
    const found = await stage.do(
      node,
      ({ streams }) => streams.read({ ...request, touch: false }),
    );
    return "plan" in found ? found.plan.next - found.plan.from : found;
  };
  const readRange = () =>
    stage.do(node, async ({ streams }) => {
      const begun = await streams.beginRangeRead({ key: "demo/a", touch: false });
      assert.ok("next" in begun);
      const found: string[] = [];
      for (let isLast = false; !isLast;) {
        const next = await begun.next();
        assert.ok("ends" in next, JSON.stringify(next));
        found.push(new TextDecoder().decode(next.bytes));
        assert.ok(next.ends.length > 0);
        isLast = next.isLast;
      }
      begun.end();
      return found.join("");
    });
  for (const cutOff of [[1, 2, 3], [5]]) {
    for (const id of cutOff) bucket.faults.cutOff.add(id);
    assert.equal(await stage.text(node, "demo/a"), text, `without ${cutOff}`);
    assert.equal(await last(), 40_000);
    assert.equal(await readRange(), text);
    const since = { ms: middle.ms };
    const request = { key: "demo/a", from: "start", since, maxBytes: 1, touch: false } as const;
    const found = await stage.do(node, ({ streams }) => streams.read(request));
    assert.equal("plan" in found ? found.plan.from : found, middle.from);
    bucket.heal();
    await clock.run(1_000);
  }
});

for (const [where, cold] of [["memory", undefined], ["a store in common", EAGER]] as const) {
  Deno.test(`a range read from ${where} skips no messages if another node's reply is lost`, async () => {
    const stage = await given(1, { cold });
    const node = stage.node(5);
    await stage.create(node, "demo/a");
    await stage.append(node, "demo/a", "first".padEnd(300_000));
    const begun = await stage.do(
      node,
      ({ streams }) => streams.beginRangeRead({ key: "demo/a", touch: false }),
    );
    assert.ok("next" in begun);
    for (const id of [1, 2, 3]) stage.network.cut(id, 5, { oneWay: true });
    stage.clock.setTimer(100, () => {
      for (const id of [1, 2, 3]) stage.network.break(id, 5);
      stage.network.heal();
    });
    assert.deepEqual(Object.keys(await stage.do(node, () => begun.next())), ["broken"]);
  });
}
