import assert from "node:assert/strict";
import { Stalls } from "./stalls.ts";

Deno.test("the grace follows recent stalls up to a limit, and ignores short delays", () => {
  const stalls = new Stalls();
  const graceAfter = (nowMs: number, lateMs: number) => {
    stalls.tick(nowMs, lateMs);
    return stalls.graceMs;
  };
  assert.equal(graceAfter(100, 99), 0);
  assert.equal(graceAfter(1_000, 300), 300);
  assert.equal(graceAfter(2_000, 600), 900);
  assert.equal(graceAfter(3_000, 900), 1_500);
  assert.equal(graceAfter(7_500, 0), 900);
  assert.equal(graceAfter(8_001, 0), 0);
});
