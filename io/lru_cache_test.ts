import assert from "node:assert/strict";
import * as fc from "fast-check";
import { LruCache } from "./lru_cache.ts";

Deno.test("LruCache forgets the oldest entries when they are too large together", () => {
  const recent = new LruCache<number>(10);
  recent.set("a", 1, 4);
  recent.set("b", 2, 4);
  assert.equal(recent.get("a"), 1);
  recent.set("c", 3, 4);
  assert.deepEqual(["a", "b", "c"].map((key) => recent.get(key)), [1, undefined, 3]);
  recent.set("c", 4, 6);
  assert.deepEqual(["a", "c"].map((key) => recent.get(key)), [1, 4]);
  recent.set("d", 5, 11);
  assert.deepEqual(["a", "c", "d"].map((key) => recent.get(key)), [
    undefined,
    undefined,
    undefined,
  ]);
});

Deno.test("LruCache has the same entries as a list in the order of use, after any calls", async () => {
  const capacity = 10;
  const keys = [0, 1, 2, 3, 4, 5];
  const call = fc.record({
    method: fc.constantFrom("set", "set", "set", "get", "peek", "delete", "shrink", "clear"),
    key: fc.constantFrom(...keys),
    size: fc.nat(6),
  });
  await fc.assert(fc.property(fc.array(call, { maxLength: 100, size: "max" }), (calls) => {
    const cache = new LruCache<number, number>(capacity);
    let list: { key: number; size: number }[] = [];
    const total = (): number => list.reduce((sum, { size }) => sum + size, 0);
    const sizeOf = (key: number) => list.find((entry) => entry.key === key)?.size;
    for (const { method, key, size } of calls) {
      if (method === "set") cache.set(key, size, size);
      else if (method === "shrink") cache.shrink(size);
      else if (method === "clear") cache.clear();
      else if (method === "delete") cache.delete(key);
      else assert.equal(cache[method](key), sizeOf(key));

      const others = list.filter((entry) => entry.key !== key);
      if (method === "set") list = [...others, { key, size }];
      if (method === "get") list = [...others, ...list.filter((entry) => entry.key === key)];
      if (method === "delete") list = others;
      if (method === "clear") list = [];
      while (total() > (method === "shrink" ? size : capacity)) list.shift();

      assert.deepEqual(keys.map((key) => cache.peek(key)), keys.map(sizeOf));
      assert.equal(cache.size, total());
    }
  }));
});
