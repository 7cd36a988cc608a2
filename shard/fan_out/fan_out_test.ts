import assert from "node:assert/strict";
import { fanOutOf } from "../../tests/fixtures/fan_out.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { MachineClock } from "../../tests/sim/machine_clock.ts";
import { CROWD_CALLERS } from "./fan_out.ts";

function given() {
  const clock = new SimClock(), machine = new MachineClock(clock, 0), fanOut = fanOutOf(machine);
  const done: string[] = [];
  const deliver = (name: string, writes: number, writeMs = 0): void =>
    fanOut.deliver(() => {
      fanOut.chargeWrite(0);
      machine.block(writeMs);
      done.push(name);
      return --writes > 0;
    });
  const read = (key: string, count = 1): void => {
    for (let n = 0; n < count; n++) fanOut.start(key, () => done.push(key));
  };
  /** Runs the next slice, and returns its work. */
  const slice = async (): Promise<string[]> => {
    while (done.length === 0 && await clock.step());
    return done.splice(0);
  };
  return { clock, machine, fanOut, done, deliver, read, slice };
}

Deno.test("FanOut never waits for a timer", async () => {
  const { clock, done, deliver, read } = given();
  read("a");
  assert.deepEqual(done, ["a"]);
  deliver("b", 5_000);
  read("c", 5_000);
  await clock.run(0);
  assert.equal(done.length, 10_001);
  assert.equal(await clock.step(), false);
});

Deno.test("FanOut shares a slice between deliveries and reads, and between streams", async () => {
  const { deliver, read, slice } = given();
  read("storm", 5_000);
  assert.equal((await slice()).length, 22);
  deliver("audience", 5_000);
  deliver("chat", 1);
  read("other");
  const work = await slice();
  assert.deepEqual(new Set(work), new Set(["storm", "audience", "chat", "other"]));
  const reads = work.filter((name) => name === "storm").length;
  assert.ok(work.length < 64 && reads >= 9 && reads <= 11, `${reads} of ${work.length}`);
});

/** Who waits to connect, and whether those readers are a crowd. */
const ARRIVALS = [
  ["many callers", 5_000, true],
  ["too few callers", CROWD_CALLERS - 1, false],
  ["one caller", 1, false],
] as const;

for (const [who, count, isCrowd] of ARRIVALS) {
  Deno.test(`FanOut shares a slice between deliveries and the new readers of ${who}`, async () => {
    const { fanOut, done, deliver, slice } = given();
    const callers = Array.from({ length: count }, () => ({}));
    for (let n = 0; n < 5_000; n++) {
      fanOut.connect("a", callers[n % count] ?? {}, () => done.push("new"));
    }
    await slice();
    deliver("audience", 5_000);
    const deliveries = (await slice()).filter((name) => name === "audience").length;
    const [least, most] = isCrowd ? [5, 12] : [28, 34];
    assert.ok(deliveries >= least && deliveries <= most, `${deliveries} deliveries`);
  });
}

Deno.test("FanOut gives heavy callers an equal part of a slice, however many streams wait", async () => {
  const { fanOut, done, read, slice } = given();
  for (let n = 0; n < 5_000; n++) read(`stream ${n}`);
  await slice();
  for (let n = 0; n < 100; n++) {
    fanOut.startHeavy(() => {
      fanOut.charge(12);
      done.push("heavy");
    });
  }
  assert.equal(fanOut.waiting, 5_000 - 22);
  const work = await slice();
  // Each queue gets half of 64, and a heavy task costs as much as five reads.
  const heavy = work.filter((name) => name === "heavy").length;
  assert.deepEqual([heavy, work.length - heavy], [3, 10]);
});

Deno.test("FanOut gives each kind of work its turn beside reads that fill whole slices", async () => {
  const { clock, fanOut, done } = given();
  for (let n = 0; n < 100; n++) {
    fanOut.start("large", () => {
      fanOut.chargeBytes(4 << 20);
      done.push("read");
    });
  }
  for (let n = 0; n < 10; n++) fanOut.startHeavy(() => done.push("heavy"));
  await clock.run(0);
  assert.ok(done.lastIndexOf("heavy") < 15, `${done.lastIndexOf("heavy")} tasks came first`);
});

Deno.test("FanOut.resume() goes before the other tasks of its key", async () => {
  const { fanOut, done, read, slice } = given();
  read("a", 100);
  await slice();
  fanOut.resume("a", () => done.push("resumed"));
  assert.deepEqual([fanOut.waiting, fanOut.waitingFor("a"), fanOut.waitingFor("b")], [79, 79, 0]);
  assert.equal((await slice())[0], "resumed");
});

Deno.test("FanOut ends a slice after a millisecond if work is slower than estimated", async () => {
  const { deliver, slice } = given();
  deliver("slow", 100, 0.25);
  for (let n = 0; n < 3; n++) assert.equal((await slice()).length, 4);
});

Deno.test("FanOut gives readers a part of the time while other work takes long", async () => {
  const { machine, deliver, slice } = given();
  deliver("a", 100_000);
  const lengths: number[] = [];
  for (const otherMs of [0, 0, 41, 0, 5_000]) {
    machine.block(otherMs);
    lengths.push(Math.round((await slice()).length / 62));
  }
  assert.deepEqual(lengths, [1, 1, 5, 1, 16]);
});

Deno.test("FanOut keeps up with many streams that each have one reader", async () => {
  const { deliver, slice } = given();
  deliver("audience", 100_000);
  await slice();
  for (let n = 0; n < 500; n++) deliver("chat", 1);
  assert.ok((await slice()).length >= 480);
});

Deno.test("FanOut.drain() finishes all work at once", () => {
  const { fanOut, done, deliver, read } = given();
  deliver("a", 1_000);
  read("b", 1_000);
  fanOut.drain();
  assert.equal(done.length, 2_000);
});
