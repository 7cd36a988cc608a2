import assert from "node:assert/strict";
import { type Command, COMMAND_VERSION } from "../stream/mod.ts";
import type { CommandResult } from "./results.ts";
import { CommandVersions } from "./command_versions.ts";

const MEMBERS = ["1.a", "2.b", "3.c"];

/** A leader that applies what it is told to, at once or later. */
class Leader {
  readonly state = { commandVersion: 1 };
  readonly proposed: number[] = [];
  term = 1;
  membership = { voters: MEMBERS, outgoing: [], learners: [] as string[] };
  /** Why it can't propose. */
  failure: CommandResult | undefined;
  #applied: (() => void)[] = [];

  propose(command: Command, done: (result: CommandResult) => void): void {
    if (this.failure !== undefined) return done(this.failure);
    assert.equal(command.type, "use_version");
    const { version } = command as Extract<Command, { type: "use_version" }>;
    this.proposed.push(version);
    this.#applied.push(() => {
      this.state.commandVersion = Math.max(this.state.commandVersion, version);
      done({ ok: "done" });
    });
  }

  apply(): void {
    for (const apply of this.#applied.splice(0)) apply();
  }

  status() {
    return this;
  }
}

function supporting(...versions: number[]) {
  return (member: string) => versions[MEMBERS.indexOf(member)] ?? 1;
}

Deno.test("prepare() begins a version once for each term, if all members support it", () => {
  const rows: [string, CommandVersions, number[]][] = [
    ["all support it", new CommandVersions(supporting(2, 2, 3)), [2]],
    ["one does not", new CommandVersions(supporting(2, 1, 2)), []],
    ["the cluster began with it", new CommandVersions(supporting(2, 2, 2), () => 2), [2]],
    ["it began with a newer one", new CommandVersions(supporting(3, 2, 3), () => 3), [2]],
    ["a newer one needs an operator", new CommandVersions(supporting(3, 3, 3), () => 2), [2]],
    ["an older release formed the cluster", new CommandVersions(supporting(2, 2, 2), () => 1), []],
  ];
  for (const [what, versions, proposed] of rows) {
    const leader = new Leader();
    for (let count = 0; count < 3; count++) {
      assert.equal(versions.prepare(1, leader, leader), undefined);
    }
    assert.deepEqual(leader.proposed, proposed, what);
    leader.term++;
    versions.prepare(1, leader, leader);
    assert.deepEqual(leader.proposed, [...proposed, ...proposed], `${what}, in the next term`);
    leader.apply();
    versions.prepare(1, leader, leader);
    assert.equal(leader.proposed.length, 2 * proposed.length, `${what}, and is in use`);
  }
});

Deno.test("prepare() returns why it can't propose, and tries again next time", () => {
  const versions = new CommandVersions();
  const leader = new Leader();
  const failure = leader.failure = { unavailable: "overloaded" };
  assert.equal(versions.prepare(1, leader, leader), failure);
  leader.failure = undefined;
  assert.equal(versions.prepare(1, leader, leader), undefined);
  assert.deepEqual(leader.proposed, [COMMAND_VERSION]);
});

Deno.test("use() begins a version that an operator asks for, unless a member is outdated", async () => {
  const versions = new CommandVersions(supporting(3, 3, 2), () => 1);
  const leader = new Leader();
  assert.deepEqual(await versions.use(3, true, leader), { used: 1, outdated: ["3.c"] });
  assert.deepEqual(await versions.use(2, false, leader), { used: 1, outdated: [] });
  leader.membership.learners.push("4.d");
  assert.deepEqual(await versions.use(2, true, leader), { used: 1, outdated: ["4.d"] });
  leader.membership.learners.pop();
  assert.deepEqual(leader.proposed, []);

  const used = versions.use(2, true, leader);
  // From now on, nobody can join who does not know the entry.
  const change = { voters: MEMBERS, learners: ["4.d"] };
  assert.deepEqual(versions.outdated(1, leader.membership, change), ["4.d"]);
  leader.apply();
  assert.deepEqual(await used, { used: 1, outdated: [] });
  assert.deepEqual(await versions.use(2, true, leader), { used: 2, outdated: [] });
  assert.deepEqual(leader.proposed, [2]);
  leader.failure = { unavailable: "not_leader" };
  assert.deepEqual(await new CommandVersions().use(COMMAND_VERSION + 1, true, leader), {
    used: 2,
    outdated: MEMBERS,
  });
  assert.deepEqual(await versions.use(2, true, leader), { used: 2, outdated: [] });
});

Deno.test("awaitsOperator() is true when only an operator can begin what all members support", () => {
  const { membership } = new Leader();
  const awaits = (versions: number[], unasked: number, used: number) =>
    new CommandVersions(supporting(...versions), () => unasked).awaitsOperator(used, membership);
  assert.equal(awaits([2, 2, 2], 1, 1), true);
  assert.equal(awaits([2, 2, 2], 1, 2), false, "the upgrade is finished");
  assert.equal(awaits([2, 2, 1], 1, 1), false, "a node is old");
  assert.equal(awaits([2, 2, 2], 2, 1), false, "the next command begins it");
  assert.equal(awaits([3, 3, 4], 2, 2), true);
});

Deno.test("prepare() refuses a command until the group may use its version", async () => {
  const refusal = { refused: "upgrade_unfinished" };
  const rows = [
    [[6, 6, 6], 5, refusal],
    [[6, 5, 6], 6, refusal],
    [[6, 6, 6], 6, undefined],
  ] as const;
  for (const [supported, unasked, result] of rows) {
    const leader = new Leader();
    const versions = new CommandVersions(supporting(...supported), () => unasked);
    assert.deepEqual(versions.prepare(6, leader, leader), result);
    assert.deepEqual(leader.proposed, [result ? 5 : 6]);
    assert.equal(versions.prepare(5, leader, leader), undefined);
  }
  const leader = new Leader(), versions = new CommandVersions(supporting(6, 6, 6), () => 5);
  const used = versions.use(6, true, leader);
  assert.equal(versions.prepare(6, leader, leader), undefined, "it follows `use_version`");
  leader.apply();
  await used;
});

Deno.test("outdated() keeps out a member that lacks the version of the group's next command", () => {
  const { membership } = new Leader(), change = { voters: MEMBERS, learners: ["4.d"] };
  const outdated = (unasked: number) =>
    new CommandVersions(supporting(2, 2, 2), () => unasked).outdated(1, membership, change);
  assert.deepEqual([outdated(1), outdated(2)], [[], ["4.d"]]);
});
