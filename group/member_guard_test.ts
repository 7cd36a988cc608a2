import assert from "node:assert/strict";
import type { GroupSize } from "../stream/mod.ts";
import type { Group } from "./group.ts";
import { MemberGuard } from "./member_guard.ts";
import { type GroupOptions, SILENT_MS_MAX } from "./options.ts";

const LAST_INDEX = 1_000;

/** What the leader, member 1, knows of another member. By default, it keeps up. */
interface Other {
  silentMs?: number;
  match?: number;
  isGone?: boolean;
  hasObjects?: boolean;
}

const SILENT: Other = { silentMs: SILENT_MS_MAX + 1 };
const BEHIND: Other = { match: 1 };
const GONE: Other = { isGone: true };

const size = (voters: number, copies = voters): GroupSize => ({ voters, copies });
const members = (voters: number[], learners: number[] = []) => ({
  voters: voters.map(String),
  learners: learners.map(String),
});

/** A guard, with the parts of a group that it reads. */
function given(voters: number[], learners: number[] = [], others: Record<string, Other> = {}) {
  const membership = members(voters, learners), time = { ms: 100_000 }, proposed: unknown[] = [];
  const progress = (id: string) => ({ id, silentMs: 0, match: LAST_INDEX, ...others[id] });
  const state: { intendedSize?: GroupSize } = {};
  const group = {
    leads: true,
    state,
    core: {
      term: 1,
      membership,
      caughtUp: (id: string, lag: number) => progress(id).match + lag >= LAST_INDEX,
    },
    status: () => ({
      id: "1",
      membership,
      lastIndex: LAST_INDEX,
      others: [...membership.voters, ...membership.learners].filter((id) => id !== "1").map(
        progress,
      ),
    }),
    propose: (command: unknown) => proposed.push(command),
  };
  const options = {
    clock: { monotonicMs: () => time.ms },
    isGone: (id: string) => others[id]?.isGone ?? false,
    hasObjects: (_group: unknown, id: string) => others[id]?.hasObjects ?? true,
  };
  const guard = new MemberGuard(group as unknown as Group, options as unknown as GroupOptions);
  const change = (next: typeof membership) => {
    guard.record(next);
    Object.assign(membership, next);
  };
  return { guard, group, state, time, proposed, change };
}

Deno.test("MemberGuard counts no member as complete that is silent, behind or gone", () => {
  const rows: [Other, boolean][] = [
    [{}, true],
    [{ silentMs: SILENT_MS_MAX }, true],
    [SILENT, false],
    [BEHIND, false],
    [GONE, false],
  ];
  for (const [other, isComplete] of rows) {
    const { guard } = given([1, 2, 3], [4], { 4: other }), what = JSON.stringify(other);
    assert.equal(guard.allows(members([1, 2, 4])), isComplete, what);
    assert.equal(given([1, 2, 4], [], { 4: other }).guard.mayDrop("3"), isComplete, what);
  }
  assert.equal(given([1, 2, 3]).guard.allows(members([1, 2, 9])), false, "never heard from");
});

Deno.test("MemberGuard only counts a learner that also has the cold objects", () => {
  const others = { 3: { hasObjects: false } };
  assert.equal(given([1, 2], [3]).guard.mayDrop("4"), true);
  assert.equal(given([1, 2], [3], others).guard.mayDrop("4"), false);
  assert.equal(given([1, 2, 3], [], others).guard.mayDrop("4"), true);
});

Deno.test("allows() assumes that a member which goes had everything, unless it is gone", () => {
  for (const other of [{}, SILENT, BEHIND, GONE]) {
    assert.equal(given([1, 2, 3], [], { 3: other }).guard.allows(members([1, 2])), other === GONE);
  }
});

Deno.test("allows() replaces a silent voter, but no other one meanwhile", () => {
  assert.equal(given([1, 2, 3], [4], { 2: SILENT }).guard.allows(members([1, 3, 4])), true);
  assert.equal(given([1, 2, 3], [4], { 2: SILENT }).guard.allows(members([1, 2, 4])), false);
});

