import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import type { Command } from "../../stream/mod.ts";
import { append, type GivenCold, givenCold } from "../../tests/fixtures/cold.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { createObject, type ObjectGroup } from "./new_object.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const HOT_BYTES_MAX = 8 * MIB;
const LENGTH = 6 * MIB;

type Leader = Pick<GivenCold, "clock" | "groups" | "shard">;

async function givenRoom() {
  const store = new GivenStore(false);
  const given = await givenCold({ store, groupCount: 3, hotBytesMax: HOT_BYTES_MAX });
  await given.clock.run(100);
  return given;
}

/** Publishes a snapshot of `demo/s<id>`, and returns the outcome. Each round of pieces takes 10 ms. */
async function publish({ clock, groups, shard }: Leader, id: number, length = LENGTH, offset = 0) {
  const submit = async (command: Command) => {
    await pause(clock, 10);
    return await shard.submit(id, command);
  };
  const name = () => ({ number: groups[id]?.state.cold.nextNumber ?? 0, term: 1 });
  const group: ObjectGroup = { id, name, submit };
  const snapshot = { key: `demo/s${id}`, offset, contentType: "text/plain", digest: "d" };
  const result = await createObject({ tier: undefined, clock, smallBytesMax: 0 }, group, {
    length,
    bytesSource: "sender",
    bytes: () => ({ parts: () => [new Uint8Array(length)] }),
    command: (object) => ({ type: "publish", object, ...snapshot }),
  });
  return "ok" in result ? result.ok : "unavailable" in result ? result.unavailable : result.refused;
}

/** Appends 8 KiB to `demo/s2` every 20 ms until `work` has ended, and checks that all are accepted. */
async function besideAppends<T>({ clock, shard }: GivenCold, work: Promise<T>): Promise<T> {
  let isDone = false;
  void work.finally(() => isDone = true);
  while (!isDone) {
    const result = await clock.until(shard.submit(2, appendOf("demo/s2", "x".repeat(8 * KIB))));
    assert.ok("ok" in result, JSON.stringify(result));
    await clock.run(20);
    assert.ok(shard.report().hotBytes.now <= HOT_BYTES_MAX);
  }
  return await work;
}

Deno.test("a snapshot waits for the copy of the one before, and appends go on", async () => {
  const given = await givenRoom(), { clock, store } = given;
  const hold = store.hold("put");
  assert.equal(await clock.until(publish(given, 0)), "published");
  clock.setTimer(1_000, hold.release);
  const sinceMs = clock.monotonicMs();
  assert.equal(await besideAppends(given, publish(given, 1)), "published");
  assert.ok(clock.monotonicMs() - sinceMs >= 1_000);
  await clock.until(given.open.stop());
});

Deno.test("a snapshot also waits for followers that take longer for their copies", async () => {
  const cluster = new GivenShards([1, 2, 3]), { clock, nodeIds } = cluster;
  const stores = nodeIds.map(() => new GivenStore(false));
  for (const id of nodeIds) {
    await cluster.start(id, "a", stores[id - 1], { hotBytesMax: HOT_BYTES_MAX });
  }
  await cluster.elected();
  await cluster.submit(openBucketOf("demo"));
  await cluster.submit(createOf("demo/s0"));
  await cluster.submit(appendOf("demo/s0", "x"));
  const { id: leaderId, group, open: { shard } } = cluster.leader;
  const leader = { clock, groups: [group], shard };
  const holds = stores.map((store) => store.hold("put"));
  assert.equal(await clock.until(publish(leader, 0)), "published");
  holds.forEach(({ release }, at) => clock.setTimer(at + 1 === leaderId ? 1_000 : 1_800, release));
  let outcome: string | undefined;
  void publish(leader, 0, LENGTH, 1).then((result) => outcome = result);
  await cluster.until(() => {
    for (const id of nodeIds) assert.ok(cluster.at(id).group.state.hotFootprint <= HOT_BYTES_MAX);
    return outcome !== undefined;
  });
  assert.equal(outcome, "published");
  await cluster.stop();
});

Deno.test("snapshots that only fit one by one are all published if they arrive together", async () => {
  const given = await givenRoom();
  const both = Promise.all([publish(given, 0, 5 * MIB), publish(given, 1, 5 * MIB)]);
  assert.deepEqual(await besideAppends(given, both), ["published", "published"]);
  await given.clock.until(given.open.stop());
});

Deno.test("hot data that isn't due is flushed to make room for a snapshot", async () => {
  const given = await givenRoom();
  assert.equal(await append(given, "s1", "x".repeat(3 * MIB), 1), "appended");
  await given.clock.run(3_000);
  assert.equal(given.groups[1]?.state.hotBytes, 3 * MIB);
  assert.equal(await besideAppends(given, publish(given, 0)), "published");
  assert.equal(given.groups[1]?.state.hotBytes, 0);
  await given.clock.until(given.open.stop());
});

Deno.test("a snapshot that gets no room is refused and leaves memory, but a small one passes", async () => {
  const given = await givenRoom(), { clock, groups, store } = given;
  store.hold("put");
  assert.equal(await clock.until(publish(given, 0)), "published");
  assert.equal(await clock.until(publish(given, 1)), "overloaded");
  await clock.run(100);
  assert.equal(groups[1]?.state.cold.pinnedBytes, 0);
  assert.equal(await clock.until(publish(given, 1, 1.25 * MIB)), "published");
  await clock.until(given.open.stop());
});

Deno.test("many short snapshots wait for their copies, and appends go on", async () => {
  const given = await givenRoom();
  given.store.hold("put");
  const publishAll = async (): Promise<string> => {
    for (let offset = 0;; offset++) {
      await given.shard.submit(0, appendOf("demo/s0", "x"));
      const outcome = await publish(given, 0, 500 * KIB, offset);
      if (outcome !== "published") return outcome;
    }
  };
  assert.equal(await besideAppends(given, publishAll()), "overloaded");
  await given.clock.until(given.open.stop());
});

Deno.test("a large snapshot is staged and copied without pauses", async () => {
  const given = await givenCold({ store: new GivenStore(false) }), { clock, groups } = given;
  const sinceMs = clock.monotonicMs();
  assert.equal(await clock.until(publish(given, 0, 16 * MIB)), "published");
  assert.ok(clock.monotonicMs() - sinceMs < 250, "17 rounds of pieces, and the command");
  await clock.run(60);
  assert.equal(groups[0]?.state.cold.pinnedBytes, 0);
  await clock.until(given.open.stop());
});
