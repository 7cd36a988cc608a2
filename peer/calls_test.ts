import assert from "node:assert/strict";
import { isLong } from "../tests/long.ts";
import { CALL_MS_MAX } from "./bounds.ts";
import { Calls } from "./calls.ts";
import { bytesOf, TestPlanes, textOf } from "./testing/planes_test.ts";

Deno.test("a link connects again after its connection is lost, and logs both", async () => {
  const planes = new TestPlanes();
  const [one, two] = await planes.pair();
  assert.deepEqual([one.seen, two.seen], [[2], [1]]);
  for (let count = 0; count < 5; count++) {
    planes.network.break(1, 2);
    await planes.run(1);
    assert.equal(one.plane.peer(2), undefined);
    assert.ok(!one.plane.send(2, "bulk", 1, []));
    await planes.run(1_500);
    assert.equal(one.plane.peer(2)?.storeId, "store-2");
  }
  assert.equal(one.seen.length, 11);
  one.plane.send(2, "bulk", 1, [bytesOf("still here")]);
  await planes.run(10);
  assert.deepEqual(two.messages.map(({ bytes }) => textOf(bytes)), ["still here"]);
});

Deno.test("a link connects with growing pauses while the peer is down, and logs this once", async () => {
  const planes = new TestPlanes();
  const one = await planes.start(1);
  const two = await planes.start(2);
  await planes.clock.until(two.plane.close());
  await planes.run(60_000);
  assert.deepEqual(one.lines, [
    "node 2 at node-2:14437 can't be reached: connection refused",
  ]);
  // It connects before the end of the pause, because the peer has connected to it.
  const startMs = planes.clock.monotonicMs();
  const again = await planes.start(2);
  while (one.plane.peer(2) === undefined) await planes.run(1);
  assert.ok(planes.clock.monotonicMs() - startMs < 20);
  assert.equal(again.plane.peer(1)?.nodeId, 1);
});

Deno.test("links of idle nodes stay connected, and know the peer's wall clock", async () => {
  const planes = new TestPlanes();
  const [one, two] = await planes.pair();
  await planes.run(20_000);
  assert.deepEqual([one.seen, two.seen], [[2], [1]]);
  assert.equal(planes.network.connectionsOf(1), 2);
  const offsetMs = one.plane.peer(2)?.wallOffsetMs ?? NaN;
  assert.ok(Math.abs(offsetMs) < 2, `${offsetMs}`);
});

Deno.test("PeerInfo.wallOffsetMs follows jumps of both wall clocks, busy or idle", async () => {
  for (const isBusy of [false, true]) {
    const planes = new TestPlanes();
    const [one] = await planes.pair();
    const offsetIs = (expectedMs: number) => {
      const offsetMs = one.plane.peer(2)?.wallOffsetMs ?? NaN;
      assert.ok(Math.abs(offsetMs - expectedMs) < 5, `${offsetMs}`);
    };
    offsetIs(0);
    planes.wallErrorMs[2] = 3_600_000;
    for (let count = 0; count < 30; count++) {
      if (isBusy) one.plane.send(2, "bulk", 1, [bytesOf("a")]);
      await planes.run(50);
    }
    offsetIs(3_600_000);
    // The node knows about jumps of its own clock immediately.
    planes.wallErrorMs[1] = -1_000;
    offsetIs(3_601_000);
    await planes.run(3_000);
    offsetIs(3_601_000);
  }
});

Deno.test("PeerPlane.report() marks clock skew as new for its first 10 s", async () => {
  const planes = new TestPlanes();
  const [one] = await planes.pair();
  const isNewAfter = async (errorMs: number, ms: number) => {
    planes.wallErrorMs[2] = errorMs;
    await planes.run(ms);
    return one.plane.report()[0]?.isSkewNew;
  };
  assert.equal(await isNewAfter(-5_000, 9_500), true);
  assert.equal(await isNewAfter(0, 2_000), undefined);
  assert.equal(await isNewAfter(-5_000, 9_500), true);
  assert.equal(await isNewAfter(-5_000, 2_000), undefined);
});

Deno.test("a connection ends after 2 s without data, on either side", async () => {
  for (const [from, to] of [[1, 2], [2, 1]] as const) {
    const planes = new TestPlanes();
    const [one, two] = await planes.pair();
    const called = one.plane.call(2, 1, []);
    await planes.run(10);
    planes.network.cut(from, to, { oneWay: true });
    const cutMs = planes.clock.monotonicMs();
    while (one.plane.peer(2) !== undefined) await planes.run(10);
    const tookMs = planes.clock.monotonicMs() - cutMs;
    assert.ok(tookMs > 1_500 && tookMs < 3_000, `${tookMs} ms`);
    assert.deepEqual(await planes.clock.until(called), { failed: "unanswered" });
    await planes.run(10_000);
    assert.deepEqual([one.plane.peer(2), two.plane.peer(1)], [undefined, undefined]);
    planes.network.heal();
    await planes.run(1_500);
    assert.deepEqual([one.plane.peer(2)?.nodeId, two.plane.peer(1)?.nodeId], [2, 1]);
    assert.equal(planes.network.connectionsOf(1), 2);
  }
});

