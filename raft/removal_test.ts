import assert from "node:assert/strict";
import type { Message, SnapshotMark } from "./mod.ts";
import { Text } from "./testing/machine.ts";
import { append, Member, only, voteRequest } from "./testing/member.ts";

const ELECTION_MS = 100;

/** Position 5 of term 2, with a membership without a. */
const MARK: SnapshotMark = {
  index: 5,
  term: 2,
  membership: { voters: ["b", "c", "d"], outgoing: [], learners: [] },
};

/** Tells a that it was removed. */
function removal(mark = MARK, complete = true): Message<Text> {
  return { type: "membership_response", from: "b", to: "a", term: 2, mark, complete };
}

/** A member with a log up to index 4 that was removed and has dropped it. */
function dropped(): Member {
  const a = new Member({ term: 2, votedFor: "b", log: [1, 1, 2, 2] });
  a.pass(ELECTION_MS).hear(removal());
  assert.deepEqual(a.machine.leave(), { ...MARK, dropped: true });
  a.flush();
  return a;
}

Deno.test("a member without a leader asks whether it was removed, and then whom it learns of", () => {
  const a = new Member({ log: [1] });
  const asked = () => only(a.flush(), "membership_request").map(({ to }) => to);
  for (let ms = 0; ms < 9 * ELECTION_MS; ms += 10) a.pass(10);
  assert.deepEqual(asked(), []);
  for (let ms = 0; ms < 2 * ELECTION_MS; ms += 10) a.pass(10);
  assert.deepEqual(asked(), ["b", "c"]);
  a.hear(removal(MARK, false));
  assert.equal(a.raft.leaving, undefined, "some voter may need its data");
  assert.deepEqual(asked(), ["b", "c", "d"]);
  a.raft.tellMembers(["e"]);
  for (let ms = 0; ms < 11 * ELECTION_MS; ms += 10) a.pass(10);
  assert.deepEqual(asked(), ["b", "c", "e", "d"]);
});

Deno.test("a leader lets a removed member go once all voters have its removal", () => {
  const a = new Member({ voters: ["a", "b", "c", "d"] }).leadCommitted();
  a.raft.proposeMembership({ voters: ["a", "b", "c"], learners: [] });
  a.flush();
  const index = a.raft.lastIndex;
  a.ack("b", index).flush();
  a.machine.apply();
  const result = () => {
    a.hear({ type: "membership_request", from: "d", to: "a", term: 1 });
    return only(a.flush(), "membership_response").map(({ complete }) => complete);
  };
  assert.deepEqual(result(), [false]);
  a.ack("c", index);
  assert.deepEqual(result(), [true]);
  a.hear({ type: "membership_request", from: "c", to: "a", term: 1 });
  assert.deepEqual(only(a.flush(), "membership_response"), [], "c is a member");
});

Deno.test("a removed member keeps a log that is newer than its removal", () => {
  const a = new Member({ term: 2, log: [1, 1, 2, 2, 2, 2] });
  a.hear(removal());
  assert.equal(a.raft.leaving, undefined);
});

Deno.test("a member without its state judges votes by where its log ended, also after a restart", () => {
  const a = dropped();
  const restarted = new Member({ disk: a.machine.crash(0, undefined) });
  for (const member of [a, restarted]) {
    assert.equal(member.raft.term, 2);
    member.pass(5 * ELECTION_MS);
    const granted = (request: Message<Text>) =>
      only(member.hear(request).flush(), "vote_response").map(({ granted }) => granted);
    assert.deepEqual(granted(voteRequest("c", 2, 9, 2)), [false], "it has voted for b");
    assert.deepEqual(granted(voteRequest("c", 3, 4, 2)), [false], "the log is older");
    assert.deepEqual(granted(voteRequest("c", 4, 5, 2)), [true]);
    assert.equal(member.raft.campaign(), false);
  }
});

Deno.test("a member without its state takes no entries, but a RaftSnapshot", () => {
  const a = dropped();
  const requests = (message: Message<Text>) =>
    only(a.hear(message).flush(), "snapshot_request").map(({ index }) => index);
  assert.deepEqual(requests(append(2, 5, 2, [2])), [5]);
  const snapshot = (index: number) =>
    ({ type: "snapshot", from: "b", to: "a", term: 2, mark: { ...MARK, index } }) as const;
  assert.deepEqual(requests(snapshot(4)), [5]);
  assert.ok(a.raft.dropped);
  assert.deepEqual(requests(snapshot(5)), []);
  assert.ok(!a.raft.dropped);
  assert.deepEqual(only(a.hear(append(2, 5, 2, [2])).flush(), "append_ack").at(-1)?.match, 6);
});

