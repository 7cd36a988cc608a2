import assert from "node:assert/strict";
import type { Group } from "../group/mod.ts";
import type { CoreTime } from "../io/mod.ts";
import { CoreContention, Lane } from "./lane.ts";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { NotedLog } from "../tests/fixtures/group.ts";
import { givenShard } from "../tests/fixtures/shard.ts";
import { SimClock } from "../tests/sim/clock.ts";

/** A log whose flushes end when the test says so. */
class HeldLog extends NotedLog {
  readonly said: string[];
  readonly flushes: PromiseWithResolvers<void>[] = [];

  constructor(said: string[]) {
    super();
    this.said = said;
  }

  override flush(): undefined {
    const flush = Promise.withResolvers<void>();
    this.flushes.push(flush);
    this.said.push(`flush ${this.flushes.length}`);
    // The type is for a log that doesn't have to wait, but this one does.
    return flush.promise as unknown as undefined;
  }
}

/** A lane with groups that record what happens to them. */
function given(
  options: {
    readonly log?: NotedLog;
    readonly names?: string[];
    readonly contention?: { gapMs: number };
  } = {},
) {
  const said: string[] = [];
  const clock = new SimClock();
  const log = options.log ?? new HeldLog(said);
  const fatal: Error[] = [];
  const dirty: Record<string, () => void> = {};
  let nowMs: () => number = () => -1;
  const lane = new Lane({
    log,
    clock,
    contention: options.contention,
    onFatal: (reason) => fatal.push(reason),
    groups: ({ onDirty, turnNowMs }) => {
      nowMs = turnNowMs;
      return (options.names ?? ["a", "b"]).map((name) => {
        let work = 0;
        const group = {
          absorb() {
            said.push(`absorb ${name}`);
            return work === 0 ? [] : [work--];
          },
          advance() {},
          complete: (readies: unknown[]) => said.push(`complete ${name} ${readies}`),
        } as unknown as Group; // the parts that a lane uses
        dirty[name] = () => {
          work++;
          onDirty(group);
        };
        return group;
      });
    },
  });
  const flushes = (log as HeldLog).flushes;
  return { said, clock, lane, fatal, dirty, flushes, nowMs: () => nowMs() };
}

/** Log lines since the last call. */
function taken(said: string[]): string[] {
  return said.splice(0);
}

Deno.test("a turn absorbs all dirty groups, flushes once, and completes them in order", async () => {
  const { said, clock, dirty, flushes } = given();
  dirty.b?.();
  dirty.a?.();
  assert.deepEqual(said, [], "nothing before the end of the event loop's turn");
  await clock.run(1);
  assert.deepEqual(taken(said), ["absorb b", "absorb a", "flush 1"]);
  await clock.run(100);
  assert.deepEqual(said, [], "nothing before the flush is over");
  flushes[0]?.resolve();
  await clock.run(1);
  assert.deepEqual(taken(said), ["complete b 1", "complete a 1"]);
});

Deno.test("the append of a single writer is written at once", async () => {
  const said: string[] = [];
  const { dirty } = given({ log: Object.assign(new HeldLog(said), { hasOneWriter: true }) });
  dirty.a?.();
  // The event loop doesn't run in between.
  await Promise.resolve();
  assert.deepEqual(said, ["flush 1"]);
});

Deno.test("two batches may be in flight; a third is collected, and waits for the first one's end", async () => {
  const { said, clock, dirty, flushes } = given();
  dirty.a?.();
  await clock.run(1);
  dirty.b?.();
  await clock.run(1);
  assert.deepEqual(taken(said), ["absorb a", "flush 1", "absorb b", "flush 2"]);
  dirty.a?.();
  dirty.b?.();
  await clock.run(1);
  assert.deepEqual(taken(said), ["absorb a", "absorb b"]);
  flushes[0]?.resolve();
  await clock.run(1);
  assert.deepEqual(taken(said), ["complete a 1", "flush 3"]);
  flushes[1]?.resolve();
  flushes[2]?.resolve();
  await clock.run(1);
  assert.deepEqual(taken(said), [
    "complete b 1",
    "complete a 1",
    "complete b 1",
  ]);
});

