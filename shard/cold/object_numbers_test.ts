import assert from "node:assert/strict";
import { mayBeCompressed } from "../../storage/cold/mod.ts";
import { newFormationId } from "../../storage/formation_id.ts";
import { givenGroup } from "../../tests/fixtures/group.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { ObjectNumbers } from "./object_numbers.ts";

Deno.test("ObjectNumbers.allocate() gives copies of a cluster different names", () => {
  const { group } = givenGroup();
  const numbers = new ObjectNumbers(new SimRandom(1));
  const ofCopy = new ObjectNumbers(new SimRandom(2));
  const names = [numbers.allocate(group), numbers.allocate(group), ofCopy.allocate(group)];
  assert.deepEqual(names.map(({ number }) => number), [1, 2, 1]);
  assert.notEqual(names[0]?.term, names[2]?.term);
  for (const { term } of names) assert.ok(term >= 2 ** 32 && Number.isSafeInteger(term));
});

Deno.test("names allow compression at once in a new cluster, and otherwise after the upgrade", () => {
  for (const first of [10, 11]) {
    const { group, turn } = givenGroup();
    const random = new SimRandom(1);
    const numbers = new ObjectNumbers(random, newFormationId(random, first));
    const allowed = () =>
      new Set(Array.from({ length: 99 }, () => mayBeCompressed(numbers.allocate(group))));
    assert.deepEqual(allowed(), new Set([first === 11]));
    turn();
    assert.equal(group.state.commandVersion, first === 11 ? 11 : 1);
    group.propose({ type: "use_version", version: 11 }, () => {});
    turn();
    assert.deepEqual(allowed(), new Set([true]));
  }
});
