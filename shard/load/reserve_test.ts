import assert from "node:assert/strict";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { MemoryReserve, Reserve } from "./reserve.ts";

Deno.test("Reserve leaves room for others, however many streams a flood has", () => {
  const reserve = new Reserve(1_024);
  let taken = 0;
  for (let at = 0; at < 10_000; at++) if (reserve.take(`users/kim/${at}`, 1)) taken++;
  assert.ok(taken <= 256, `${taken}`);
  assert.ok(reserve.take("users/sam/notes", 50) && reserve.take("shop/orders", 150));
  for (let at = 0; at < 10_000; at++) if (reserve.take(`other${at}/a`, 1)) taken++;
  assert.ok(taken + 200 <= 1_024, `${taken}`);
});

Deno.test("MemoryReserve only takes small appends, and is renewed once there was room", () => {
  const reserve = new MemoryReserve(1 << 20);
  const small = appendOf("demo/a", "x".repeat(1_000));
  assert.equal(reserve.admits(0, appendOf("demo/a", "x".repeat(5_000)), true), false);
  const fill = () => Array.from({ length: 100 }, () => reserve.admits(0, small, true));
  assert.equal(fill().indexOf(false), 16);
  assert.equal(fill().indexOf(true), -1);
  reserve.admits(0, small, false);
  assert.equal(fill().indexOf(false), 16);
});
