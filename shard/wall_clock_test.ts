import assert from "node:assert/strict";
import type { PeerInfo } from "../peer/mod.ts";
import type { Peers } from "./rpc/peers.ts";
import { AgreedClock, OwnClock } from "./wall_clock.ts";
import { SimClock } from "../tests/sim/clock.ts";

/**
 * Node 1 of a cluster with one more node for each offset. An undefined offset means that the node
 * is not connected.
 */
function givenAgreed(...offsets: (number | undefined)[]) {
  const clock = new SimClock();
  const lines: string[] = [];
  const peers = {
    peer(nodeId: number): Partial<PeerInfo> | undefined {
      const wallOffsetMs = offsets[nodeId - 2];
      return wallOffsetMs === undefined ? undefined : { wallOffsetMs };
    },
  } as Peers;
  const others = offsets.map((_, at) => at + 2);
  const wall = new AgreedClock(clock, peers, () => others, (line) => void lines.push(line));
  /** Asks for the time regularly, as a shard does. */
  const tickFor = async (ms: number, voters?: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      await clock.run(100);
      if (wall.nowMs() === undefined) wall.nowMs(voters);
    }
  };
  return { clock, wall, lines, offsets, tickFor };
}

Deno.test("AgreedClock.nowMs() is the wall clock when a majority agrees with it", () => {
  for (const offsets of [[0, -1_000], [1_000, 5_000], [undefined, 3]]) {
    const { clock, wall, lines } = givenAgreed(...offsets);
    assert.equal(wall.nowMs(), clock.wallMs());
    assert.deepEqual(lines, []);
  }
});

Deno.test("AgreedClock.nowMs() is what the others say when they agree, and not with this node", async () => {
  const { clock, wall, lines, tickFor } = givenAgreed(-60_000, -60_900);
  assert.equal(wall.nowMs(), clock.wallMs() - 60_900);
  await tickFor(9_900);
  assert.equal(lines.length, 0);
  await tickFor(100);
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? "", /^the clock of this node is 1 m 1 s ahead of the clocks of most/);
  const five = givenAgreed(9_000, 5_300, 5_000, 4_700);
  assert.equal(five.wall.nowMs(), five.clock.wallMs() + 4_700);
  await five.tickFor(10_000);
  assert.match(five.lines[0] ?? "", /^the clock of this node is 4\.7 s behind the clocks of most/);
});

Deno.test("AgreedClock.nowMs() is undefined, and says so once a minute, when no majority agrees", async () => {
  const { wall, lines, tickFor } = givenAgreed(1_001, -5_000);
  assert.equal(wall.nowMs(), undefined);
  await tickFor(69_900);
  assert.equal(lines.length, 1);
  assert.equal(
    lines[0],
    "the clocks of the nodes differ by more than 1 s: compared to this node, node 2 is 1.0 s ahead, " +
      "node 3 is 5.0 s behind; check the time synchronization",
  );
  await tickFor(100);
  assert.equal(wall.nowMs(), undefined);
  assert.equal(lines.length, 2);
});

Deno.test("AgreedClock doesn't report stalls as a wrong clock, however long or many", async () => {
  const { clock, wall, lines, offsets, tickFor } = givenAgreed(0, 0);
  for (let stalls = 0; stalls < 20; stalls++) {
    offsets.fill(-30_000);
    assert.equal(wall.nowMs(), clock.wallMs() - 30_000);
    await clock.run(30_000);
    await tickFor(1_000);
    offsets.fill(0);
    await tickFor(100);
  }
  assert.deepEqual(lines, []);
});

Deno.test("AgreedClock reports a wrong clock that only a leader of few nodes sees", async () => {
  const { lines, tickFor } = givenAgreed(60_000, undefined, undefined);
  await tickFor(16_000, 3);
  assert.equal(lines.length, 1);
});

Deno.test("AgreedClock.nowMs() lets a leader do without nodes that stay away", async () => {
  const away = [undefined, undefined];
  const rows = [
    [1, away, true],
    [3, away, false],
    [3, [5, ...away], true],
    [1, [60_000, ...away], false],
  ] as const;
  for (const [voters, offsets, isTrusted] of rows) {
    const { clock, wall } = givenAgreed(...offsets);
    assert.equal(wall.nowMs(voters), undefined, "they may be about to connect");
    await clock.run(5_000);
    assert.equal(wall.nowMs(voters), isTrusted ? clock.wallMs() : undefined);
    assert.equal(wall.nowMs(), undefined);
  }
});

Deno.test("AgreedClock.nowMs() is undefined without a word when too few are connected", () => {
  const { wall, lines } = givenAgreed(undefined, undefined);
  assert.equal(wall.nowMs(), undefined);
  assert.deepEqual(lines, []);
});

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

