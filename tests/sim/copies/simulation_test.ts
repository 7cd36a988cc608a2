import assert from "node:assert/strict";
import { simulateCopies } from "./simulation.ts";
import { FIXED_WALKS, KNOWN_REPEATS } from "./walks/fixed.ts";
import { parseSteps } from "./walks/steps.ts";

/** Its clusters have one node each, and no cold storage. */
const QUICK_SEED = 49;

for (const seed of [1, 2, 12, 13, 18, 24, 27, 34, 49, 7005, 7075]) {
  Deno.test(`restores and copies keep their promises with seed ${seed}`, async () => {
    assert.ifError((await simulateCopies(seed)).failure);
  });
}

for (const story of ["creates", "outputs", "recoveries", "repairs", "policies"] as const) {
  Deno.test(`the story "${story}" keeps its promises`, async () => {
    for (const seed of [1, 2, 3]) assert.ifError((await simulateCopies(seed, { story })).failure);
  });
}

for (const [name, text] of Object.entries(FIXED_WALKS)) {
  Deno.test(`in a walk, ${name}`, async () => {
    const steps = parseSteps(text).map((step) => ({ ...step, expected: step.expected ?? "ok" }));
    assert.ifError((await simulateCopies(QUICK_SEED, { steps })).failure);
  });
}

for (const [name, text] of Object.entries(KNOWN_REPEATS)) {
  Deno.test(`known fault: a walk reports a repeated job when ${name}`, async () => {
    const { failure } = await simulateCopies(QUICK_SEED, { steps: parseSteps(text) });
    assert.match(`${failure}`, /a is repeated .*\n.* --steps "/);
  });
}

Deno.test("simulateCopies() repeats a seed exactly", async () => {
  const first = await simulateCopies(6), second = await simulateCopies(6);
  assert.ifError(first.failure);
  assert.equal(second.digest, first.digest);
});
