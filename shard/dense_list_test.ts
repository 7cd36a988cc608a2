import assert from "node:assert/strict";
import { DenseList, type Slot } from "./dense_list.ts";

function itemsOf(list: DenseList<number>): number[] {
  return list.slots().map(({ item }) => item).sort((a, b) => a - b);
}

Deno.test("remove() lets anybody go, once", () => {
  const list = new DenseList<number>();
  const slots = [1, 2, 3, 4].map((item) => list.add(item)) as [
    Slot<number>,
    Slot<number>,
    Slot<number>,
    Slot<number>,
  ];
  assert.ok(list.remove(slots[0]));
  assert.ok(!list.remove(slots[0]));
  assert.deepEqual(itemsOf(list), [2, 3, 4]);
  assert.ok(list.remove(slots[3]));
  assert.ok(list.remove(slots[1]));
  assert.deepEqual([itemsOf(list), list.size], [[3], 1]);
  const back = list.add(1);
  assert.ok(list.remove(slots[2]));
  assert.ok(list.remove(back));
  assert.equal(list.size, 0);
});

Deno.test("slots() returns a copy, in which later removals are marked", () => {
  const list = new DenseList<number>();
  const added = [1, 2, 3].map((item) => list.add(item));
  const slots = list.slots();
  for (const slot of added.slice(0, 2)) list.remove(slot);
  list.add(4);
  assert.deepEqual(slots.map(({ item, index }) => [item, index >= 0]), [
    [1, false],
    [2, false],
    [3, true],
  ]);
  assert.deepEqual(itemsOf(list), [3, 4]);
});
