import assert from "node:assert/strict";
import { conflictOf } from "./options.ts";

Deno.test("conflictOf() names flags of which one would be ignored", () => {
  const rows = [
    [{ seed: 0, seeds: 5 }, /--seed .*--seeds/],
    [{ seed: 1, from: 0 }, /--seed .*--from/],
    [{ nodes: 2, replicas: 5 }, /--replicas 5 .*--nodes 2/],
    [{ subscriptions: 0, folds: 1 }, /--subscriptions .*--folds/],
    [{ subscriptions: 1, operator: true }, /--subscriptions .*--operator/],
    [{ subscriptions: 1, features: true }, /--subscriptions .*--features/],
    [{ folds: 1, operator: true }, /--folds .*--operator/],
    [{ folds: 1, features: true }, /--folds .*--features/],
    [{ replicas: 3, operator: true }, /--replicas .*--operator/],
  ] as const;
  for (const [flags, message] of rows) assert.match(conflictOf(flags) ?? "", message);
});

Deno.test("conflictOf() accepts flags that work together", () => {
  const rows = [
    { from: 1, seeds: 2, nodes: 6, replicas: 3 },
    { seed: 1, nodes: 3, replicas: 3, folds: 2 },
    { seed: 1, nodes: 3, operator: true, features: true },
    { replicas: 3, features: true },
  ] as const;
  for (const flags of rows) assert.equal(conflictOf(flags), undefined);
});
