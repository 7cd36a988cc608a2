import assert from "node:assert/strict";
import { oneOf, optional } from "./layout.ts";

Deno.test("oneOf() reads its texts, and takes any other value for damage", () => {
  const phase = oneOf("open", "closed");
  assert.deepEqual(["open", "closed"].map(phase.read), ["open", "closed"]);
  for (const item of ["Open", "", 0, null, undefined]) {
    assert.throws(() => phase.read(item), /cannot read the state of a group/);
  }
  assert.equal(optional(phase).read(null), undefined);
});
