import assert from "node:assert/strict";
import { CallError, type NodeClient } from "./client.ts";
import { askInTurn } from "./round_robin.ts";

/** Three nodes, of which the first is impaired. */
function givenNodes(): NodeClient[] {
  // These are the only members that `askInTurn()` uses.
  return [1, 2, 3].map((id) => ({ id, isFit: () => Promise.resolve(id > 1) }) as NodeClient);
}

Deno.test("askInTurn() spreads requests over the fit nodes", async () => {
  const nodes = givenNodes();
  const asked = await Promise.all(
    nodes.map(() => askInTurn(nodes, ({ id }) => Promise.resolve(id))),
  );
  assert.deepEqual(new Set(asked), new Set([2, 3]));
});

Deno.test("askInTurn() asks an impaired node once the others have failed", async () => {
  const asked: number[] = [];
  await askInTurn(givenNodes(), ({ id }) => {
    asked.push(id);
    const unknown = new CallError("unknown", 424, { code: "outcome_unknown" });
    return id > 1 ? Promise.reject(unknown) : Promise.resolve();
  });
  assert.deepEqual(asked, [2, 3, 1]);
});
