import assert from "node:assert/strict";
import { type Config, configFromInput } from "./config/mod.ts";
import { memoryBudgetOf } from "./memory_budget.ts";
import { OwnerLimits, WEBHOOKS_MAX } from "./owner_limits.ts";

const cluster = { peers: [1, 2, 3].map((nodeId) => ({ nodeId })) } as unknown as Config["cluster"];

function budgetOf(cores: number) {
  return memoryBudgetOf(configFromInput({ cores }, { cores }), cores * 512 * 2 ** 20);
}

Deno.test("an owner in a cluster may use as much as if three in eight shards were owners", () => {
  const rows = [
    [2, 1],
    [3, 1],
    [4, 1],
    [6, 2],
    [8, 3],
    [9, 3],
    [14, 5],
    [16, 6],
    [32, 12],
  ] as const;
  for (const [cores, divisor] of rows) {
    const budget = budgetOf(cores), limits = new OwnerLimits({ cores, cluster }, Infinity);
    const memory = limits.memoryOf(budget);
    assert.deepEqual(
      [memory.hotBytesMax, memory.foldBytesMax, memory.keptBytesMax, limits.webhooks().most],
      [
        ...[budget.hotBytes, budget.foldBytes, budget.keptBytes].map((all) =>
          Math.floor(all / divisor)
        ),
        Math.ceil(WEBHOOKS_MAX / divisor),
      ],
      `${cores} cores`,
    );
    assert.ok(limits.owners * (memory.replayBytesMax ?? NaN) <= budget.replayBytes);
    // Folds have no shared counter, so all of their heaps must fit beside the hot data.
    const foldBytes = limits.owners * (memory.foldBytesMax ?? NaN);
    assert.ok(foldBytes + budget.hotBytes <= budget.dataBytes, `${cores} cores`);
  }
});

Deno.test("owners share counters if their own limits add up to more than the node's", () => {
  const budget = budgetOf(4), limits = new OwnerLimits({ cores: 4, cluster }, 2);
  const { hotPool, rescueLimit, keptLimit } = limits.memoryOf(budget);
  const { all, hosts } = limits.webhooks();
  assert.deepEqual(
    [hotPool?.bytesMax, rescueLimit?.total, keptLimit?.total, all?.total, hosts?.total],
    [budget.hotBytes, budget.hotBytes, budget.keptBytes, 512, 128],
  );
  for (
    const even of [new OwnerLimits({ cores: 8 }, 2), new OwnerLimits({ cores: 8, cluster }, 2)]
  ) {
    const memory = even.memoryOf(budget);
    assert.deepEqual([memory.hotBytesMax, memory.hotPool], [budget.hotBytes / 2, undefined]);
  }
});
