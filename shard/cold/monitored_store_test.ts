import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { type ColdStore, MemoryColdStore } from "../../storage/cold/mod.ts";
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

Deno.test("a long upload in parts moves bytes, and only stalls if a part does", async () => {
  const clock = new SimClock(), part = 8 << 20;
  const inner: ColdStore = Object.create(new MemoryColdStore(), { isShared: { value: true } });
  inner.put = async (_key, _size, parts) => {
    let bytes = 0;
    for await (const { length } of parts) {
      if ((bytes += length) % part === 0) await pause(clock, bytes < 4 * part ? 8_000 : 20_000);
    }
  };
  const store = new MonitoredStore(inner, clock), { put } = store.transfers;
  const upload = store.put("a/large.bin", 4 * part, [new Uint8Array(4 * part)]);
  await clock.run(30_000);
  assert.deepEqual([store.isStalled, put], [false, { pending: 1, movedBytes: 3 * part }]);
  await clock.run(5_000);
  assert.equal(store.isStalled, true);
  await clock.until(upload);
  assert.deepEqual([store.isStalled, put], [false, { pending: 0, movedBytes: 4 * part }]);
});
