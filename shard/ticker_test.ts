import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { Ticker } from "./ticker.ts";

/** A clock whose next timer can fire late, as in a suspended process. */
class StallingClock extends SimClock {
  stalledMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.stalledMs;
  }
}

/** Returns a ticker that has fallen asleep at 100 ms, and what it has done since. */
async function givenAsleep() {
  const clock = new StallingClock(), ticker = new Ticker(clock);
  const worked: number[] = [], late: number[] = [];
  ticker.start({
    measure: (_, lateMs) => late.push(lateMs),
    work: (nowMs) => worked.push(nowMs),
    resume: () => {},
    idleUntilMs: () => Infinity,
  });
  await clock.run(100);
  worked.length = late.length = 0;
  return { clock, ticker, worked, late };
}

Deno.test("Ticker counts sleep neither as a delay nor as a suspension", async () => {
  const { clock, worked, late } = await givenAsleep();
  await clock.run(3_000);
  assert.deepEqual([worked, late], [[1_100, 2_100, 3_100], [0, 0, 0]]);
});

Deno.test("Ticker reports a stall beyond its sleep, and lets messages arrive first", async () => {
  const { clock, worked, late } = await givenAsleep();
  clock.stalledMs = 300;
  await clock.run(1_001);
  assert.deepEqual([worked, late], [[1_401], [300, 0]]);
});

Deno.test("wake() restores the fast tick until the work is over", async () => {
  const { clock, ticker, worked, late } = await givenAsleep();
  await clock.run(400);
  ticker.wake();
  await clock.run(1_200);
  assert.deepEqual(worked, [520, 540, 560, 580, 600, 620, 1_620]);
  assert.equal(Math.max(...late), 0);
});

Deno.test("setTimer() fires with a tick during sleep, and on time otherwise", async () => {
  const { clock, ticker } = await givenAsleep();
  const fired: number[] = [];
  const set = (delayMs: number) => ticker.setTimer(delayMs, () => fired.push(clock.monotonicMs()));
  set(250);
  set(250).cancel();
  set(2_500);
  await clock.run(3_000);
  set(5);
  ticker.wake();
  set(7);
  await clock.run(100);
  assert.deepEqual(fired, [1_100, 2_100, 3_107, 3_120]);
});

Deno.test("stop() leaves no timer, even after wake()", async () => {
  const { clock, ticker } = await givenAsleep();
  ticker.stop();
  ticker.wake();
  assert.equal(await clock.step(), false);
});
