import assert from "node:assert/strict";
import type { Plan } from "../plan.ts";
import { simulate } from "../simulation.ts";
import { isLong } from "../../long.ts";
import { FEATURES } from "./mod.ts";
import { FOCUSED, onlyFeatures, withFeatures, withoutFaults } from "./plan.ts";

const ALL = Object.keys(FEATURES);

Deno.test("a seed with all features repeats exactly, also after another run", async () => {
  const seeds = isLong ? [1, 2, 1] : [1, 1];
  const digests = [];
  for (const seed of seeds) {
    const { failure, digest } = await simulate(seed, {
      nodes: 1,
      plan: (plan, random) => ({ ...withFeatures(plan, random), features: ALL }),
    });
    assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
    digests.push(digest);
  }
  assert.equal(digests[0], digests.at(-1));
  assert.equal(new Set(digests).size, new Set(seeds).size);
});

Deno.test("a cluster without faults has no elections or warnings, and says that all works", async () => {
  const plan = (drawn: Plan) =>
    withoutFaults({ ...drawn, clients: 0, features: ["trim", "forks"] });
  const { failure } = await simulate(11, { nodes: 3, plan });
  assert.equal(failure, undefined, failure?.stack);
});

// The fixed seeds of `run.ts` have features, too.
Deno.test("features work together", { ignore: !isLong }, async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const { failure } = await simulate(seed, { plan: withFeatures });
    assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
  }
});

for (const [name, features] of Object.entries(FOCUSED)) {
  Deno.test(`${name} keep their rules through faults`, async () => {
    for (let seed = 1; seed <= (isLong ? 100 : 1); seed++) {
      const { failure } = await simulate(seed, {
        nodes: seed % 2 === 1 ? 1 : 3,
        plan: onlyFeatures(features),
      });
      assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
    }
  });
}
