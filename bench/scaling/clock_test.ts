import assert from "node:assert/strict";
import { phaseAfter } from "./clock.ts";

Deno.test("phaseAfter() continues the server's time where the last phase has brought it", () => {
  const slow = phaseAfter({ realStart: 0n, seenStart: 0n, slowdown: 1n }, 1_000n, 10);
  assert.deepEqual(slow, { realStart: 1_000n, seenStart: 1_000n, slowdown: 10n });
  const fast = phaseAfter(slow, 3_000n, 1);
  assert.deepEqual(fast, { realStart: 3_000n, seenStart: 1_200n, slowdown: 1n });
});
