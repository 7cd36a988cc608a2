import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import { GroupState } from "../../stream/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SAVEPOINT_LEASE_MS, Savepoints } from "./savepoints.ts";

const newState = () => new GroupState({ group: 0, formation: "f0000000" });

function given() {
  const clock = new SimClock(), replica = { id: 0, state: newState() };
  // A savepoint uses no other part of its group.
  return { clock, replica, group: replica as Group, savepoints: new Savepoints(clock) };
}

Deno.test("a savepoint lasts while it is renewed, and a renewal doesn't bring it back", async () => {
  const { clock, group, savepoints } = given();
  savepoints.change(group, "a", "begin");
  await clock.run(SAVEPOINT_LEASE_MS - 1);
  savepoints.change(group, "a", "renew");
  await clock.run(SAVEPOINT_LEASE_MS - 1);
  assert.ok(savepoints.get(group, "a", 0));
  await clock.run(2);
  savepoints.change(group, "a", "renew");
  assert.deepEqual(
    [savepoints.get(group, "a", 0), group.state.cursorSets.savepoints.size],
    [undefined, 0],
  );
});

Deno.test("a savepoint is of no use if it began too late, or belongs to a replaced state", () => {
  const { replica, group, savepoints } = given();
  replica.state.index = 7;
  savepoints.change(group, "a", "begin");
  assert.deepEqual(
    [savepoints.get(group, "a", 7)?.index, savepoints.get(group, "a", 6)],
    [7, undefined],
  );
  replica.state = newState();
  assert.equal(savepoints.get(group, "a", 7), undefined);
});
