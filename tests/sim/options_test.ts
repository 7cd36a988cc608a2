import assert from "node:assert/strict";
import { conflictOf } from "./options.ts";

Deno.test("conflictOf() names flags of which one would be ignored", () => {
  const rows = [
    [{ seed: 0, seeds: 5 }, /--seed .*--seeds/],
    [{ seed: 1, from: 0 }, /--seed .*--from/],
    [{ nodes: 2, replicas: 5 }, /--replicas 5 .*--nodes 2/],
    [{ only: ["folds"], operator: true }, /--only .*--operator/],
    [{ only: ["folds"], features: true }, /--only .*--features/],
    [{ replicas: 3, operator: true }, /--replicas .*--operator/],
    [{ steps: "add a, run" }, /--steps .*--copies/],
  ] as const;
  for (const [flags, message] of rows) assert.match(conflictOf(flags) ?? "", message);
});

Deno.test("conflictOf() accepts flags that work together", () => {
  const rows = [
    { from: 1, seeds: 2, nodes: 6, replicas: 3 },
    { seed: 1, nodes: 3, replicas: 3, only: ["folds"] },
    { seed: 1, nodes: 3, operator: true, features: true },
    { replicas: 3, features: true },
  ] as const;
  for (const flags of rows) assert.equal(conflictOf(flags), undefined);
});
