import assert from "node:assert/strict";
import { simulateCopies } from "./simulation.ts";

for (const seed of [1, 2, 12, 24, 27, 34, 49, 7005, 7075]) {
  Deno.test(`restores and copies keep their promises with seed ${seed}`, async () => {
    assert.ifError((await simulateCopies(seed)).failure);
  });
}

for (
  const story of [
    "creates",
    "outputs",
    "recoveries",
    "repairs",
    "halves",
    "orphans",
    "returns",
  ] as const
) {
  Deno.test(`the story "${story}" keeps its promises`, async () => {
    for (const seed of [1, 2, 3]) assert.ifError((await simulateCopies(seed, { story })).failure);
  });
}

for (const story of ["cuts", "deletions", "rewinds", "twins", "unnamed", "siblings"] as const) {
  Deno.test(`the story "${story}" keeps its promises`, async () => {
    assert.ifError((await simulateCopies(1, { story })).failure);
  });
}

Deno.test("simulateCopies() repeats a seed exactly", async () => {
  const first = await simulateCopies(6), second = await simulateCopies(6);
  assert.ifError(first.failure);
  assert.equal(second.digest, first.digest);
});
