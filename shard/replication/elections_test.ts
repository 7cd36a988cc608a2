import assert from "node:assert/strict";
import { Elections } from "./elections.ts";

Deno.test("Elections.count() grows with each election, and not when groups come and go", () => {
  const elections = new Elections();
  const count = (...terms: (number | undefined)[]) =>
    elections.count(terms.map((term, id) => {
      const voters = term === undefined ? ["2.b"] : ["1.a"];
      return { id, term: term ?? 9, member: "1.a", voters, learners: [] };
    }));
  assert.equal(count(3, 4, undefined), 7);
  assert.equal(count(3, 5, undefined), 8);
  assert.equal(count(undefined, 5, 9), 8);
  assert.equal(count(3, 5, 10), 9);
});
