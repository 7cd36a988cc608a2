import assert from "node:assert/strict";
import { type ColdStore, MemoryColdStore } from "../../storage/cold/mod.ts";
import { SlowLink } from "../../tests/cold/slow_link.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { MonitoredStore } from "../cold/monitored_store.ts";
import { sharedFitness } from "./node_fitness.ts";
import { NodeTransfers } from "./node_transfers.ts";
import { YieldingStore } from "./yielding_store.ts";

const MB = 1e6;

/** A link of 1 MB/s. The probe runs in one shard, and the real requests in another. */
function given() {
  const clock = new SimClock(), link = new SlowLink(clock, MB), carried = { probe: 0, real: 0 };
  const store: ColdStore = Object.create(new MemoryColdStore(), { isShared: { value: true } });
  const carry = (key: string, bytes: number, signal?: AbortSignal) =>
    link.carry(bytes, signal, (moved) => carried[key === "probe" ? key : "real"] += moved);
  store.put = (key, size, _parts, signal) => carry(key, size, signal);
  store.get = (key, _at, size, signal) => carry(key, size, signal).then(() => new Uint8Array());
  const cells = sharedFitness(2), other = new NodeTransfers(cells);
  const real = new MonitoredStore(store, clock);
  const tick = () => {
    other.publish(real.transfers);
    clock.setTimer(20, tick);
  };
  const probe = new YieldingStore(store, new NodeTransfers(cells), clock);
  return { clock, carried, real, probe, tick, signal: new AbortController().signal };
}

Deno.test("YieldingStore sends nothing beside real uploads, and succeeds with them", async () => {
  const { clock, carried, real, probe, tick, signal } = given();
  for (const key of "abcd") void real.put(key, 8 * MB, []);
  tick();
  await clock.until(probe.put("probe", 8 * MB, [], signal));
  await clock.until(probe.get("probe", 0, 8 * MB, signal));
  assert.deepEqual(carried, { probe: 0, real: 32 * MB });
});

for (const direction of ["put", "get"] as const) {
  Deno.test(`YieldingStore aborts a ${direction} for a real one, and repeats it afterwards`, async () => {
    const { clock, carried, real, probe, tick, signal } = given();
    tick();
    await clock.until(probe.put("probe", MB, [], signal));
    const probing = direction === "put"
      ? probe.put("probe", 8 * MB, [], signal)
      : probe.get("probe", 0, 8 * MB, signal);
    await clock.run(1_000);
    const sinceMs = clock.monotonicMs();
    await clock.until<unknown>(direction === "put" ? real.put("a", MB, []) : real.get("a", 0, MB));
    assert.ok(clock.monotonicMs() - sinceMs <= 1_100, "the real one has the whole link");
    const before = carried.probe;
    await clock.until(probing);
    assert.equal(carried.probe - before, 8 * MB);
  });
}
