import assert from "node:assert/strict";
import * as fc from "fast-check";
import { POOLED_ITEMS_MIN, StreamTurns } from "./stream_turns.ts";

interface Item {
  readonly key: string;
  readonly at: number;
}

const STREAMS = 100;

/** A caller whose streams have about 30 items each. They arrive in runs, not in turn. */
function backlog(): { queue: StreamTurns<Item>; add(key: string): void; addRuns(): void } {
  const queue = new StreamTurns<Item>();
  let count = 0;
  const add = (key: string): void => queue.push({ key, at: count++ });
  const addRuns = (): void => {
    for (let n = 0; n < 3 * STREAMS; n++) add(`${Math.floor(n / 3)}`);
  };
  for (let n = 0; n < 10; n++) addRuns();
  return { queue, add, addRuns };
}

function take(queue: StreamTurns<Item>, count: number, isReady = (_: Item) => true): Item[] {
  const cursor = queue.cursor(), taken: Item[] = [];
  for (let item; taken.length < count && (item = queue.shift(cursor, isReady));) taken.push(item);
  return taken;
}

const countOf = (items: Item[], key: string) => items.filter((item) => item.key === key).length;

Deno.test("streams with long and similar backlogs are served in the order of arrival", () => {
  const { queue } = backlog(), count = queue.size - POOLED_ITEMS_MIN;
  assert.deepEqual(take(queue, count).map(({ at }) => at), [...Array(count).keys()]);
});

Deno.test("a stream with few items gets each of its turns beside such streams", () => {
  const { queue, add } = backlog();
  for (let n = 0; n < 5; n++) add("light");
  for (let n = 0; n < 5; n++) assert.equal(countOf(take(queue, STREAMS + 1), "light"), 1);
});

Deno.test("a stream with many items gets only its own turns, and leaves the others in order", () => {
  const { queue, add, addRuns } = backlog(), taken: Item[] = [];
  for (let n = 0; n < 200; n++) add("heavy");
  for (let round = 0; round < 40; round++) {
    addRuns();
    for (let n = 0; n < 10; n++) add("heavy");
    taken.push(...take(queue, 3 * (STREAMS + 1)));
  }
  assert.equal(countOf(taken, "heavy"), 40 * 3);
  const others = taken.filter(({ key }) => key !== "heavy").map(({ at }) => at);
  assert.deepEqual(others, others.toSorted((one, other) => one - other));
});

Deno.test("the oldest stream holds up no other if it isn't ready", () => {
  const { queue } = backlog();
  take(queue, Infinity, ({ key }) => key !== "0");
  assert.deepEqual([queue.size, queue.sizeOf("0")], [30, 30]);
});

Deno.test("each item of a long backlog comes out once, and in order within its stream", async () => {
  const key = fc.nat(5).map(String);
  const step = fc.record({ key, added: fc.nat(900), blocked: key, count: fc.nat(700) });
  await fc.assert(fc.property(fc.array(step), (steps) => {
    const queue = new StreamTurns<Item>(), items: Item[] = [], taken: Item[] = [];
    for (const { key, added, blocked, count } of steps) {
      for (let n = 0; n < added; n++) {
        const item = { key: n % 2 ? key : `${n % 5}`, at: items.length };
        items.push(item);
        queue.push(item);
      }
      const ready = Math.min(count, queue.size - queue.sizeOf(blocked));
      const batch = take(queue, count, (item) => item.key !== blocked);
      assert.deepEqual([batch.length, countOf(batch, blocked)], [ready, 0]);
      taken.push(...batch);
    }
    taken.push(...take(queue, Infinity));
    const byStream = (all: Item[]) => all.toSorted((one, other) => +one.key - +other.key);
    assert.deepEqual(byStream(taken), byStream(items));
    assert.equal(queue.size, 0);
  }));
});
