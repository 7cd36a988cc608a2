import assert from "node:assert/strict";
import { isCounterpart } from "./pairing.ts";
import { bytesOf, type TestPlane, TestPlanes, textOf } from "./testing/planes_test.ts";
import type { ShardPlace } from "./types.ts";

const ORDERED = 1, UNORDERED = 2;

function placesOf(count: number, owners: number): ShardPlace[] {
  return Array.from({ length: count }, (_, index) => ({ index, count, owners }));
}

function start(planes: TestPlanes, node: number, places: ShardPlace[]): Promise<TestPlane[]> {
  return Promise.all(places.map((shard) => planes.start(node, { shard, unordered: [UNORDERED] })));
}

/** Returns the index of the shard of node 2 that each sender reaches. */
async function reached(planes: TestPlanes, from: TestPlane[], to: TestPlane[]): Promise<number[]> {
  for (const { messages } of to) messages.length = 0;
  from.forEach(({ plane }, at) => plane.send(2, "bulk", ORDERED, [bytesOf(`${at}`)]));
  await planes.run(100);
  return from.map((_, at) =>
    to.findIndex(({ messages }) => messages.some(({ bytes }) => textOf(bytes) === `${at}`))
  );
}

Deno.test("isCounterpart() pairs owners with owners, and spares them the other shards", () => {
  const pairs = (own: ShardPlace[], theirs: ShardPlace[]) =>
    own.flatMap((one) => theirs.filter((other) => isCounterpart(one, other)))
      .map(({ index }) => index).join("");
  assert.equal(pairs(placesOf(8, 3), placesOf(8, 3)), "01234567");
  assert.equal(pairs(placesOf(8, 3), placesOf(4, 1)), "00012312");
  assert.equal(pairs(placesOf(4, 1), placesOf(8, 3)), "0345");
  assert.equal(pairs(placesOf(4, 1), placesOf(1, 1)), "0000");
});

Deno.test("links move to shards that start late, without failing or repeating a call", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const planes = new TestPlanes(seed), places = placesOf(4, 2);
    const one = await start(planes, 1, places), two = await start(planes, 2, places.slice(0, 1));
    await planes.run(5_000);
    assert.deepEqual(await reached(planes, one, two), [0, 0, 0, 0]);
    two.push(...await start(planes, 2, places.slice(1)));
    const replies = [];
    for (let round = 0; round < 50; round++) {
      for (const { plane } of one) {
        replies.push(plane.call(2, UNORDERED, [bytesOf(`${replies.length}`)]));
      }
      await planes.run(100);
    }
    assert.deepEqual(await reached(planes, one, two), [0, 1, 2, 3]);
    const calls = two.flatMap(({ calls }) => calls);
    assert.equal(calls.length, replies.length);
    for (const { message, respond } of calls) respond(message.bytes);
    await planes.run(1_000);
    assert.deepEqual(await Promise.all(replies), replies.map((_, at) => bytesOf(`${at}`)));
    for (const { seen } of one) assert.deepEqual(seen, [2], "the peer stays connected");
    const sent = () => one.map(({ plane }) => plane.report()[0]?.traffic?.sentBytes ?? NaN);
    const before = sent();
    await planes.run(10_000);
    const pings = new Set(sent().map((bytes, at) => bytes - (before[at] ?? 0)));
    assert.equal(pings.size, 1, "the replaced connections are closed");
  }
});

Deno.test("ordered calls stay with their shard while one is in progress, but messages move", async () => {
  const planes = new TestPlanes(), places = placesOf(2, 1);
  const one = await start(planes, 1, places), two = await start(planes, 2, places.slice(0, 1));
  await planes.run(500);
  const reply = one[1]?.plane.call(2, ORDERED, []);
  two.push(...await start(planes, 2, places.slice(1)));
  await planes.run(15_000);
  assert.deepEqual(await reached(planes, one, two), [0, 1]);
  const callCounts = async () => {
    void one[1]?.plane.call(2, ORDERED, []);
    await planes.run(100);
    return two.map(({ calls }) => calls.length);
  };
  assert.deepEqual(await callCounts(), [2, 0]);
  for (const { respond } of two[0]?.calls ?? []) respond(bytesOf("done"));
  await planes.run(500);
  assert.deepEqual(await reply, bytesOf("done"));
  assert.deepEqual(await callCounts(), [2, 1]);
});

Deno.test("links pair again, whenever their connections break", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const planes = new TestPlanes(seed), places = placesOf(3, 1);
    const one = await start(planes, 1, places), two = await start(planes, 2, places);
    for (let breaks = 0; breaks < 10; breaks++) {
      await planes.run(planes.random.below(2_000));
      planes.network.break(1, 2, { oneSide: planes.random.chance(0.3) });
    }
    await planes.run(10_000);
    assert.deepEqual(await reached(planes, one, two), [0, 1, 2]);
  }
});

Deno.test("a link rejects a peer that names an impossible shard", async () => {
  for (const wrong of [{ index: 2 }, { owners: 0 }, { owners: 3 }]) {
    const planes = new TestPlanes(), { plane, lines } = await planes.start(1);
    await planes.start(2, { shard: { index: 0, count: 2, owners: 1, ...wrong } });
    await planes.run(500);
    assert.equal(plane.peer(2), undefined);
    assert.match(lines.join("\n"), /malformed handshake/);
  }
});