Deno.test("on a contended core a batch waits until the last write is long enough ago", async () => {
  const contention = { gapMs: 8 };
  const { said, clock, lane, dirty, flushes } = given({ contention });
  dirty.a?.();
  await clock.run(1);
  flushes[0]?.resolve();
  await clock.run(1);
  assert.deepEqual(taken(said), ["absorb a", "flush 1", "complete a 1"]);
  dirty.a?.();
  await clock.run(1);
  dirty.b?.();
  lane.nudge();
  await clock.run(4);
  assert.deepEqual(taken(said), ["absorb a", "absorb b"], "what it has to say goes out at once");
  await clock.run(2);
  assert.deepEqual(taken(said), ["flush 2"], "one write for all of it");
  flushes[1]?.resolve();
  await clock.run(1);
  assert.deepEqual(taken(said), ["complete a 1", "complete b 1"]);
  let drained = false;
  dirty.a?.();
  void lane.drain().then(() => drained = true);
  await clock.run(8);
  assert.equal(drained, false);
  flushes[2]?.resolve();
  await clock.run(1);
  assert.equal(drained, true, "nobody waits for more than the gap");
});

Deno.test("who comes later than the gap waits for nothing", async () => {
  const { said, clock, dirty, flushes } = given({ contention: { gapMs: 8 } });
  for (let at = 1; at <= 3; at++) {
    dirty.a?.();
    await clock.run(1);
    assert.deepEqual(taken(said), ["absorb a", `flush ${at}`]);
    flushes[at - 1]?.resolve();
    await clock.run(8);
    taken(said);
  }
});

Deno.test("a turn needs no waiting when the log needs none", async () => {
  const { said, clock, dirty } = given({ log: new NotedLog() });
  dirty.a?.();
  await clock.run(1);
  assert.deepEqual(said, ["absorb a", "complete a 1"]);
});

Deno.test("a flush that fails is fatal once, and nothing is completed any more", async () => {
  for (const nextFails of [true, false]) {
    const { said, clock, lane, fatal, dirty, flushes } = given();
    dirty.a?.();
    await clock.run(1);
    dirty.b?.();
    await clock.run(1);
    const drained = lane.drain();
    flushes[0]?.reject(new Error("the disk is gone"));
    if (nextFails) flushes[1]?.reject(new Error("and so is this"));
    else flushes[1]?.resolve();
    await clock.run(1);
    dirty.a?.();
    lane.nudge();
    await clock.run(1_000);
    assert.deepEqual(taken(said), ["absorb a", "flush 1", "absorb b", "flush 2"]);
    assert.deepEqual(fatal.map(({ message }) => message), ["the disk is gone"]);
    await drained;
    await lane.drain();
  }
});

Deno.test("a flush that throws is fatal, too, whatever it throws", async () => {
  const log = new class extends NotedLog {
    override flush(): undefined {
      throw "no words";
    }
  }();
  const { clock, fatal, dirty, said } = given({ log });
  dirty.a?.();
  await clock.run(1);
  assert.deepEqual(fatal.map(({ message }) => message), ["no words"]);
  assert.deepEqual(said, ["absorb a"]);
});

Deno.test("drain() waits for what is dirty, in flight, or nudged", async () => {
  const { clock, lane, dirty, flushes } = given();
  let drained = 0;
  const drain = () => void lane.drain().then(() => drained++);
  drain();
  await clock.run(1);
  assert.equal(drained, 1, "there is nothing to wait for");
  dirty.a?.();
  drain();
  await clock.run(1);
  dirty.b?.();
  await clock.run(1);
  flushes[0]?.resolve();
  await clock.run(1);
  assert.equal(drained, 1);
  flushes[1]?.resolve();
  await clock.run(1);
  assert.equal(drained, 2);
  lane.nudge();
  drain();
  await clock.run(1);
  assert.equal(drained, 2);
  flushes[2]?.resolve();
  await clock.run(1);
  assert.equal(drained, 3);
});

Deno.test("nudge() flushes without any group, once however often it is called", async () => {
  const { said, clock, lane, flushes } = given();
  lane.nudge();
  lane.nudge();
  await clock.run(1);
  assert.deepEqual(taken(said), ["flush 1"]);
  flushes[0]?.resolve();
  await clock.run(1);
  assert.deepEqual(said, []);
});

