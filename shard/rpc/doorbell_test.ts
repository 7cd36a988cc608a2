import assert from "node:assert/strict";
import { setImmediate as nextIteration } from "node:timers/promises";
import { eventually } from "../../tests/eventually.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { Doorbell, newBell, ring } from "./doorbell.ts";

Deno.test("Doorbell loses no wake-up, wherever another thread's messages fall between its steps", async () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SimRandom(seed), clock = new SimClock(), bell = newBell();
    const doorbell = new Doorbell(bell, (listen) => clock.deferFirst(listen));
    const lines = [0, 1, 2].map(() => ({ sent: 0, received: 0 }));
    let left = 20, isRingDue = false;
    /** The sender publishes in one step, and rings in the same or the next. */
    const stepSender = (): void => {
      if (isRingDue) ring(bell);
      isRingDue = false;
      if (left === 0 || random.below(3) > 0) return;
      left--;
      (lines[random.below(lines.length)] ?? assert.fail()).sent++;
      if (random.below(2) === 0) ring(bell);
      else isRingDue = true;
    };
    const polls = lines.map((line) => () => {
      const hasAny = line.received < line.sent;
      line.received = line.sent;
      stepSender();
      return hasAny;
    });
    for (const poll of polls) doorbell.add(poll);
    const hasAll = async (): Promise<boolean> => {
      await nextIteration();
      await clock.run(1);
      return lines.every(({ sent, received }) => sent === received);
    };
    while (left > 0 || isRingDue) {
      do stepSender(); while (isRingDue);
      await clock.run(1);
      if (!isRingDue && !await hasAll()) {
        await eventually(async () => await hasAll() || isRingDue, `seed ${seed}`);
      }
    }
    for (const poll of polls) doorbell.remove(poll);
  }
});

Deno.test("Doorbell sleeps without messages, and polls a line that is added meanwhile", async () => {
  const clock = new SimClock(), doorbell = new Doorbell(newBell(), (listen) => clock.defer(listen));
  const counts = { first: 0, second: 0 };
  const first = () => counts.first++ < 0, second = () => counts.second++ < 0;
  doorbell.add(first);
  await clock.run(1_000);
  assert.equal(counts.first, 2);
  doorbell.add(second);
  await eventually(() => counts.second > 0, "the new line is polled");
  for (const poll of [first, second]) doorbell.remove(poll);
});
