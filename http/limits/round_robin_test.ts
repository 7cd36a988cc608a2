import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type Queued, RoundRobin } from "./round_robin.ts";

const item = (key: string, cost = 1): Queued => ({ key, cost, memoryBytes: 1 });
const keysOf = (items: Iterable<Queued>): string => Array.from(items, ({ key }) => key).join("");

Deno.test("callers take turns, and then their streams", () => {
  const queue = new RoundRobin(Infinity);
  for (const key of "aaabb") queue.add("one", item(key));
  for (const key of "xx") queue.add("other", item(key));
  assert.equal(keysOf(queue.take(() => true)), "axbxaba");
});

Deno.test("callers get the same amount of work, however large their items are", () => {
  const queue = new RoundRobin(Infinity);
  for (const key of "LLL") queue.add("large", item(key, 3));
  for (const key of "sssssss") queue.add("small", item(key));
  assert.equal(keysOf(queue.take(() => true)), "LsssLsssLs");
});

Deno.test("a caller misses turns for late work, but only a few thousand and only in a backlog", () => {
  const queue = new RoundRobin(Infinity);
  queue.owe("idle", 1_000);
  queue.add("idle", item("i"));
  for (const [name, cost] of [["a", 2], ["b", 1e9]] as const) {
    queue.add(name, item(name));
    queue.owe(name, cost);
  }
  for (let n = 0; n < 10_000; n++) queue.add("other", item("x"));
  const keys = keysOf(queue.take(() => true));
  assert.ok(keys.startsWith("ixxax"), keys.slice(0, 10));
  assert.ok(keys.indexOf("b") > 1_000 && keys.indexOf("b") < 5_000, `${keys.indexOf("b")}`);
});

Deno.test("a stream that isn't ready holds up no other, and keeps its place", () => {
  const queue = new RoundRobin(Infinity);
  for (const key of "aabbb") queue.add("one", item(key));
  assert.equal(keysOf(queue.take(({ key }) => key !== "a").take(2)), "bb");
  assert.equal(keysOf(queue.take(() => true)), "aba");
});

Deno.test("a queue that is full for one stream has room for other streams, then other callers", () => {
  const queue = new RoundRobin(1_000);
  const fill = (caller: (n: number) => string, key: (n: number) => string): number => {
    let count = 0;
    while (queue.add(caller(count), item(key(count)))) count++;
    return count;
  };
  for (let round = 0; round < 2; round++) {
    assert.equal(fill(() => "heavy", () => "hot"), 800);
    assert.equal(fill(() => "heavy", String), 89);
    assert.equal(fill(String, () => "hot"), 111);
    assert.equal(queue.take(() => true).toArray().length, 1_000);
  }
});

Deno.test("each item comes out once, and in order within its caller and stream", async () => {
  const name = fc.constantFrom("a", "b", "c");
  const step = fc.record({
    caller: name,
    key: name,
    cost: fc.nat(5),
    blocked: name,
    count: fc.nat(1),
  });
  await fc.assert(fc.property(fc.array(step, { size: "medium" }), (steps) => {
    const items = steps.map((one, at) => ({ ...one, ...item(one.key, 1 + one.cost), at }));
    const queue = new RoundRobin<typeof items[number]>(Infinity);
    const taken = items.flatMap((one) => {
      queue.add(one.caller, one);
      return queue.take(({ key }) => key !== one.blocked).take(one.count).toArray();
    });
    taken.push(...queue.take(() => true));
    const byStream = (all: typeof items) => Object.groupBy(all, ({ caller, key }) => caller + key);
    assert.deepEqual(byStream(taken), byStream(items));
    assert.equal(queue.size, 0);
  }));
});
