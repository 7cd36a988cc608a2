import assert from "node:assert/strict";
import { UsageLedger, type Use } from "./usage.ts";

function given() {
  const time = { ms: 0 };
  const ledger = new UsageLedger({ monotonicMs: () => time.ms });
  const none = { requestsUs: 0, bytesUs: 0, ageMs: 0, connections: 0, wanted: 0, most: 5 };
  const report = (from: string, use: Partial<Use>, term = 1) => {
    const { isFirst, totals } = ledger.add({ from, uses: [{ id: "a", ...none, ...use }] }, term);
    return { isFirst, ...totals[0] };
  };
  return { time, report };
}

Deno.test("UsageLedger adds up the debts of all shards, which time pays off", () => {
  const { time, report } = given();
  report("one", { requestsUs: 300_000, bytesUs: 100_000 });
  time.ms += 200;
  const { requestsUs, bytesUs } = report("two", { requestsUs: 300_000 });
  assert.deepEqual([requestsUs, bytesUs], [400_000, 0]);
});

Deno.test("UsageLedger doesn't charge a debt again that was paid off before it was reported", () => {
  assert.equal(given().report("one", { requestsUs: 100_000, ageMs: 1_000 }).requestsUs, 0);
});

Deno.test("UsageLedger grants connections until all shards together have the most", () => {
  const { report } = given();
  assert.equal(report("one", { connections: 1, wanted: 2 }).granted, 2);
  assert.equal(report("two", { wanted: 9 }).granted, 2);
  assert.equal(report("one", { connections: 3, wanted: 1 }).granted, 0);
  report("two", { connections: 1 });
  assert.equal(report("one", { connections: 3, wanted: 2 }).granted, 1);
});

Deno.test("UsageLedger forgets the connections of a silent shard, and those of an earlier term", () => {
  const { time, report } = given();
  report("one", { connections: 5 });
  time.ms += 2_000;
  assert.equal(report("two", { connections: 1 }).elsewhere, 5);
  time.ms += 2_000;
  assert.deepEqual(
    [report("two", {}).isFirst, report("two", { connections: 1 }).elsewhere],
    [false, 0],
  );
  assert.deepEqual([report("one", {}, 2).elsewhere, report("two", {}, 2).isFirst], [0, true]);
});
