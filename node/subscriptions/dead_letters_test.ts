import assert from "node:assert/strict";
import { joinSlices } from "../../group/mod.ts";
import { parseOffset } from "../../protocol/mod.ts";
import { appendOf, createOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenSubscriptions, workOf } from "../../tests/fixtures/subscriptions.ts";
import { leaseOf } from "./leases.ts";

const ID = "demo/workers";
const JOBS = "demo/jobs";
const FAILURES = "failures/all";
const JSON_TYPE = { contentType: "application/json" };
const EVENTS = 30;

Deno.test("the dead letters of one stream follow each other without waiting for a scan", async () => {
  const { clock, streams, subscriptions, subscribe, claim, drive } = await givenSubscriptions();
  for (const key of [JOBS, FAILURES]) {
    await clock.until(streams.create(createOf(key, JSON_TYPE), "make"));
  }
  await subscribe(ID, { parallel: { concurrency: 1, maxAttempts: 5, deadLetters: FAILURES } });
  for (let at = 0; at < EVENTS; at++) {
    await clock.until(streams.append(appendOf(JOBS, "1,", JSON_TYPE)));
  }
  const driver = drive();
  await clock.run(1_000);
  const letters = async () => {
    const request = { key: FAILURES, from: "start", maxBytes: 1 << 20, touch: false } as const;
    const read = await clock.until(Promise.resolve(streams.read(request)));
    const text = "plan" in read ? textOf(joinSlices(read.plan.slices)) : assert.fail();
    const all: { offset: string }[] = JSON.parse(`[${text.slice(0, -1)}]`);
    return all.map(({ offset }) => parseOffset(offset));
  };
  const handled: number[] = [], beganMs = clock.monotonicMs();
  while (handled.length < EVENTS) {
    assert.ok(clock.monotonicMs() - beganMs < EVENTS * 50, `only ${handled.length} were handled`);
    const result = await claim(ID);
    // Takes long enough to miss the scan that follows the end of the driver's own work.
    await clock.run(12);
    if (result === "subscription_idle") continue;
    const { subscription, turn, streams: [stream = assert.fail()] } = workOf(result);
    assert.deepEqual(await letters(), handled, "letters are stored before the cursor moves");
    handled.push(stream.acked);
    const lease = { ...leaseOf(subscription) ?? assert.fail(), turn };
    const end = { as: "failed", error: "invalid", givesUp: true } as const;
    await clock.until(subscriptions.leases.finish(ID, lease, [], end, false));
  }
  await clock.run(1_000);
  assert.deepEqual(handled, Array.from({ length: EVENTS }, (_, at) => 2 * at));
  assert.deepEqual(await letters(), handled);
  driver.stop();
});
