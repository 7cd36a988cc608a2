import assert from "node:assert/strict";
import { GrowthRate } from "./growth_rate.ts";

function forecast(...values: number[]): number | undefined {
  const rate = new GrowthRate();
  values.forEach((value, at) => rate.observe(10_000 * at, value));
  return rate.msFor(100);
}

Deno.test("GrowthRate extrapolates steady growth, but not a jump or a plateau", () => {
  assert.equal(forecast(0, 10, 20, 30), 100_000);
  for (const values of [[], [0, 50], [0, 50, 50], [0, 0, 0, 50], [0, 20, 40, 35, 40]]) {
    assert.equal(forecast(...values), undefined, String(values));
  }
});
