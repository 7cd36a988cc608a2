/** The Raft library with the members and records of 0.7.0. Skipped without the git history. */

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { startMember } from "../../raft/library/mod.ts";
import { Group } from "../fixtures/raft_group.ts";
import { LoadedGroup, ROUND_TRIP_MS } from "../fixtures/raft_load.ts";
import { hasRelease, withRelease } from "../releases.ts";

const COMMIT = "d7e7687";
const IDS = ["a", "b", "c"];

const load = (folder: string) => import(pathToFileURL(`${folder}/raft/library/mod.ts`).href);
const old = await hasRelease(COMMIT) ? await withRelease(COMMIT, load, "raft") : undefined;
const options = { ignore: old === undefined };

Deno.test("members of 0.7.0 and new ones share a group and their records", options, async () => {
  for (const oldIds of ["abcd", "abc", "ab", "a", "d", ""]) {
    const group = new Group(), all = [...IDS, "d"];
    for (const id of oldIds) group.releases.set(id, old.startMember);
    for (const id of IDS) await group.start(id, IDS);
    // 0.7.0 lets a member join with the wrong founders. That must not stop it after the upgrade.
    await group.start("d", oldIds.includes("d") ? all : []);
    await group.run(500);
    group.leaderOf("a").changeMembership({ voters: all });
    await group.run(200);
    for (const release of [startMember, old.startMember, startMember]) {
      for (const id of all.toReversed()) {
        group.crash(id);
        group.releases.set(id, release);
        await group.start(id, all);
        await group.run(500);
        group.leaderOf(id).transferLeadership(id);
        await group.run(200);
        assert.deepEqual(group.leaders(), [id]);
        await group.write(id, 4);
      }
    }
    assert.equal(group.history.length, 48);
    for (const { state } of group.running.values()) assert.deepEqual(state.commands, group.history);
  }
});

Deno.test("a transfer to a member of 0.7.0 pauses writes briefly", options, async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const group = new LoadedGroup(seed);
    group.releases.set("c", old.startMember);
    await group.found(IDS);
    if (group.leaders().includes("c")) continue;
    await group.transfer("c");
    assert.deepEqual(group.leaders(), ["c"]);
    assert.ok(Math.max(...group.pausesMs) <= 8 * ROUND_TRIP_MS, `seed ${seed}: ${group.pausesMs}`);
  }
});
