import assert from "node:assert/strict";
import { GroupState, newSlab } from "./mod.ts";

const options = { group: 0, formation: "f", allocate: newSlab };

Deno.test("the intended size of a group outlasts an export, but not a recovery", async () => {
  const state = new GroupState(options);
  state.apply({ type: "resize", voters: 1, copies: 2 }, 1, 1);
  const copy = await GroupState.import([...state.export()], options);
  assert.deepEqual(copy.intendedSize, { voters: 1, copies: 2 });
  const recovered = { ...options, formation: "g", recoveredFrom: "f" };
  assert.equal((await GroupState.import([...state.export()], recovered)).intendedSize, undefined);
});
