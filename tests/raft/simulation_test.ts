/** Runs many seeds of `raft/testing/simulation.ts`. `RAFT_SEED=n` repeats a single one. */

import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { simulateOldDisks } from "../../raft/testing/old_disks.ts";
import { simulate } from "../../raft/testing/simulation.ts";

const SEEDS = isLong ? 200 : 60;
const mayReadEnvironment =
  Deno.permissions.querySync({ name: "env", variable: "RAFT_SEED" }).state === "granted";
const replayed = mayReadEnvironment ? Deno.env.get("RAFT_SEED") : undefined;

function run(seed: number, leaving = false): ReturnType<typeof simulate> {
  try {
    return simulate(seed, {}, leaving);
  } catch (error) {
    throw new Error(
      `seed ${seed} fails; replay: RAFT_SEED=${seed} deno test -A tests/raft/simulation_test.ts`,
      { cause: error },
    );
  }
}

Deno.test("simulate() violates no property of the paper's figure 3, and the cluster recovers from faults", () => {
  if (replayed !== undefined) {
    run(Number(replayed));
    return;
  }
  let snapshots = 0;
  let memberships = 0;
  let leased = 0;
  let confirmed = 0;
  let forwarded = 0;
  let coalesced = 0;
  for (let seed = 0; seed < SEEDS; seed++) {
    const outcome = run(seed);
    snapshots += outcome.snapshots;
    memberships += outcome.memberships;
    leased += outcome.leased;
    confirmed += outcome.confirmed;
    forwarded += outcome.forwarded;
    coalesced += outcome.coalesced;
  }
  for (const count of [snapshots, memberships, leased, confirmed, forwarded, coalesced]) {
    assert.ok(count > SEEDS, "everything is really met");
  }
});

Deno.test("simulate() violates none of them with the library's settings", () => {
  const settings = { readLease: false, isLeaseFree: true, expectsReordering: true };
  let confirmed = 0;
  for (let seed = 0; seed < SEEDS / 2; seed++) confirmed += simulate(seed, settings).confirmed;
  assert.ok(confirmed > SEEDS, "reads are checked");
});

Deno.test("simulate() always has the same result for a seed", () => {
  assert.deepEqual(run(7), run(7));
});

Deno.test("simulate() violates none of them while removed members drop their state", () => {
  let drops = 0;
  // A seed has less than one drop on average.
  for (let seed = 0; seed < SEEDS || (drops <= SEEDS && seed < 2 * SEEDS); seed++) {
    drops += run(seed, true).drops;
  }
  assert.ok(drops > SEEDS, "enough members drop their state");
});

Deno.test("simulateOldDisks() finds no member that removes what it knew to be committed", () => {
  const halted = { lost_elsewhere: 0, lost_here: 0 };
  for (let seed = 0; seed < SEEDS; seed++) {
    const { lost_elsewhere, lost_here } = simulateOldDisks(seed);
    halted.lost_elsewhere += lost_elsewhere;
    halted.lost_here += lost_here;
  }
  assert.ok(halted.lost_elsewhere > SEEDS / 4 && halted.lost_here > SEEDS / 4, "both happen");
});