function givenOwn(lastStampAgoMs: number) {
  const clock = new SimClock();
  const lines: string[] = [];
  const wall = new OwnClock(
    clock,
    clock.wallMs() - lastStampAgoMs,
    (line) => void lines.push(line),
  );
  return { clock, wall, lines };
}

Deno.test("OwnClock.nowMs() is the wall clock after a time off", async () => {
  const { clock, wall, lines } = givenOwn(20 * DAY);
  assert.equal(wall.nowMs(), clock.wallMs());
  await clock.run(HOUR);
  assert.equal(wall.nowMs(), clock.wallMs());
  assert.deepEqual(lines, []);
});

Deno.test("OwnClock.nowMs() leaves out a jump ahead that is taken back, be it at the start", async () => {
  for (const aheadMs of [2_000, 366 * DAY]) {
    const { clock, wall, lines } = givenOwn(0);
    const right = () => clock.monotonicMs() + Date.UTC(2026, 0, 1);
    clock.wallOffsetMs += aheadMs;
    assert.equal(wall.nowMs(), right());
    await clock.run(60_000);
    assert.equal(wall.nowMs(), right());
    clock.wallOffsetMs -= aheadMs;
    await clock.run(10 * 60_000);
    assert.equal(wall.nowMs(), right());
    assert.equal(lines.length, 1);
    const by = aheadMs === 2_000 ? "2.0 s" : "366 d 0 h";
    assert.ok(lines[0]?.includes(`, which is ${by} later than expected;`), lines[0]);
  }
  const { clock, wall } = givenOwn(366 * DAY);
  assert.equal(wall.nowMs(), clock.wallMs() - 366 * DAY);
});

Deno.test("OwnClock.nowMs() follows a jump ahead that lasts, and one back at once", async () => {
  const { clock, wall } = givenOwn(0);
  clock.wallOffsetMs += HOUR;
  assert.equal(wall.nowMs(), clock.wallMs() - HOUR);
  await clock.run(5 * 60_000);
  assert.equal(wall.nowMs(), clock.wallMs());
  clock.wallOffsetMs -= DAY;
  assert.equal(wall.nowMs(), clock.wallMs());
});

Deno.test("OwnClock says so when the clock is behind the data", () => {
  const { wall, clock, lines } = givenOwn(-DAY);
  assert.equal(wall.nowMs(), clock.wallMs());
  assert.match(lines[0] ?? "", /the clock says 2026-01-01T.*1 d 0 h before .*2026-01-02T/);
});

Deno.test("OwnClock.nowMs() follows a sleep at once, also if the uptime has whole seconds", async () => {
  const { clock, wall, lines } = givenOwn(0);
  const uptimeMs = clock.uptimeMs.bind(clock);
  clock.uptimeMs = () => Math.floor(uptimeMs() / 1_000) * 1_000;
  for (const sleptMs of [8 * HOUR + 999, 2_500, 40 * DAY + 1, 60_700]) {
    await clock.run(1_300);
    clock.suspend(sleptMs);
    assert.equal(wall.nowMs(), clock.wallMs());
  }
  assert.deepEqual(lines, []);
});

Deno.test("OwnClock.nowMs() only trusts the part of a jump that the machine has slept", async () => {
  const { clock, wall, lines } = givenOwn(0);
  clock.suspend(8 * HOUR);
  clock.wallOffsetMs += DAY;
  assert.equal(wall.nowMs(), clock.wallMs() - DAY);
  assert.match(lines.join(), /which is 1 d 0 h later than expected/);
  await clock.run(60_000);
  clock.suspend(HOUR);
  assert.equal(wall.nowMs(), clock.wallMs() - DAY, "a second sleep while the jump is in doubt");
  clock.wallOffsetMs -= DAY;
  assert.equal(wall.nowMs(), clock.wallMs());
  clock.wallOffsetMs += HOUR;
  assert.equal(wall.nowMs(), clock.wallMs() - HOUR, "a sleep only counts once");
});

Deno.test("OwnClock.nowMs() never passes the wall clock after a sleep", () => {
  for (const backMs of [HOUR, 9 * HOUR]) {
    const { clock, wall } = givenOwn(0);
    clock.suspend(8 * HOUR);
    clock.wallOffsetMs -= backMs;
    assert.equal(wall.nowMs(), clock.wallMs());
    clock.wallOffsetMs += HOUR;
    assert.equal(wall.nowMs(), clock.wallMs() - HOUR);
  }
});

Deno.test("OwnClock reads the uptime once for each jump, and doubts a jump without it", async () => {
  const { clock, wall } = givenOwn(0);
  let reads = 0;
  Object.assign(clock, { uptimeMs: () => void reads++ });
  wall.nowMs();
  clock.suspend(HOUR);
  for (let n = 0; n < 10; n++) {
    assert.equal(wall.nowMs(), clock.wallMs() - HOUR);
    await clock.run(1_000);
  }
  assert.equal(reads, 1);
});
