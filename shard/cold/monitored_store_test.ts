import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { MemoryColdStore } from "../../storage/cold/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { MonitoredStore } from "./monitored_store.ts";

Deno.test("a hanging listing makes a store suspect, but a slow caller doesn't", async () => {
  const clock = new SimClock(), inner = new MemoryColdStore();
  inner.list = async function* () {
    yield "a/first.bin";
    await pause(clock, 10_000);
  };
  const store = new MonitoredStore(inner, clock), keys = store.list("a/")[Symbol.asyncIterator]();
  assert.equal((await keys.next()).value, "a/first.bin");
  await clock.run(5_000);
  assert.equal(store.isSuspect, false);
  const end = keys.next();
  await clock.run(5_000);
  assert.equal(store.isSuspect, true);
  assert.equal((await clock.until(end)).done, true);
  assert.equal(store.isSuspect, false);
});
