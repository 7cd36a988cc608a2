import assert from "node:assert/strict";
import { ColdError } from "../../storage/cold/mod.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { coldSetupOf, givenShard } from "../../tests/fixtures/shard.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { EarlyRetries, StoreOutage } from "./outage.ts";

const KEY = "f0000000/backups/a.json", LARGE = 1 << 20;

/** An idle single node. Its first listing is over, so that it sends no requests by itself. */
async function givenNode() {
  const store = new GivenStore(true);
  const { clock, shard, open } = await givenShard({ cold: coldSetupOf(), coldStore: store });
  const tier = shard.cold?.tier ?? assert.fail();
  await clock.run(25_000);
  store.asked.length = 0;
  return {
    store,
    clock,
    shard,
    tier,
    put: (bytes = 1) => tier.store.put(KEY, bytes, [new Uint8Array(bytes)]).catch(() => {}),
    get: (signal?: AbortSignal) => tier.store.get(KEY, 0, 1, signal).catch(() => {}),
    /** Lets time pass, and returns the outage that the shard then reports. */
    async after(ms: number) {
      await clock.run(ms);
      return shard.report().coldTrouble.outage;
    },
    [Symbol.asyncDispose]: () => clock.until(open.stop()),
  };
}

Deno.test("a store that works gets no probes, even if objects are missing", async () => {
  await using node = await givenNode();
  for (let count = 0; count < 12; count++) {
    await node.get();
    assert.equal(await node.after(5_000), undefined);
  }
  assert.deepEqual(new Set(node.store.asked), new Set([`get ${KEY}`]));
});

for (const kind of ["unavailable", "denied", "no_bucket"] as const) {
  Deno.test(`an idle node reports ${kind} 30 s after one failure, until it is over`, async () => {
    await using node = await givenNode();
    node.store.fails = () => kind;
    await node.get();
    assert.equal(await node.after(29_000), undefined);
    assert.match(await node.after(10_000) ?? "", /get was made to fail/);
    assert.ok(node.shard.ticker.isAsleep);
    node.store.recover();
    assert.equal(await node.after(8_000), undefined);
    const { length } = node.store.asked;
    await node.after(120_000);
    assert.equal(node.store.asked.length, length, "the probes have ended");
  });
}

Deno.test("a single failure costs one probe, and is never reported", async () => {
  await using node = await givenNode();
  node.store.fail("get", "unavailable", 1);
  await node.get();
  for (let second = 0; second < 90; second++) assert.equal(await node.after(1_000), undefined);
  assert.deepEqual(node.store.asked, [`get ${KEY}`, "get f0000000/probes/missing.bin"]);
});

Deno.test("reads that succeed don't hide that writes are refused", async () => {
  await using node = await givenNode();
  await node.put();
  node.store.fail("put", "denied");
  await node.put();
  await node.after(40_000);
  await node.tier.store.get(KEY, 0, 1);
  assert.match(await node.after(0) ?? "", /put was made to fail/);
  node.store.recover();
  assert.equal(await node.after(8_000), undefined);
});

Deno.test("small probes that succeed don't hide that large uploads keep failing", async () => {
  await using node = await givenNode();
  node.store.fails = (_operation, key) => key === KEY && "full";
  for (const isReported of [false, false, true, true]) {
    await node.put(LARGE);
    assert.equal(await node.after(20_000) !== undefined, isReported);
  }
  assert.equal(await node.after(30_000), undefined, "nobody has tried again");
});

Deno.test("a store that hangs is reported, even after the reader has given up", async () => {
  await using node = await givenNode();
  const hold = node.store.hold("get"), reader = new AbortController();
  void node.get(reader.signal);
  await node.after(20_000);
  reader.abort();
  assert.equal(await node.after(9_000), undefined);
  assert.match(await node.after(10_000) ?? "", /^given: no response/);
  hold.release();
  assert.equal(await node.after(8_000), undefined);
});

Deno.test("a slow upload is no failure", async () => {
  await using node = await givenNode();
  const hold = node.store.hold("put");
  void node.put(LARGE);
  assert.equal(await node.after(100_000), undefined);
  hold.release();
  assert.deepEqual(node.store.asked, [`put ${KEY}`]);
});

Deno.test("a listing that has failed is repeated as soon as the store is back", async () => {
  await using node = await givenNode();
  await node.store.stored.put("f0000000/0/other.bin", 1, [new Uint8Array(1)]);
  await node.store.stored.put("f0000000/probes/1.bin", 1, [new Uint8Array(1)]);
  node.store.fails = () => true;
  await node.after(11 * 60_000);
  assert.match(node.shard.report().coldTrouble.work ?? "", /listing cold objects failed/);
  node.store.recover();
  await node.after(10_000);
  assert.deepEqual(node.shard.report().coldTrouble, { uploads: undefined, reads: undefined });
});

Deno.test("EarlyRetries backs off if work keeps failing on a store that works", async () => {
  const clock = new SimClock(), outage = new StoreOutage("given", clock);
  const retries = new EarlyRetries(outage), seconds: number[] = [];
  for (let second = 0; second < 100; second++, await clock.run(1_000)) {
    if (second > 0 && !retries.take(true, clock.monotonicMs())) continue;
    seconds.push(second);
    retries.began(clock.monotonicMs());
    const refusal = Promise.reject(new ColdError("denied", "given", KEY, "not this key"));
    await assert.rejects(outage.watch("delete", 0, refusal));
    await outage.watch("delete", 0, Promise.resolve());
  }
  assert.deepEqual(seconds, [0, 5, 15, 35, 75]);
});
