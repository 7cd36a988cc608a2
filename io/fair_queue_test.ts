import assert from "node:assert/strict";
import * as fc from "fast-check";
import { FairQueue, ownerOf, type Turn } from "./fair_queue.ts";

/** Runs streams that always have more work. Returns the time that each has had. */
function timesOf(turnMs: Record<string, number>, totalMs: number): Record<string, number> {
  const queue = new FairQueue<string>(), times: Record<string, number> = {};
  for (const key of Object.keys(turnMs)) queue.add(ownerOf(key), key);
  for (let nowMs = 0; nowMs < totalMs;) {
    const turn = queue.take();
    assert.ok(turn !== undefined);
    const key = turn.item, ms = turnMs[key] ?? 0;
    times[key] = (times[key] ?? 0) + ms;
    nowMs += ms;
    turn.end(ms);
    queue.add(ownerOf(key), key);
  }
  return times;
}

Deno.test("FairQueue gives buckets and folders equal time, whatever their turns and streams", () => {
  const many = Array.from({ length: 50 }, (_, at) => [`users/kim/${at}`, 1_000]);
  const others = { "users/sam/notes": 10, "shop/orders": 50 };
  const times = timesOf({ ...Object.fromEntries(many), ...others }, 400_000);
  assert.ok(Math.abs((times["shop/orders"] ?? 0) - 200_000) < 5_000, JSON.stringify(times));
  assert.ok(Math.abs((times["users/sam/notes"] ?? 0) - 100_000) < 5_000, JSON.stringify(times));
});

Deno.test("FairQueue doesn't starve a slow owner while new ones keep coming", () => {
  const queue = new FairQueue<string>();
  queue.add(ownerOf("slow/a"), "slow");
  let slowTurns = 0;
  for (let at = 0; at < 1_000; at++) {
    if (queue.size < 2) queue.add(ownerOf(`new${at}/a`), "new");
    const turn = queue.take();
    if (turn?.item === "slow") queue.add(ownerOf("slow/a"), "slow"), slowTurns++;
    turn?.end(turn.item === "slow" ? 1_000 : 10);
  }
  assert.ok(slowTurns >= 5 && slowTurns <= 20, `${slowTurns}`);
});

Deno.test("FairQueue keeps to its limits, and gives each item one turn", async () => {
  const key = fc.array(fc.constantFrom("a", "b"), { minLength: 2, maxLength: 6 });
  const step = fc.tuple(fc.constantFrom("add", "take", "end", "delete"), key, fc.nat(500));
  await fc.assert(fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
    type Item = { key: string };
    const queue = new FairQueue<Item>([3, 2]), waiting = new Set<Item>();
    const running: Turn<Item>[] = [];
    const inBucket = ({ key }: Item) => running.filter(({ item }) => item.key[0] === key[0]).length;
    const take = () => {
      const isDue = running.length < 3 && [...waiting].some((item) => inBucket(item) < 2);
      const turn = queue.take();
      assert.equal(turn !== undefined, isDue);
      if (turn === undefined) return;
      assert.ok(waiting.delete(turn.item) && inBucket(turn.item) < 2);
      running.push(turn);
    };
    for (const [what, parts, number] of steps) {
      const item = what === "delete" ? [...waiting][0] : { key: parts.join("/") };
      if (what === "take") take();
      else if (what === "end") running.shift()?.end(number);
      else if (item !== undefined) queue[what](ownerOf(item.key), item), waiting[what](item);
      assert.equal(queue.size, waiting.size);
    }
    for (take(); running.length > 0; take()) running.pop()?.end(1);
    assert.ok(queue.isIdle && waiting.size === 0);
  }));
});