Deno.test("a node notices that a peer has lost power, and learns its new data directory", async () => {
  const planes = new TestPlanes();
  const [one] = await planes.pair();
  planes.network.kill(2, { silent: true });
  await planes.run(3_000);
  assert.equal(one.plane.peer(2), undefined);
  await planes.start(2, { storeId: "another" });
  await planes.run(1_500);
  assert.equal(one.plane.peer(2)?.storeId, "another");
});

Deno.test("a peer with a new data directory ends the connections of the old one", async () => {
  for (const isSending of [false, true]) {
    const planes = new TestPlanes();
    const [one] = await planes.pair();
    // The node restarts so fast that the old connections still seem to exist.
    planes.network.kill(2, { silent: true });
    const two = await planes.start(2, { storeId: "another" });
    const storeIds: (string | undefined)[] = [];
    for (let count = 0; count < 300; count++) {
      const storeId = one.plane.peer(2)?.storeId;
      if (storeIds.at(-1) !== storeId) storeIds.push(storeId);
      if (isSending) one.plane.send(2, "bulk", 1, [bytesOf(`${storeId}`)]);
      await planes.run(0.1);
    }
    assert.deepEqual(storeIds, ["store-2", undefined, "another"]);
    assert.equal(two.messages.length > 100, isSending);
    // The new data directory got no messages for the old one.
    assert.ok(two.messages.every(({ bytes }) => textOf(bytes) === "another"));
    assert.equal(planes.network.connectionsOf(1), 2);
  }
});

Deno.test("a connection ends if a message can't be handled, and the next one works", async () => {
  const planes = new TestPlanes();
  let count = 0;
  const two = await planes.start(2, {
    onMessage: () => {
      if (++count === 2) throw new Error("what is this?");
    },
  });
  const one = await planes.start(1);
  await planes.run(100);
  for (let sent = 0; sent < 4; sent++) one.plane.send(2, "bulk", 1, []);
  await planes.run(10);
  assert.equal(count, 2);
  assert.ok(two.lines.includes("the connection from node 1 is closed: what is this?"));
  await planes.run(1_500);
  one.plane.send(2, "bulk", 1, []);
  await planes.run(10);
  assert.equal(count, 3);
});

Deno.test("PeerPlane.formed() informs peers, and disconnects those of another formation", async () => {
  const planes = new TestPlanes();
  const nodes = [1, 2, 3];
  const [one, two, three] = [
    await planes.start(1, { nodes, formationId: "" }),
    await planes.start(2, { nodes, formationId: "" }),
    await planes.start(3, { nodes, formationId: "other" }),
  ];
  await planes.run(1_500);
  assert.equal(one.plane.peer(2)?.formationId, "");
  assert.equal(one.plane.peer(3)?.formationId, "other");
  const before = two.seen.length;
  one.plane.formed("one");
  await planes.run(10);
  assert.equal(two.plane.peer(1)?.formationId, "one");
  assert.equal(two.seen.length, before + 1);
  two.plane.formed("one");
  await planes.run(1_500);
  assert.equal(one.plane.peer(2)?.formationId, "one");
  const met = [one.plane.peer(3), two.plane.peer(3), three.plane.peer(1), three.plane.peer(2)];
  assert.deepEqual(met, [undefined, undefined, undefined, undefined]);
  const line = 'its formation is "other", the one of this node is "one"';
  assert.ok(one.lines.some((said) => said.includes(line)), one.lines.join("\n"));
});

