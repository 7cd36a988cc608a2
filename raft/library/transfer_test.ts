import assert from "node:assert/strict";
import { LoadedGroup, ROUND_TRIP_MS } from "../../tests/fixtures/raft_load.ts";
import { isLong } from "../../tests/long.ts";

const SEEDS = isLong ? 300 : 6;
/** Less than a heartbeat interval, so a transfer that waits for any timer exceeds it. */
const PAUSE_MS_MAX = 8 * ROUND_TRIP_MS;

function transferTest(name: string, story: (group: LoadedGroup, ids: string[]) => Promise<void>) {
  for (const ids of [[..."abc"], [..."abcde"]]) {
    Deno.test(`a transfer among ${ids.length} pauses writes briefly ${name}`, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const group = new LoadedGroup(seed);
        await group.found(ids);
        await story(group, ids);
        assert.ok(Math.max(...group.pausesMs) <= PAUSE_MS_MAX, `seed ${seed}: ${group.pausesMs}`);
        assert.equal(group.missedTargets, 0, `seed ${seed}`);
      }
    });
  }
}

transferTest("if messages are reordered", async (group) => {
  for (let i = 0; i < 5; i++) await group.transfer(group.follower());
});

transferTest("at each step of a rolling restart", async (group, ids) => {
  for (const id of ids) {
    if (group.leaders().includes(id)) await group.transfer(group.follower());
    await group.restart(id);
    await group.transfer(id);
  }
});

transferTest("during a membership change", async (group, ids) => {
  for (const id of "xy") await group.start(id, []);
  const target = group.follower();
  group.leader.changeMembership({ voters: [...ids, "x", "y"] });
  await group.transfer(target);
});

transferTest("if the leader is being removed", async (group, ids) => {
  const target = group.follower();
  group.leader.changeMembership({ voters: ids.filter((id) => !group.leaders().includes(id)) });
  await group.transfer(target, { acceptsOther: true });
});