Deno.test("the clock is read once for all commands of a turn", async () => {
  const { clock, dirty, flushes, nowMs } = given();
  const first = nowMs();
  dirty.a?.();
  assert.equal(nowMs(), first);
  await clock.run(10);
  assert.equal(nowMs(), first + 10);
  dirty.b?.();
  await clock.run(10);
  dirty.a?.();
  flushes[0]?.resolve();
  await clock.run(10);
  assert.equal(nowMs(), first + 30);
});

Deno.test("nobody is told that a write is done when its sync failed", async () => {
  const given = await givenShard({ directory: "/data" });
  const { clock, shard, disk, fatal, open } = given;
  await clock.until(shard.submit(0, openBucketOf("demo")));
  await clock.until(shard.submit(0, createOf("demo/a")));
  disk.failAt("sync", 1);
  const results: unknown[] = [];
  for (let i = 0; i < 3; i++) shard.propose(0, appendOf("demo/a", "x"), (a) => results.push(a));
  await clock.run(1_000);
  shard.propose(0, appendOf("demo/a", "x"), (result) => results.push(result));
  await clock.run(1_000);
  assert.deepEqual(results, []);
  assert.equal(fatal.length, 1);
  open.abandon();
  assert.deepEqual(results, new Array(4).fill({ unavailable: "outcome_unknown" }));
});

/** A thread whose CPU time the test sets. */
class Core extends SimClock {
  #time: CoreTime | undefined = { ranMs: 0, waitedMs: 0 };
  readonly #contention = new CoreContention(this);

  coreTime(): CoreTime | undefined {
    return this.#time;
  }

  /** From now on, the system gives no times. */
  hide(): void {
    this.#time = undefined;
  }

  /**
   * Lets time pass, in which the thread ran and waited for this long. Returns the gap after each
   * check.
   */
  async pass(ms: number, { ran = 0, waited = 0 }): Promise<number[]> {
    const gaps: number[] = [];
    for (let passed = 0; passed < ms; passed += 20) {
      await this.run(20);
      if (this.#time !== undefined) {
        const { ranMs, waitedMs } = this.#time;
        this.#time = { ranMs: ranMs + 20 * ran, waitedMs: waitedMs + 20 * waited };
      }
      this.#contention.tick(this.monotonicMs());
      if ((passed + 20) % 100 === 0) gaps.push(this.#contention.gapMs);
    }
    return gaps;
  }
}

Deno.test("CoreContention widens the gap while a thread has no rest and waits for its core", async () => {
  const gaps = await new Core().pass(1_200, { ran: 0.3, waited: 0.65 });
  assert.deepEqual(gaps, [1, 2, 3, 4, 5, 6, 7, 8, 8, 8, 8, 8]);
});

Deno.test("CoreContention leaves a thread alone that is busy on a core of its own", async () => {
  assert.deepEqual(await new Core().pass(300, { ran: 1 }), [0, 0, 0]);
  assert.deepEqual(await new Core().pass(300, { ran: 0.9, waited: 0.1 }), [0, 0, 0]);
});

Deno.test("CoreContention leaves a thread alone that waits for its core, and has rest", async () => {
  assert.deepEqual(await new Core().pass(300, { ran: 0.2, waited: 0.55 }), [0, 0, 0]);
});

Deno.test("CoreContention keeps the gap with which a thread has a little rest, and narrows it with more", async () => {
  const core = new Core();
  await core.pass(400, { ran: 0.3, waited: 0.65 });
  assert.deepEqual(await core.pass(300, { ran: 0.3, waited: 0.54 }), [4, 4, 4]);
  assert.deepEqual(await core.pass(300, { ran: 0.3, waited: 0.45 }), [3, 2, 1]);
  assert.deepEqual(await core.pass(300, {}), [0, 0, 0]);
});

Deno.test("CoreContention narrows the gap once nobody else wants the core", async () => {
  const core = new Core();
  await core.pass(400, { ran: 0.3, waited: 0.65 });
  assert.deepEqual(await core.pass(500, { ran: 0.9, waited: 0.1 }), [3, 2, 1, 0, 0]);
});

Deno.test("CoreContention does nothing where the system does not say", async () => {
  const core = new Core();
  core.hide();
  assert.deepEqual(await core.pass(300, { ran: 0.3, waited: 0.65 }), [0, 0, 0]);
  assert.equal(new CoreContention(new SimClock()).gapMs, 0);
});
