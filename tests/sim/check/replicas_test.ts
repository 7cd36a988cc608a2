import assert from "node:assert/strict";
import type { Group } from "../../../group/mod.ts";
import { type Command, GroupState, newSlab } from "../../../stream/mod.ts";
import { appendOf, createOf, openBucketOf } from "../../fixtures/commands.ts";
import { ReplicaChecker } from "./replicas.ts";

const FORMATION = "f";
const SCRIPT: readonly (() => Command)[] = [
  () => openBucketOf("alpha"),
  () => createOf("alpha/one"),
  () => appendOf("alpha/one", "first;"),
  () => appendOf("alpha/one", "second;"),
];

/** The parts of a group that the checker uses. */
function replica(): Group {
  const state = new GroupState({ group: 0, formation: FORMATION });
  return { id: 0, state } as unknown as Group;
}

function apply(group: Group, from: number, to: number, script = SCRIPT): void {
  for (let index = from; index <= to; index++) {
    const command = script[index - 1];
    if (command !== undefined) group.state.apply(command(), index, index);
  }
}

async function copyOf({ state }: Group): Promise<GroupState> {
  const options = { group: 0, formation: FORMATION, allocate: newSlab };
  return await GroupState.import(state.export(), options);
}

function watched(count: number): { checker: ReplicaChecker; groups: Group[] } {
  const checker = new ReplicaChecker();
  const groups = Array.from({ length: count }, replica);
  for (const group of groups) checker.attach(group, FORMATION);
  return { checker, groups };
}

Deno.test("ReplicaChecker accepts replicas that apply the same log at different times", async () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 2);
  apply(other, 1, 3);
  assert.equal(checker.isCurrent(one), false);
  apply(one, 3, 4);
  apply(other, 4, 4);
  assert.equal(checker.failure, undefined);
  await checker.compare([one, other]);
  assert.equal(checker.applied(0).index, 4);
});

Deno.test("ReplicaChecker finds two commands at an index", () => {
  const { checker, groups } = watched(2);
  for (const [at, group] of groups.entries()) {
    apply(group, 1, 2);
    group.state.apply(appendOf("alpha/one", `${at}`), 3, 3);
  }
  assert.match(String(checker.failure), /two commands at 3/);
});

Deno.test("ReplicaChecker finds a replica that applies other commands", () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 2);
  one.state.apply(appendOf("alpha/one", "x"), 4, 4);
  apply(other, 1, 3);
  assert.match(String(checker.failure), /applies something late at 3/);
});

Deno.test("ReplicaChecker finds a replica with other answers", () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 3);
  // This replica has lost an entry of its log, and applies the others.
  apply(other, 1, 1);
  apply(other, 3, 3);
  assert.match(String(checker.failure), /answers .*stream_not_found/);
});

Deno.test("ReplicaChecker accepts the state of a RaftSnapshot if it matches the log", async () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 3);
  const state = await copyOf(one);
  apply(one, 4, 4);
  other.state = state;
  apply(other, 4, 4);
  assert.equal(checker.failure, undefined);
  await checker.compare([one, other]);
});

Deno.test("ReplicaChecker finds a RaftSnapshot with another state", async () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 4);
  const stranger = replica();
  apply(stranger, 1, 2);
  stranger.state.apply(appendOf("alpha/one", "other;"), 3, 3);
  other.state = await copyOf(stranger);
  assert.match(String(checker.failure), /RaftSnapshot of 3 that is not what the log says/);
});

Deno.test("ReplicaChecker finds a RaftSnapshot that is ahead of all replicas", async () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 2);
  const stranger = replica();
  apply(stranger, 1, 3);
  other.state = await copyOf(stranger);
  assert.match(String(checker.failure), /RaftSnapshot of 3; 2 was applied/);
});

Deno.test("ReplicaChecker.compare() throws if a replica hasn't caught up", async () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  apply(one, 1, 4);
  apply(other, 1, 3);
  await assert.rejects(checker.compare([other]), /is at 3, its reference at 4/);
});

Deno.test("ReplicaChecker finds different states even if all answers are equal", () => {
  const { checker, groups } = watched(2);
  const [one, other] = groups as [Group, Group];
  const script = [
    ...SCRIPT,
    ...Array.from({ length: 60 }, (_, at) => () => {
      return appendOf("alpha/one", `${at};`);
    }),
  ];
  apply(one, 1, script.length, script);
  const stranger = replica();
  other.state.stateHash = () => stranger.state.stateHash();
  apply(other, 1, script.length, script);
  assert.match(String(checker.failure), /at 32 has another state/);
});
