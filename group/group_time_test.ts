import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { GroupTime } from "./group_time.ts";

Deno.test("GroupTime.follow() moves time up to a wall clock, never back", () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, 7_000);
  assert.equal(time.now(), 7_000);
  time.follow(clock.wallMs());
  assert.equal(time.now(), clock.wallMs());
  time.follow(clock.wallMs() - 5_000);
  assert.equal(time.now(), clock.wallMs());
});

Deno.test("GroupTime follows the monotonic clock when the wall clock jumps", async () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, 0);
  const start = time.now();
  clock.wallOffsetMs += 86_400_000;
  assert.equal(time.now(), start);
  clock.wallOffsetMs -= 2 * 86_400_000;
  await clock.run(1_500);
  assert.equal(time.now(), start + 1_500);
});

Deno.test("GroupTime gives whole milliseconds that never go back", () => {
  const clock = new SimClock();
  clock.wallOffsetMs += 0.75;
  const time = new GroupTime(clock, 0);
  time.follow(clock.wallMs());
  assert.ok(Number.isInteger(time.now()));
  const seen = time.now();
  time.observe(seen - 10);
  assert.equal(time.now(), seen);
});

Deno.test("GroupTime.observe() moves time up to a stamp, and on from there", async () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, 0);
  const stamp = time.now() + 10_000;
  time.observe(stamp);
  assert.equal(time.now(), stamp);
  await clock.run(250);
  assert.equal(time.now(), stamp + 250);
});

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;

Deno.test("GroupTime.date() is the wall clock's, also where stamps were made ahead of it", async () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, clock.wallMs() + 366 * DAY);
  assert.equal(time.date(clock.monotonicMs()), 0, "nobody has said what day it is");
  time.follow(clock.wallMs());
  await clock.run(1_000);
  assert.equal(time.date(clock.monotonicMs()), clock.wallMs());
  assert.equal(time.now(), clock.wallMs() + 366 * DAY);
  assert.equal(
    time.mayBeIdleByClockError({ touchedMs: time.now() - 2_000, deadlineMs: time.now() }),
    true,
  );
  assert.equal(
    time.mayBeIdleByClockError({ touchedMs: time.now() - 500, deadlineMs: time.now() }),
    false,
  );
});

Deno.test("GroupTime.date() believes a clock that is far ahead once that has lasted", async () => {
  const clock = new SimClock();
  const before = clock.wallMs();
  const time = new GroupTime(clock, before);
  const follow = () => {
    time.follow(clock.wallMs());
    return time.date(clock.monotonicMs()) - clock.monotonicMs() - before;
  };
  clock.wallOffsetMs += DAY;
  assert.equal(follow(), 0);
  clock.wallOffsetMs -= DAY;
  await clock.run(6 * MINUTE);
  assert.equal(follow(), 0, "it was corrected");
  clock.wallOffsetMs += DAY;
  assert.equal(follow(), 0);
  await clock.run(5 * MINUTE);
  assert.equal(follow(), DAY);
});

Deno.test("GroupTime.date() doubts a clock for longer that no other agrees with", async () => {
  const clock = new SimClock();
  const before = clock.wallMs();
  const time = new GroupTime(clock, before);
  const follow = () => {
    time.follow(clock.wallMs(), true);
    return time.date(clock.monotonicMs()) - clock.monotonicMs() - before;
  };
  for (
    const [jumpMs, doubtMs] of [
      [60 * MINUTE, 5 * MINUTE],
      [DAY, DAY / 100],
      [1_000 * DAY, DAY],
    ] as const
  ) {
    const known = follow();
    clock.wallOffsetMs += jumpMs;
    assert.equal(follow(), known);
    await clock.run(doubtMs - 1_000);
    assert.equal(follow(), known);
    await clock.run(1_000);
    assert.equal(follow(), known + jumpMs);
  }
});

Deno.test("GroupTime.beganAfter() keeps an idle group from doubting the clock after a restart", () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, clock.wallMs() - 100 * DAY);
  time.beganAfter(clock.wallMs() - MINUTE);
  time.follow(clock.wallMs(), true);
  assert.equal(time.date(clock.monotonicMs()), clock.wallMs());
});

Deno.test("GroupTime.date() trusts the first clock of a new replica that has got entries before", () => {
  const clock = new SimClock();
  const time = new GroupTime(clock, 0);
  time.beganAfter(0);
  time.observe(clock.wallMs() - DAY);
  time.follow(clock.wallMs());
  assert.equal(time.date(clock.monotonicMs()), clock.wallMs());
  assert.equal(time.jumpedTo(), undefined);
  time.follow(clock.wallMs() + DAY);
  assert.equal(time.date(clock.monotonicMs()), clock.wallMs());
});

Deno.test("GroupTime.dateOf() gives the right dates after a time with a clock that was ahead", async () => {
  const clock = new SimClock();
  const before = clock.wallMs() - MINUTE;
  const time = new GroupTime(clock, before + 366 * DAY);
  assert.equal(
    time.dateOf(before + 366 * DAY),
    before + 366 * DAY,
    "nobody has said what day it is",
  );
  time.follow(clock.wallMs());
  const [stampMs, dateMs] = [time.now(), clock.wallMs()];
  assert.equal(time.dateOf(stampMs), dateMs);
  assert.equal(time.dateOf(before), before, "made before that time");
  clock.wallOffsetMs += 3;
  await clock.run(400 * DAY);
  time.follow(clock.wallMs());
  assert.equal(time.dateOf(stampMs), dateMs, "it stays, also once the stamp is in the past");
  assert.ok(time.dateOf(time.now()) - clock.wallMs() < 5);
});

Deno.test("GroupTime.stampOf() skips no message after a time with a clock that was ahead", async () => {
  const clock = new SimClock();
  const before = clock.wallMs() - MINUTE;
  const time = new GroupTime(clock, before + 366 * DAY);
  time.follow(clock.wallMs());
  const noticedMs = clock.wallMs();
  assert.equal(time.stampOf(before), before, "made before that time");
  for (let minutes = 0; minutes < 3; minutes++) {
    const stampMs = time.now();
    assert.ok(time.stampOf(noticedMs + minutes * MINUTE) <= stampMs);
    assert.ok(time.stampOf(noticedMs + minutes * MINUTE + 1_000) > stampMs);
    await clock.run(MINUTE);
  }
});

Deno.test("GroupTime.mayBeIdleByClockError() what expired in a jump, but not while the node was off for a short time", () => {
  const clock = new SimClock();
  const expired = { touchedMs: clock.wallMs() - 90_000, deadlineMs: clock.wallMs() - 30_000 };
  for (const [offMs, spared] of [[MINUTE, false], [60 * MINUTE, true]] as const) {
    const time = new GroupTime(clock, clock.wallMs() - offMs);
    time.follow(clock.wallMs());
    assert.equal(time.mayBeIdleByClockError(expired), spared);
    assert.equal(time.mayBeIdleByClockError({ ...expired, deadlineMs: clock.wallMs() + 1 }), false);
    time.follow(clock.wallMs() + 2_000);
    assert.equal(time.mayBeIdleByClockError({ ...expired, deadlineMs: clock.wallMs() + 1 }), true);
  }
});
