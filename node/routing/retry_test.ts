import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { type CommandResult, UNKNOWN } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { RETRY_TIMEOUT_MS, retryWhile, submitToGroups, withDeadline } from "./retry.ts";

Deno.test("retryWhile() tries again until the answer is another one", async () => {
  const clock = new SimClock();
  const results = ["wait", "wait", "done", "never asked for"];
  const attempt = () => Promise.resolve(results.shift() ?? "none");
  assert.equal(
    await clock.until(retryWhile(clock, attempt, (result) => result === "wait")),
    "done",
  );
  assert.equal(results.length, 1);
  assert.equal(clock.monotonicMs(), 20);
});

Deno.test("retryWhile() gives the last answer back after the timeout", async () => {
  const clock = new SimClock();
  let attempts = 0;
  const attempt = async () => {
    await pause(clock, 900);
    return ++attempts;
  };
  const last = await clock.until(retryWhile(clock, attempt, () => true));
  assert.equal(last, attempts);
  assert.ok(
    clock.monotonicMs() >= RETRY_TIMEOUT_MS && clock.monotonicMs() < RETRY_TIMEOUT_MS + 1_000,
  );
});

Deno.test("retryWhile() passes a failure on", async () => {
  const clock = new SimClock();
  const failing = retryWhile(clock, () => Promise.reject(new Error("no")), () => true);
  await assert.rejects(clock.until(failing), /^Error: no$/);
});

Deno.test("submitToGroups() only fails definitely if no group can have the command", async () => {
  const clock = new SimClock(), command = { type: "delete", key: "a/b" } as const;
  const submit = (...groups: CommandResult[][]) => {
    const access = { submit: (group: number) => Promise.resolve(groups[group]?.shift() ?? done) };
    return clock.until(submitToGroups(access, clock, groups.map((_, group) => [group, command])));
  };
  const done = { ok: "done" } as const, noLeader = { unavailable: "no_leader" } as const;
  assert.deepEqual(await submit([noLeader], [noLeader]), noLeader);
  assert.deepEqual(await submit([UNKNOWN, done]), [done]);
  assert.deepEqual(await submit([noLeader], [UNKNOWN, noLeader]), UNKNOWN);
  assert.deepEqual(await submit([noLeader], [done]), UNKNOWN);
});

Deno.test("withDeadline() gives what comes in time, and undefined for what does not", async () => {
  const clock = new SimClock();
  assert.equal(withDeadline(clock, 0, "at hand"), "at hand");
  const late = pause(clock, 20).then(() => "late");
  const early = pause(clock, 5).then(() => "early");
  const results = Promise.all([withDeadline(clock, 10, late), withDeadline(clock, 10, early)]);
  assert.deepEqual(await clock.until(results), [undefined, "early"]);
  const failing = Promise.resolve(withDeadline(clock, 100, Promise.reject(new Error("no"))));
  await assert.rejects(clock.until(failing), /^Error: no$/);
});
