import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { SimClock } from "../sim/clock.ts";
import { simulateGlobals } from "../sim/globals.ts";
import { SimRandom } from "../sim/random.ts";

/** Adds a test on simulated time. `stall()` lets time pass without running any timer. */
function test(name: string, body: (stall: (ms: number) => void) => Promise<void>): void {
  Deno.test(`eventually() ${name}`, async () => {
    const clock = new SimClock();
    using _ = simulateGlobals({ clock, random: new SimRandom(1), fetch });
    let stalledMs = -clock.monotonicMs();
    performance.now = () => clock.monotonicMs() + stalledMs;
    await clock.until(body((ms) => stalledMs += ms));
    assert.equal(await clock.step(), false, "a timer is left");
  });
}

test("returns the first truthy result of a sync or async condition", async () => {
  const results = [false, undefined, 0, "", "first", "second"];
  assert.equal(await eventually(() => results.shift()), "first");
  assert.equal(performance.now(), 80);
  assert.equal(await eventually(() => Promise.resolve(results.shift())), "second");
  assert.equal(performance.now(), 80);
});

test("fails at its limit, and says what it has waited for", async () => {
  await assert.rejects(eventually(() => false, "it rains"), /not within 30000 ms: it rains$/);
  assert.equal(performance.now(), 30_000);
  let calls = 0;
  await assert.rejects(eventually(() => ++calls < 0, () => `${calls} calls`, 900, 300), /4 calls$/);
  await assert.rejects(eventually(() => calls < 0), /calls < 0$/);
});

test("passes on an error of the condition at once", async () => {
  await assert.rejects(eventually(() => assert.fail("thrown")), /thrown/);
  await assert.rejects(eventually(() => Promise.reject(new Error("rejected"))), /rejected/);
  assert.equal(performance.now(), 0);
});

test("counts only half a second of a stall", async (stall) => {
  for (const condition of [() => false, () => pause(1_000)]) {
    const startMs = performance.now();
    setTimeout(() => stall(600_000), 510);
    await assert.rejects(eventually<unknown>(condition, "never", 5_000), /never$/);
    const runningMs = performance.now() - startMs - 600_000;
    assert.ok(runningMs >= 4_500 && runningMs <= 5_100, `${runningMs} ms`);
  }
});

test("counts the time of a slow condition", async () => {
  await assert.rejects(eventually(() => pause(4_000), "never", 10_000), /never$/);
  assert.equal(performance.now(), 12_040);
});

test("still fails if each call of the condition blocks the process", async (stall) => {
  await assert.rejects(eventually(() => void stall(2_000), "never", 5_000), /never$/);
});

test("lets the last call finish", async () => {
  assert.equal(await eventually(() => pause(5_000).then(() => "late"), "once", 0), "late");
  let calls = 0;
  await assert.rejects(eventually(() => calls++, "once", 0), /once$/);
});

test("fails a minute after its limit if the condition hangs", async () => {
  await assert.rejects(eventually(() => new Promise(() => {}), "never", 5_000), /condition hangs/);
  assert.equal(performance.now(), 65_000);
});
