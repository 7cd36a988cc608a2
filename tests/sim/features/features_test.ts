import assert from "node:assert/strict";
import type { Plan } from "../plan.ts";
import { simulate } from "../simulation.ts";
import { isLong } from "../../long.ts";
import { FEATURES } from "./mod.ts";
import { withFeatures, withoutFaults } from "./plan.ts";

const ALL = Object.keys(FEATURES);

Deno.test("a seed with all features repeats exactly, also after another seed", async () => {
  const digests = [];
  for (const seed of [1, 2, 1]) {
    const { failure, digest } = await simulate(seed, {
      nodes: 1,
      plan: (plan, random) => ({ ...withFeatures(plan, random), features: ALL }),
    });
    assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
    digests.push(digest);
  }
  assert.equal(digests[0], digests[2]);
  assert.notEqual(digests[0], digests[1]);
});

Deno.test("a cluster without faults has no elections or warnings, and says that all works", async () => {
  const plan = (drawn: Plan) =>
    withoutFaults({ ...drawn, clients: 0, features: ["trim", "forks"] });
  const { failure } = await simulate(11, { nodes: 3, plan });
  assert.equal(failure, undefined, failure?.stack);
});

Deno.test("a state that is due while its group gets another leader causes no warning", async () => {
  const { failure } = await simulate(240, { plan: withFeatures });
  assert.equal(failure, undefined, failure?.stack);
});

Deno.test("features work together", async () => {
  for (let seed = 1; seed <= (isLong ? 100 : 2); seed++) {
    const { failure } = await simulate(seed, { plan: withFeatures });
    assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
  }
});