Deno.test("a leader that removes itself only takes commands that it can still commit", () => {
  const a = new Member().leadCommitted();
  a.raft.proposeMembership({ voters: ["b", "c", "d"], learners: [] });
  const commit = () => {
    const index = a.raft.lastIndex;
    a.flush();
    for (const id of ["b", "c"]) a.ack(id, index).flush();
  };
  assert.ok("index" in a.raft.propose(new Text("joint")));
  commit();
  assert.equal(a.raft.role, "leader");
  assert.ok("refused" in a.raft.propose(new Text("late")));
  commit();
  assert.equal(a.raft.role, "follower");
  assert.equal(a.raft.status().commitIndex, a.raft.lastIndex);
});

/** What a member tells `from` about dropping its data. */
function permissionsOf(a: Member, from = "d"): boolean[] {
  a.hear({ type: "membership_request", from, to: "a", term: a.raft.term });
  return only(a.flush(), "membership_response").map(({ complete }) => complete);
}

Deno.test("only a leader whose membership is applied lets a removed member drop its data", () => {
  assert.deepEqual(permissionsOf(new Member({ log: [1] }).follow(1)), [false], "a follower");
  assert.deepEqual(permissionsOf(new Member().lead()), [false], "nothing committed in its term");
  assert.deepEqual(permissionsOf(new Member({ voters: [] })), [], "an empty node knows nothing");
  const a = new Member().leadCommitted();
  assert.deepEqual(permissionsOf(a), [true]);
  a.raft.proposeMembership({ voters: ["a", "b", "c"], learners: ["e"] });
  a.flush();
  for (const id of ["b", "c"]) a.ack(id, a.raft.lastIndex).flush();
  assert.deepEqual([permissionsOf(a), permissionsOf(a, "e")], [[false], []]);
  a.machine.apply();
  assert.deepEqual(permissionsOf(a), [true]);
  a.follow(a.raft.term + 1);
  assert.deepEqual(permissionsOf(a), [false], "a former leader");
});

Deno.test("a member that has dropped its data passes its permission on, and asks nobody", () => {
  const a = dropped();
  a.hear({ type: "membership_request", from: "e", to: "a", term: 2 });
  const [response] = only(a.flush(), "membership_response");
  assert.deepEqual([response?.complete, response?.mark.index], [true, MARK.index]);
  assert.deepEqual(a.pass(20 * ELECTION_MS).hear(removal({ ...MARK, index: 9 })).flush(), []);
  assert.equal(a.raft.leaving, undefined);
});

Deno.test("a member keeps its data if it leads, is still a member, or has committed more", () => {
  const leader = new Member({ term: 1 }).leadCommitted().hear(removal());
  const member = new Member({ term: 2 }).hear(
    removal({ ...MARK, membership: { ...MARK.membership, learners: ["a"] } }),
  );
  const committed = new Member({ term: 2, log: [1, 1, 1, 1, 1] });
  committed.hear(append(2, 5, 1, [], 5)).flush();
  assert.equal(
    committed.raft.needsSnapshot({ ...MARK, index: 9, terms: [{ index: 4, term: 2 }] }),
    false,
  );
  assert.equal(committed.hear(removal()).raft.halted, "lost_elsewhere");
  assert.equal(committed.raft.needsSnapshot({ ...MARK, index: 9 }), false);
  for (const { raft } of [leader, member, committed]) {
    assert.deepEqual([raft.leaving, raft.drop()], [undefined, false]);
  }
});

Deno.test("a member installs no RaftSnapshot that is older than its log or its removal", () => {
  const needs = ({ raft }: Member, index: number, term = 2) =>
    raft.needsSnapshot({ ...MARK, index, term });
  const a = new Member({ term: 2, log: [1, 1, 2, 2] });
  a.hear(append(2, 4, 2, [], 3)).flush();
  assert.deepEqual([needs(a, 3), needs(a, 4)], [false, true]);
  a.hear(removal());
  assert.deepEqual([needs(a, 5), needs(a, 6)], [false, true]);
  assert.ok(a.raft.drop());
  assert.deepEqual([needs(a, 9, 1), needs(a, 5)], [false, true]);
});

Deno.test("a leader no longer counts the log of a member that has dropped its data", () => {
  const a = new Member().leadCommitted();
  for (const from of ["b", "e"]) {
    a.hear({ type: "snapshot_request", from, to: "a", term: a.raft.term, index: 1 });
  }
  assert.deepEqual(["b", "c"].map((id) => a.raft.caughtUp(id, 0)), [false, true]);
});

Deno.test("a removal can raise a member's term, but never lowers it", () => {
  for (const [before, after] of [[1, 2], [7, 7]]) {
    const { raft } = new Member({ term: before, log: [1] }).hear(removal());
    assert.deepEqual([raft.leaving?.index, raft.term], [MARK.index, after]);
  }
});