Deno.test("messages keep their order and are never duplicated on an unreliable network", async () => {
  const seeds = isLong ? 20 : 3;
  let arrived = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const planes = new TestPlanes(seed);
    const [one, two] = await planes.pair({ secret: "secret" });
    Object.assign(planes.network.faults, { connect: 0.3, break: 0.01, stall: 0.05 });
    let sent = 0;
    const replies: Promise<unknown>[] = [];
    for (let turn = 0; turn < 200; turn++) {
      for (let count = 0; count < 3; count++) {
        const size = planes.random.chance(0.05) ? 400_000 : planes.random.below(500);
        const [number, filler] = [bytesOf(`${sent}`.padStart(8)), new Uint8Array(size)];
        if (one.plane.send(2, "bulk", 1, [number, filler.fill(sent)])) sent++;
      }
      if (turn % 10 === 0) replies.push(one.plane.call(2, turn & 255, [bytesOf(`${turn}`)]));
      if (turn % 50 === 25) planes.network.cut(1, 2, { oneWay: planes.random.chance(0.5) });
      if (turn % 50 === 40) planes.network.heal();
      await planes.run(planes.random.below(60));
      for (const { message, respond } of two.calls.splice(0)) respond(message.bytes);
    }
    Object.assign(planes.network.faults, { connect: 0, break: 0, stall: 0 });
    planes.network.heal();
    await planes.run(4_000);
    assert.equal(one.plane.peer(2)?.nodeId, 2, `seed ${seed}`);
    const numbers = two.messages.map(({ bytes }) => Number(textOf(bytes.subarray(0, 8))));
    for (const [at, number] of numbers.entries()) {
      assert.ok(at === 0 || number > (numbers[at - 1] ?? 0), `seed ${seed}`);
      assert.ok(two.messages[at]?.bytes.subarray(8).every((byte) => byte === (number & 255)));
    }
    arrived += numbers.length;
    for (const [at, answer] of (await planes.clock.until(Promise.all(replies))).entries()) {
      if (answer instanceof Uint8Array) assert.equal(textOf(answer), `${10 * at}`);
    }
    await planes.clock.until(Promise.all([one.plane.close(), two.plane.close()]));
    await planes.run(40_000);
    assert.equal(await planes.clock.step(), false, `seed ${seed}`);
  }
  assert.ok(arrived > 100 * seeds, `${arrived}`);
});

/** Calls with a clock that the test controls, and their results by number. */
function given() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const calls = new Calls(clock as never);
  const outcomes = new Map<number, string>();
  const begin = (handed = { any: true, all: true }): number => {
    let number = -1;
    const outcome = calls.begin((call) => {
      number = call;
      return handed;
    });
    outcome.then((reply) => {
      outcomes.set(number, "failed" in reply ? reply.failed : String(reply[0]));
    });
    return number;
  };
  return { clock, calls, outcomes, begin };
}

Deno.test("resolve() resolves many calls, in any order", async () => {
  const { calls, outcomes, begin } = given();
  const expected = new Map<number, string>();
  const open: number[] = [];
  // The first call stays open while thousands of others are answered.
  const oldest = begin();
  for (let round = 0; round < 5_000; round++) {
    open.push(begin(), begin());
    const [call = -1] = open.splice((round * 7) % open.length, 1);
    calls.resolve(call, Uint8Array.of(call % 251));
    expected.set(call, String(call % 251));
    if (round === 4_000) {
      calls.resolve(oldest, Uint8Array.of(0));
      expected.set(oldest, "0");
    }
  }
  await Promise.resolve();
  assert.deepEqual(outcomes, expected);
  calls.fail();
  await Promise.resolve();
  for (const call of open) assert.equal(outcomes.get(call), "unanswered");
});

Deno.test("expire() ends a call at its deadline, even if it is still being sent", async () => {
  const { clock, calls } = given();
  const replies = [100, 101].map((deadlineMs) =>
    calls.begin(() => ({ any: false, all: false }), deadlineMs)
  );
  clock.nowMs = 100;
  calls.expire();
  assert.deepEqual([await replies[0], calls.size], [{ failed: "unanswered" }, 1]);
});

Deno.test("resolve() ignores calls that are over or unknown", async () => {
  const { clock, calls, outcomes, begin } = given();
  const [first, second] = [begin(), begin()];
  calls.resolve(second, Uint8Array.of(1));
  calls.resolve(second, Uint8Array.of(2));
  calls.resolve(second + 1, Uint8Array.of(3));
  clock.nowMs = CALL_MS_MAX + 1;
  const third = begin();
  calls.expire();
  calls.resolve(first, Uint8Array.of(4));
  calls.resolve(third, Uint8Array.of(5));
  await Promise.resolve();
  assert.deepEqual([first, second, third].map((call) => outcomes.get(call)), [
    "unanswered",
    "1",
    "5",
  ]);
});

Deno.test("fail() distinguishes calls that the peer may have received", async () => {
  const { calls, outcomes, begin } = given();
  const numbers = [
    begin({ any: true, all: true }),
    begin({ any: true, all: false }),
    begin({ any: false, all: false }),
  ];
  calls.fail();
  await Promise.resolve();
  assert.deepEqual(numbers.map((call) => outcomes.get(call)), [
    "unanswered",
    "unanswered",
    "not_sent",
  ]);
});

Deno.test("expire() begins to count once a call is sent, and again with each part of its reply", async () => {
  const { clock, calls, outcomes, begin } = given();
  const handed = { any: true, all: false };
  const [slow, usual] = [begin(handed), begin()];
  const after = (ms: number) => {
    clock.nowMs += ms;
    calls.expire();
  };
  after(CALL_MS_MAX);
  handed.all = true;
  after(CALL_MS_MAX - 1);
  calls.touch(slow);
  after(CALL_MS_MAX - 1);
  await Promise.resolve();
  assert.deepEqual([...outcomes], [[usual, "unanswered"]]);
  after(1);
  await Promise.resolve();
  assert.equal(outcomes.get(slow), "unanswered");
});
