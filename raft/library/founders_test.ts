import assert from "node:assert/strict";
import { Group } from "../../tests/fixtures/raft_group.ts";

const IDS = ["a", "b", "c"];
/** Keeps a stranger's commands out of the history that the group is checked against. */
const APART = { stateMachine: { apply: () => 0, snapshot: () => "", restore() {} } };

async function givenGroup(): Promise<Group> {
  const group = new Group();
  for (const id of IDS) await group.start(id, [id, ...IDS.filter((other) => other !== id)]);
  await group.run(500);
  await group.write("a", 30);
  return group;
}

/** Checks that `stranger` stops, while the group of `witness` keeps its leader and term. */
async function assertStopsAlone(group: Group, stranger: string, witness: string): Promise<void> {
  const member = group.member(stranger), before = group.member(witness).status();
  const closed = assert.rejects(member.closed, /different groups named "test".*empty storage/);
  await group.run(500);
  assert.deepEqual(await Promise.race([member.read(() => 1), "still running"]), {
    status: "failed",
    reason: "closed",
    leader: undefined,
  });
  await closed;
  await group.write(witness);
  const { leader, term } = group.member(witness).status();
  assert.deepEqual([leader, term], [before.leader, before.term]);
}

for (const founders of ["d", "def", "ade", "abd", "abcd"]) {
  Deno.test(`an added member with the founders ${[...founders]} stops`, async () => {
    for (const added of [{ voters: IDS, learners: ["d"] }, { voters: [...IDS, "d"] }]) {
      const group = await givenGroup();
      const strangers = [...founders].filter((id) => !IDS.includes(id));
      // If they can elect a leader, each restart raises their term.
      for (const voters of [[...founders], [], []]) {
        for (const id of strangers) {
          group.crash(id);
          await group.start(id, voters, APART);
        }
        await group.run(250);
      }
      const records = structuredClone(group.disks.get("d"));
      group.leaderOf("a").changeMembership(added);
      await assertStopsAlone(group, "d", "a");
      assert.equal(group.leaderOf("a").status().lag.get("d"), Infinity);
      assert.deepEqual(group.disks.get("d"), records);
    }
  });
}

Deno.test("a founder that ran alone stops, even if it adds the others", async () => {
  for (const learners of [[], ["a", "b"]]) {
    const group = new Group();
    for (const id of "ab") await group.start(id, IDS);
    await group.run(500);
    const { member } = await group.start("c", ["c"], APART);
    await member.propose("trial");
    await member.changeMembership({ voters: ["c"], learners });
    await assertStopsAlone(group, "c", "a");
  }
});

Deno.test("a founder with the storage of an abandoned group stops", async () => {
  const group = new Group();
  for (const id of "cx") await group.start(id, ["c", "x"], APART);
  await group.run(500);
  for (const id of "cx") group.crash(id);
  for (const id of "ab") await group.start(id, IDS);
  await group.run(500);
  await group.start("c", IDS, APART);
  await assertStopsAlone(group, "c", "a");
});

Deno.test("a member that has joined remembers the founders after they have left", async () => {
  // It joins from the log, or from a snapshot.
  for (const snapshotAfterBytes of [1e6, 200]) {
    const group = new Group();
    await group.start("a", ["a"], { snapshotAfterBytes });
    await group.write("a", 30);
    await group.start("x", [], { snapshotAfterBytes });
    group.member("a").changeMembership({ voters: ["x"] });
    await group.run(300);
    for (const id of "ax") group.crash(id);
    await group.start("x", ["x"]);
    await group.write("x");
    await group.start("d", ["d"], APART);
    const { state } = await group.start("a", []);
    group.member("x").changeMembership({ voters: ["x"], learners: ["a", "d"] });
    await assertStopsAlone(group, "d", "x");
    assert.deepEqual(state.commands, group.history);
  }
});

Deno.test("receive() reports other founders if the group never gets a leader", async () => {
  const group = new Group();
  await group.start("a", ["a", "b"]);
  await group.start("b", IDS);
  await assert.rejects(group.run(1000), { name: "TypeError", message: /different groups/ });
});
