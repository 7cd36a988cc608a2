import assert from "node:assert/strict";
import type { Feature } from "../features/feature.ts";
import { Violation } from "../violation.ts";
import { simulateOperator } from "./simulation.ts";

Deno.test("simulateOperator() repeats a seed exactly, also after another one", async () => {
  const digests = [];
  for (const seed of [3, 39, 3]) {
    const { failure, digest } = await simulateOperator(seed);
    assert.equal(failure, undefined);
    digests.push(digest);
  }
  assert.equal(digests[2], digests[0]);
  assert.notEqual(digests[1], digests[0]);
});

Deno.test("simulateOperator() runs the users of a feature, and fails if their audit does", async () => {
  const violation = new Violation("feature", "something is missing");
  const statuses: number[] = [];
  const feature: Feature = {
    users: (world) => ({
      async run() {
        statuses.push((await fetch(`${world.urls[0]}/healthz`, { method: "HEAD" })).status);
      },
      audit: () => Promise.reject(violation),
    }),
  };
  const { failure } = await simulateOperator(39, {
    features: [feature],
    story: () => Promise.resolve(),
  });
  assert.equal(failure, violation);
  assert.deepEqual(statuses, [200]);
});