Deno.test("allows() keeps the number of voters, and that of copies", () => {
  assert.equal(given([1, 2, 3]).guard.allows(members([1, 2], [3])), false);
  assert.equal(given([1], [2]).guard.allows(members([1])), false);
  assert.equal(given([1, 2, 3], [4]).guard.allows(members([1, 2, 3])), true);
});

Deno.test("allows() takes a higher aim from its caller, but a lower one only from the log", () => {
  const { guard, state } = given([1, 2, 3]);
  assert.equal(guard.allows(members([1]), size(1)), false);
  state.intendedSize = size(1);
  assert.equal(guard.allows(members([1])), true);
  assert.equal(guard.allows(members([1]), size(3, 1)), false);
  assert.equal(guard.allows(members([1]), size(1, 3)), false);
});

Deno.test("a learner only counts as empty for the leader that added it, until it has the log", () => {
  const learner = { match: LAST_INDEX - 1 };
  const { guard, group, change } = given([1], [], { 3: learner });
  change(members([1], [3]));
  change(members([1], [2, 3]));
  assert.equal(guard.allows(members([1], [2])), true);
  learner.match++;
  assert.equal(guard.allows(members([1], [2])), false);
  learner.match--;
  group.core.term++;
  assert.equal(guard.allows(members([1], [2])), false);
});

Deno.test("a former voter, or an earlier leader's learner, doesn't count as empty", () => {
  const { guard, change } = given([1], [2], { 2: BEHIND, 3: BEHIND });
  change(members([1], [2, 3]));
  assert.equal(guard.allows(members([1], [3])), false);
  change(members([1, 3], [2]));
  change(members([1], [2, 3]));
  assert.equal(guard.allows(members([1], [2])), false);
});

Deno.test("record() logs the size before the first change, and then only a larger one", () => {
  const { guard, state, proposed } = given([1, 2, 3]), next = members([1, 2, 3], [4]);
  guard.record(next);
  state.intendedSize = size(3);
  for (const aim of [undefined, size(1), size(3, 4), size(5, 3)]) guard.record(next, aim);
  const sizes = [size(3), size(3, 4), size(5, 3)];
  assert.deepEqual(proposed, sizes.map((one) => ({ type: "resize", ...one })));
});

Deno.test("intended is the larger of the log's size and the plan, or follows from the members", () => {
  assert.deepEqual(given([1, 2]).guard.intended, size(2));
  assert.deepEqual(given([1], [2]).guard.intended, size(1, 2));
  assert.deepEqual(given([1, 2, 3, 4, 5]).guard.recorded, size(5));
  const { guard, group, state } = given([1, 2], [3]);
  assert.deepEqual([guard.intended, guard.isPlanTooSmall], [size(3), false]);
  guard.notePlan(size(5), []);
  assert.deepEqual([guard.intended, guard.isPlanTooSmall], [size(5), false]);
  state.intendedSize = size(2);
  guard.notePlan(size(1), []);
  assert.deepEqual([guard.intended, guard.isPlanTooSmall], [size(2), true]);
  group.leads = false;
  assert.deepEqual([guard.intended, guard.isPlanTooSmall], [size(2), false]);
});

Deno.test("blockedRemovals names a removed replica after 5 s, for as long as it keeps asking", () => {
  const other = { ...SILENT }, { guard, time } = given([1, 2, 3], [], { 3: other });
  const askAfter = (ms: number) => {
    time.ms += ms;
    guard.mayDrop("4");
    return guard.blockedRemovals;
  };
  assert.deepEqual([0, 4_999, 1].map(askAfter), [[], [], ["4"]]);
  time.ms += 12_000;
  assert.deepEqual(guard.blockedRemovals, []);
  assert.deepEqual([0, 5_000].map(askAfter), [[], ["4"]]);
  other.silentMs = 0;
  assert.deepEqual(askAfter(0), []);
});

Deno.test("blockedRemovals names the members that stay against the plan, until they are removed", () => {
  const { guard, group, time, change } = given([1, 2, 3], [4]);
  guard.notePlan(size(1), ["2", "3", "4"]);
  time.ms += 5_000;
  change(members([1, 2], [4]));
  assert.deepEqual(guard.blockedRemovals, ["2", "4"]);
  group.leads = false;
  assert.deepEqual(guard.blockedRemovals, []);
});
