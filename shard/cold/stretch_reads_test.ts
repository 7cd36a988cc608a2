import assert from "node:assert/strict";
import { CROWD_SESSIONS } from "../../group/range_reads.ts";
import { type Group, SMALL_READ_BYTES, type Stretch } from "../../group/mod.ts";
import { objectKey } from "../../storage/cold/mod.ts";
import { accessTo } from "../../tests/fixtures/access.ts";
import { flush, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { type GivenNode, GivenShards } from "../../tests/fixtures/shards.ts";

const KEY = "demo/a";

/** Everything that a range read returns, message by message, or why it has ended. */
async function readRange(stage: GivenShards, node: GivenNode): Promise<string[] | string> {
  const { shard } = node.open;
  const request = { key: KEY, incarnation: undefined, touch: false };
  const begun = await stage.clock.until(
    Promise.resolve(accessTo(shard).ask(0, "begin_bootstrap", request)),
  );
  assert.ok("bootstrap" in begun);
  const { session } = begun.bootstrap;
  const messages: string[] = [];
  for (;;) {
    const next = await stage.clock.until(
      Promise.resolve(accessTo(shard).ask(0, "next_stretch", { session })),
    );
    if ("broken" in next) return next.broken;
    if ("unavailable" in next) return next.unavailable;
    const { bytes, ends, isLast } = next as Stretch;
    let at = 0;
    for (const end of ends) {
      messages.push(textOf(bytes.subarray(at, end)));
      at = end;
    }
    if (isLast) return messages;
  }
}

Deno.test("a range read has a node's missing copy repaired, and breaks off where it can't be", async () => {
  const stage = new GivenShards([1, 2, 3]);
  for (const id of stage.nodeIds) await stage.start(id);
  await stage.elected();
  await stage.submit(openBucketOf("demo"));
  await stage.submit(createOf(KEY));
  for (const text of ["one", "two", "three"]) await stage.submit(appendOf(KEY, text));
  const { leader } = stage;
  const { ranges, length } = leader.group.state.cold.planFlush({ maxBytes: 1 << 20 });
  const object = { ...leader.cold.numbers.allocate(leader.group), length };
  await stage.submit({ type: "flush", object, ranges });
  await stage.settled();
  await stage.until(() =>
    stage.nodeIds.every((id) => stage.at(id).group.state.cold.pinnedBytes === 0)
  );
  const key = objectKey(stage.object(object.number));
  // A follower couldn't begin without the others.
  const node = stage.leader;
  await node.store.delete(key);
  assert.deepEqual(await readRange(stage, node), ["one", "two", "three"]);
  assert.ok(await node.store.stat(key) !== undefined);
  assert.ok(node.lines.some((line) => line.includes("a copy from another node")));
  stage.cut = () => true;
  await node.store.delete(key);
  node.open.tier?.reader.forget(stage.object(object.number));
  assert.equal(await readRange(stage, node), "cold_damaged");
  stage.cut = () => false;
  await stage.stop();
});

const MIB = 1 << 20;

/** A stream in an object, and another one with 5 MiB. */
async function given() {
  const store = new GivenStore();
  const groups: Group[] = [];
  const { clock, shard, open, lines } = await givenShard({
    cold: SHARED_STORE,
    coldStore: store,
    onGroup: (group) => groups.push(group),
  });
  const [group] = groups;
  assert.ok(group !== undefined);
  const access = shard;
  const flushAll = () => flush({ clock, access, store, group });
  await clock.until(shard.submit(0, openBucketOf("demo")));
  for (const [key, text] of [[KEY, "cold,"], ["demo/large", "x".repeat(5 * MIB)]] as const) {
    await clock.until(shard.submit(0, createOf(key)));
    await clock.until(shard.submit(0, appendOf(key, text)));
    await flushAll();
  }
  return {
    clock,
    shard,
    open,
    store,
    lines,
    flushAll,
    append: (text: string) => clock.until(shard.submit(0, appendOf(KEY, text))),
    read: () => {
      const request = { key: "demo/large", from: 0, maxBytes: 4 * MIB, touch: false };
      return Promise.resolve(shard.read(0, request));
    },
    async begin(key = KEY): Promise<number> {
      const request = { key, incarnation: undefined, touch: false };
      const begun = await clock.until(
        Promise.resolve(accessTo(shard).ask(0, "begin_bootstrap", request)),
      );
      assert.ok("bootstrap" in begun);
      return begun.bootstrap.session;
    },
    next: (session: number) => Promise.resolve(accessTo(shard).ask(0, "next_stretch", { session })),
  };
}

Deno.test("a stretch waits for its turn among cold reads, and is planned anew then", async () => {
  const all = await given();
  const hold = all.store.hold("get");
  // A smaller stretch wouldn't wait.
  const hot = "h".repeat(SMALL_READ_BYTES);
  await all.append(hot);
  const reads = Array.from({ length: 16 }, () => all.read());
  const session = await all.begin();
  let isThere = false;
  const next = all.next(session).then((found) => {
    isThere = true;
    return found;
  });
  await all.flushAll();
  await all.clock.run(1_000);
  assert.equal(isThere, false);
  const asked = new Set(all.store.askedTo("get"));
  assert.equal(asked.size, 1, "of the large stream's object alone");
  hold.release();
  for (const result of await all.clock.until(Promise.all(reads))) assert.ok("plan" in result);
  const found = await all.clock.until(next);
  assert.ok("bytes" in found);
  assert.equal(textOf(found.bytes), `cold,${hot}`);
  assert.deepEqual([[...found.ends], found.isLast], [[5, 5 + hot.length], true]);
  all.open.abandon();
});

Deno.test("range reads whose clients take nothing leave all room to reads", async () => {
  const all = await given();
  for (let n = 0; n < 300; n++) {
    const found = await all.clock.until(all.next(await all.begin("demo/large")));
    assert.ok("bytes" in found);
    assert.equal(found.bytes.length, n < CROWD_SESSIONS ? MIB / 4 : MIB / 16);
  }
  const beganMs = all.clock.monotonicMs();
  const reads = Array.from({ length: 16 }, () => all.read());
  for (const result of await all.clock.until(Promise.all(reads))) assert.ok("plan" in result);
  assert.equal(all.clock.monotonicMs(), beganMs);
  all.open.abandon();
});

Deno.test("a range read breaks off where the store keeps silent for 20 s, and when the shard stops", async () => {
  const all = await given();
  all.store.hold("get");
  const beganMs = all.clock.monotonicMs();
  const session = await all.begin(), lost = await all.clock.until(all.next(session));
  assert.equal("unavailable" in lost && lost.unavailable, "cold_unavailable");
  assert.equal(all.clock.monotonicMs() - beganMs, 20_000);
  assert.ok("broken" in await all.clock.until(all.next(session)), "the stretch isn't skipped");
  assert.equal(all.shard.report().cold?.readFailures, 1);
  const line = "ended a bootstrap of a stream in group 0 early: cold_unavailable";
  assert.ok(all.lines.includes(line), all.lines.join());
  const next = all.next(await all.begin());
  await all.clock.run(10);
  await all.clock.until(all.open.stop());
  assert.ok("broken" in await all.clock.until(next));
});
