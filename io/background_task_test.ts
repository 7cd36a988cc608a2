import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { BackgroundTask, type BackgroundTaskOptions, logFailure } from "./background_task.ts";
import { pause } from "./pause.ts";

/** A task that repeats every second, with the times at which its steps began. */
function given(step: (clock: SimClock, signal: AbortSignal) => ReturnType<Step>) {
  const clock = new SimClock();
  const startMs = clock.monotonicMs();
  const times: number[] = [];
  const lines: string[] = [];
  const task = new BackgroundTask({
    step(signal) {
      times.push(clock.monotonicMs() - startMs);
      return step(clock, signal);
    },
    onError: logFailure((line, level) => lines.push(`${level}: ${line}`), "cannot work"),
    repeat: { clock, everyMs: 1_000, retryMs: () => 50 },
  });
  return { clock, task, times, lines };
}
type Step = BackgroundTaskOptions["step"];

Deno.test("BackgroundTask pauses between the end of a step and the next one", async () => {
  const { clock, task, times } = given((clock) => pause(clock, 300));
  await clock.run(5_000);
  assert.deepEqual(times, []);
  task.start().start(0);
  await clock.run(4_000);
  assert.deepEqual(times, [6_000, 7_300, 8_600]);
});

Deno.test("BackgroundTask lets a step choose the pause, or wait until it is started again", async () => {
  const pauses = [10, Infinity, Infinity];
  const { clock, task, times } = given(() => pauses.shift());
  task.start(0);
  await clock.run(5_000);
  task.start();
  await clock.run(5_000);
  assert.deepEqual(times, [0, 10, 6_000]);
});

Deno.test("start() isn't lost during a step that finds nothing to do", async () => {
  const { clock, task, times } = given((clock) => pause(clock, 300).then(() => Infinity));
  task.hurry();
  task.start();
  await clock.run(5_000);
  assert.deepEqual(times, [0, 1_300]);
});

Deno.test("hurry() during a step adds one step, and no second timer", async () => {
  const { clock, task, times } = given((clock) => pause(clock, 300));
  task.start();
  await clock.run(1_100);
  task.hurry();
  task.hurry();
  await clock.run(2_000);
  task.hurry();
  await clock.run(2_000);
  assert.deepEqual(times, [1_000, 1_300, 2_600, 3_100, 4_400]);
});

Deno.test("BackgroundTask goes on after failures, and reports the first of each series", async () => {
  const steps: (() => ReturnType<Step>)[] = [
    () => assert.fail("thrown"),
    () => Promise.reject(new Error("rejected")),
    () => {},
    () => Promise.reject(new Error("again")),
  ];
  const { clock, task, times, lines } = given(() => steps.shift()?.());
  task.hurry();
  await clock.run(60);
  assert.match(String(task.failure), /rejected/);
  await clock.run(1_100);
  assert.equal(task.failure, undefined);
  assert.deepEqual(times, [0, 50, 100, 1_100, 1_150]);
  assert.deepEqual(lines, [
    "warn: cannot work: thrown; will try again",
    "warn: cannot work: again; will try again",
  ]);
});

Deno.test("stop() aborts the step, waits for it, and doesn't report its error", async () => {
  let hasEnded = false;
  const { clock, task, times, lines } = given(async (clock, signal) => {
    await pause(clock, 60_000, signal);
    await pause(clock, 5);
    hasEnded = true;
    signal.throwIfAborted();
  });
  task.hurry();
  task.hurry();
  await clock.until(task.stop(), 10);
  assert.ok(hasEnded);
  task.start().hurry();
  await clock.run(100_000);
  assert.deepEqual([times, lines], [[0], []]);
});
