import assert from "node:assert/strict";
import * as fc from "fast-check";
import { CallTable } from "./call_table.ts";

Deno.test("a CallTable finds each call by its number, also after 2³² calls", async () => {
  const steps = fc.array(fc.oneof(fc.constant("add"), fc.constant("add"), fc.nat()), {
    minLength: 1_000,
    maxLength: 3_000,
  });
  await fc.assert(
    fc.property(fc.constantFrom(0, 2 ** 31 - 300, 2 ** 32 - 300), steps, (first, steps) => {
      const table = new CallTable<object>(first), model = new Map<number, object>();
      for (const step of steps) {
        const number = typeof step === "number" ? [...model.keys()][step % model.size] : undefined;
        if (number === undefined) {
          const call = {}, { next } = table;
          assert.ok(next === next >>> 0 && !model.has(next));
          assert.equal(table.add(call), next);
          model.set(next, call);
        } else {
          assert.equal(table.take(number), model.get(number));
          assert.equal(table.take(number), undefined);
          model.delete(number);
        }
      }
      assert.equal(table.size, model.size);
      const calls = [...model.values()];
      assert.ok(table.takeAll().every((call, at) => call === calls[at]), "oldest first");
      assert.equal(table.size, 0);
    }),
    { numRuns: 20 },
  );
});

Deno.test("a CallTable keeps a slow call, and gives a late reply to no other call", () => {
  const table = new CallTable<string>();
  const slow = table.add("slow"), expired = table.add("expired");
  assert.deepEqual(table.takeAll((call) => call === "expired"), ["expired"]);
  for (let count = 0; count < 10_000; count++) {
    const number = table.add("quick");
    assert.equal(table.get(expired), undefined);
    assert.equal(table.take(number), "quick");
  }
  assert.equal(table.take(slow), "slow");
});
