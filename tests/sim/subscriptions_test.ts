import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { onlySubscriptions } from "./plan.ts";
import { simulate } from "./simulation.ts";

// The fixed seeds of `run.ts` have clusters with these, too.
for (const nodes of isLong ? [1, 3] : [1]) {
  Deno.test(`subscriptions wake their workers for every append, with faults of ${nodes} nodes`, async () => {
    for (let seed = 1; seed <= (isLong ? 50 : 1); seed++) {
      const { failure } = await simulate(seed, { nodes, plan: onlySubscriptions(3) });
      assert.equal(failure, undefined, `seed ${seed}: ${failure?.stack}`);
    }
  });
}
