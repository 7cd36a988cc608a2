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
