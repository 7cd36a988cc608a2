/** The Raft library with earlier releases. Skipped without the git history. */

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { startMember } from "../../raft/library/mod.ts";
import { Group } from "../fixtures/raft_group.ts";
import { hasRelease, PREVIOUS, withRelease } from "../releases.ts";

/** 0.7.0, whose records don't name the founders of their group. */
const WITHOUT_FOUNDERS = "d7e7687";
const FOUNDERS = ["a", "b", "c"], ALL = [...FOUNDERS, "d"];

/** Adds a test that gets the `startMember()` of a release. */
async function releaseTest(
  name: string,
  commit: string,
  body: (old: typeof startMember) => Promise<void>,
): Promise<void> {
  const load = (folder: string) => import(pathToFileURL(`${folder}/raft/library/mod.ts`).href);
  const old = await hasRelease(commit) ? await withRelease(commit, load, "raft") : undefined;
  Deno.test({ name, ignore: old === undefined, fn: () => body(old.startMember) });
}

/** Founds a group, and adds the member `d`, which starts with the list `voters`. */
async function grow(group: Group, voters: readonly string[]): Promise<void> {
  for (const id of FOUNDERS) await group.start(id, FOUNDERS);
  await group.start("d", voters);
  await group.run(500);
  group.leaderOf("a").changeMembership({ voters: ALL });
  await group.run(200);
}

/** Has a member lead, and write four commands. */
async function lead(group: Group, id: string): Promise<void> {
  await group.run(500);
  group.leaderOf(id).transferLeadership(id);
  await group.run(200);
  assert.deepEqual(group.leaders(), [id]);
  await group.write(id, 4);
}

function assertHistory({ history, running }: Group, length: number): void {
  assert.equal(history.length, length);
  for (const { state } of running.values()) assert.deepEqual(state.commands, history);
}

await releaseTest("the records of 0.7.0 open, and take writes", WITHOUT_FOUNDERS, async (old) => {
  const group = new Group();
  for (const id of ALL) group.releases.set(id, old);
  // 0.7.0 lets a member join with the wrong founders. That must not stop it after the upgrade.
  await grow(group, ALL);
  await lead(group, "d");
  for (const id of ALL) group.crash(id);
  group.releases.clear();
  for (const id of ALL) await group.start(id, ALL);
  for (const id of ALL) await lead(group, id);
  assertHistory(group, 20);
});

await releaseTest(
  "members of the last release and new ones share a group and their records",
  PREVIOUS.commit,
  async (old) => {
    for (const oldIds of ["abcd", "abc", "ab", "a", "d", ""]) {
      const group = new Group();
      for (const id of oldIds) group.releases.set(id, old);
      await grow(group, []);
      for (const release of [startMember, old, startMember]) {
        for (const id of ALL.toReversed()) {
          group.crash(id);
          group.releases.set(id, release);
          await group.start(id, ALL);
          await lead(group, id);
        }
      }
      assertHistory(group, 48);
    }
  },
);
