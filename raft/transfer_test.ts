import assert from "node:assert/strict";
import { Member, only, voteRequest } from "./testing/member.ts";
import { SETTINGS, Text } from "./testing/machine.ts";

Deno.test("a leader that leaves hands over to a member that it has heard from lately", () => {
  const a = new Member({ voters: ["a", "b", "c", "d", "e"] }).leadCommitted();
  a.raft.proposeMembership({ voters: ["b", "c", "d", "e"], learners: [] });
  a.flush();
  const last = a.raft.lastIndex;
  // It has the whole log, but then it is down.
  a.ack("b", last);
  const { heartbeatIntervalMs, electionTimeoutMs } = SETTINGS;
  for (let ms = 0; ms <= electionTimeoutMs; ms += heartbeatIntervalMs) {
    const sent = a.pass(heartbeatIntervalMs).flush();
    for (const from of ["c", "d", "e"]) a.confirm(from, sent);
  }
  assert.equal(a.raft.role, "leader");
  for (const from of ["c", "d"]) a.ack(from, last);
  assert.equal(a.raft.role, "follower");
  assert.deepEqual(only(a.flush(), "timeout_now").map(({ to }) => to), ["c"]);
});

Deno.test("a restarted member only joins a transfer if no member of its group uses leases", () => {
  for (const isLeaseFree of [false, true]) {
    const restarted = () => new Member({ term: 1, settings: { readLease: false, isLeaseFree } });
    const voter = restarted().hear(voteRequest("c", 2, 0, 0, true));
    assert.equal(only(voter.flush(), "vote_response").length, isLeaseFree ? 1 : 0);
    const target = restarted().hear({ type: "timeout_now", from: "b", to: "a", term: 1 });
    assert.equal(target.raft.role, isLeaseFree ? "candidate" : "follower");
  }
});

Deno.test("a leader that expects reordering probes if an acknowledgement overtakes a rejection", () => {
  const a = new Member({ settings: { expectsReordering: true } }).leadCommitted();
  for (const text of "xy") {
    a.raft.propose(new Text(text));
    a.flush();
  }
  a.ack("b", 2).flush();
  const rejection = { type: "append_reject", from: "b", to: "a", term: 1 } as const;
  a.hear({ ...rejection, rejected: 2, hintIndex: 1, hintTerm: 1 });
  assert.deepEqual(only(a.flush(), "append").map(({ prevIndex }) => prevIndex), [3]);
});
