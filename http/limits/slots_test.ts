import assert from "node:assert/strict";
import { hasFairSlot } from "./slots.ts";

Deno.test("hasFairSlot() gives one caller all usual places, and those that come later a part of the reserve", () => {
  let taken = 0;
  const shares = Array.from({ length: 1_000 }, () => {
    let own = 0;
    for (; hasFairSlot(own, taken, 1_000); own++) taken++;
    return own;
  });
  assert.deepEqual(shares.slice(0, 4), [1_000, 28, 25, 22]);
  assert.ok(shares.slice(0, 30).every((own) => own > 0));
  assert.equal(taken, 1_250);
});
