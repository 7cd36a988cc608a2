import assert from "node:assert/strict";
import * as fc from "fast-check";
import { SortedList } from "./sorted_list.ts";

Deno.test("SortedList agrees with a sorted array, across many chunks", async () => {
  const run = fc.record({ adds: fc.boolean(), from: fc.nat(4_000), step: fc.nat(3) });
  const property = fc.property(fc.array(run, { maxLength: 12 }), fc.nat(4_000), (runs, from) => {
    const list = new SortedList<number>((one, other) => one - other), model = new Set<number>();
    for (const { adds, from, step } of runs) {
      for (let i = 0; i < 900; i++) {
        const item = (from + i * (step * 7 + 1)) % 4_001;
        assert.equal(list.has(item), model.has(item));
        if (!adds) assert.equal(list.delete(item), model.delete(item));
        else if (!model.has(item)) [list, model].forEach((all) => all.add(item));
      }
    }
    const sorted = [...model].sort((one, other) => one - other);
    const rest = sorted.filter((item) => item >= from), start = (item: number) => item < from;
    assert.deepEqual([list.all(), list.size, list.first], [sorted, sorted.length, sorted[0]]);
    assert.deepEqual([[...list.from(start)], list.find(start)], [rest, rest[0]]);
    const end = (item: number) => item < from + 1_500;
    assert.equal(list.count(start, end), rest.filter(end).length);
  });
  await fc.assert(property, { numRuns: 50 });
});

Deno.test("findRanked() finds what a scan finds, and looks at few items", () => {
  const SIZE = 20_011, rankOf = (item: number): number => item * 7_919 % SIZE;
  let looks = 0;
  const list = new SortedList<number>((one, other) => one - other, (item) => {
    looks++;
    return rankOf(item);
  });
  function check(): void {
    const items = list.all();
    for (let from = 0; from < SIZE; from += 997) {
      for (const [to, max] of [[SIZE, 2], [SIZE, 60], [from + 300, 90], [from, SIZE]] as const) {
        looks = 0;
        assert.equal(
          list.findRanked((item) => item < from, (item) => item < to, max),
          items.find((item) => item >= from && item < to && rankOf(item) <= max),
        );
        assert.ok(looks <= 1_024, `${looks} items`);
      }
    }
  }
  for (let at = 0; at < SIZE; at++) list.add(at * 101 % SIZE);
  check();
  for (const item of list.all()) if (rankOf(item) < 50 || item < 2_000) list.delete(item);
  check();
  list.reset(list.all());
  check();
});
