import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import type { Command } from "../../stream/mod.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { coldSetupOf, type GivenShard, givenShard } from "../../tests/fixtures/shard.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { createObject, type ObjectGroup } from "../cold/new_object.ts";
import { sharedHotPool } from "./hot_pool.ts";

const MIB = 2 ** 20;
const POOL_BYTES = 16 * MIB;

/** Two owners that may each use the whole pool. The stream `demo/s` is in the group of each. */
async function givenOwners(hasStore: boolean): Promise<[GivenShard, GivenShard]> {
  const clock = new SimClock(), hotPool = sharedHotPool(POOL_BYTES, 2);
  const ownerAt = async (index: number) => {
    const owner = await givenShard({
      ...{ clock, index, ownerCount: 2, groupCount: 2, journalCount: 2 },
      ...{ hotBytesMax: POOL_BYTES, hotPool },
      ...hasStore && { cold: coldSetupOf(), coldStore: new GivenStore(false) },
    });
    for (const command of [openBucketOf("demo"), createOf("demo/s")]) await submit(owner, command);
    return owner;
  };
  return [await ownerAt(0), await ownerAt(1)];
}

function submit({ clock, shard, setup }: GivenShard, command: Command) {
  return clock.until(shard.submit(setup.index, command));
}

/** Appends until that is refused, but at most `mibMax`. Returns how many MiB were accepted. */
async function fill(owner: GivenShard, mibMax = Infinity): Promise<number> {
  for (let mib = 0;; mib++) {
    await owner.clock.run(100);
    if (mib === mibMax) return mib;
    const result = await submit(owner, appendOf("demo/s", "x".repeat(MIB)));
    if (!("ok" in result)) return mib;
  }
}

async function publish({ clock, shard, setup: { index: id } }: GivenShard, length: number) {
  const group: ObjectGroup = {
    id,
    name: () => ({ number: shard.group(id).state.cold.nextNumber, term: 1 }),
    submit: (command) => pause(clock, 30).then(() => shard.submit(id, command)),
  };
  const snapshot = { key: "demo/s", offset: 0, contentType: "text/plain", digest: "d" };
  const result = await createObject({ tier: undefined, clock }, group, {
    length,
    bytesSource: "sender",
    bytes: () => ({ parts: () => [new Uint8Array(length)] }),
    command: (object) => ({ type: "publish", object, ...snapshot }),
  });
  return "ok" in result ? result.ok : result;
}

async function stop(owners: readonly GivenShard[]): Promise<void> {
  for (const { clock, open } of owners) await clock.until(open.stop());
}

Deno.test("one busy stream can use the limit for hot data that other owners leave", async () => {
  const owners = await givenOwners(false), [busy, other] = owners;
  assert.equal(await fill(other, 3), 3);
  assert.equal(await fill(busy), 13);
  assert.equal(await fill(other), 0);
  const reports = owners.map(({ shard }) => shard.report());
  assert.deepEqual(reports.map(({ hotBytes }) => hotBytes.max), [POOL_BYTES / 2, POOL_BYTES / 2]);
  await submit(busy, { type: "delete", key: "demo/s" });
  assert.equal(await fill(other), 13);
  await stop(owners);
});

Deno.test("a follower takes entries until all owners together exceed the limit by a quarter", async () => {
  const owners = await givenOwners(false), [one, other] = owners;
  await fill(one, 9);
  await fill(other, 6);
  await submit(other, appendOf("demo/s", "x".repeat(4 * MIB)));
  await one.clock.run(2_000);
  const { hot } = one.shard.room;
  assert.deepEqual([hot.overloaded, hot.full], [true, false]);
  hot.observe(11 * MIB);
  assert.equal(hot.full, true);
  await stop(owners);
});

Deno.test("snapshots of two owners that only fit one by one are both published", async () => {
  const owners = await givenOwners(true), [{ clock }] = owners;
  const both = Promise.all(owners.map((owner) => publish(owner, 12 * MIB)));
  let isDone = false;
  void both.finally(() => isDone = true);
  while (!isDone) {
    await clock.run(20);
    const bytes = owners.reduce((sum, { shard }) => sum + shard.report().hotBytes.now, 0);
    assert.ok(bytes <= POOL_BYTES, `${bytes}`);
  }
  assert.deepEqual(await both, ["published", "published"]);
  await stop(owners);
});
