import assert from "node:assert/strict";
import { Growth } from "./growth.ts";

Deno.test("growth is that of the last minute at most, for each name", () => {
  const growth = new Growth();
  assert.equal(growth.see("a", 500, 0), undefined);
  assert.equal(growth.see("b", 0, 5_000), undefined);
  assert.equal(growth.see("a", 1_500, 10_000), 100);
  assert.equal(growth.see("a", 1_500, 30_000), 1000 / 30);
  assert.equal(growth.see("a", 1_500, 60_000), 0);
  assert.equal(growth.see("a", 800, 65_000), -20);
});
