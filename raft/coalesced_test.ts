import assert from "node:assert/strict";
import { append, heartbeat, Member, only, voteRequest } from "./testing/member.ts";
import { SETTINGS, Text } from "./testing/machine.ts";

/** A leader of an idle group, whose followers know that everything is committed. */
function idleLeader(): Member {
  const a = new Member().leadCommitted();
  for (const from of ["b", "c"]) a.confirm(from, a.pass(SETTINGS.heartbeatIntervalMs).flush());
  a.flush();
  return a;
}

/** Members that get a coalesced heartbeat. */
function begin(a: Member): string[] {
  return a.raft.coalesced.begin(a.nowMs).map(({ id }) => id);
}

Deno.test("begin() replaces the heartbeats of an idle group, and its answers renew the lease", () => {
  const a = idleLeader();
  for (let round = 0; round < 50; round++) {
    const sentMs = a.nowMs += SETTINGS.heartbeatIntervalMs;
    assert.deepEqual(begin(a), ["b", "c"]);
    assert.deepEqual(only(a.pass(0).flush(), "heartbeat"), []);
    a.raft.coalesced.confirmed("b", a.raft.term, sentMs, a.nowMs);
    assert.equal(a.raft.hasLease(sentMs + 89), true);
  }
  const sentMs = a.nowMs;
  a.raft.coalesced.confirmed("b", a.raft.term - 1, sentMs + 50, sentMs + 50);
  assert.equal(a.raft.hasLease(sentMs + 90), false, "an answer of another term counts for nothing");
  a.pass(100).pass(100);
  assert.equal(a.raft.role, "follower", "no majority answers");
});

Deno.test("begin() leaves heartbeats to the group while it has something to do", () => {
  const busy = idleLeader();
  begin(busy);
  busy.raft.propose(new Text("x"));
  busy.flush();
  assert.deepEqual(begin(busy), []);
  assert.equal(only(busy.pass(0).flush(), "heartbeat").length, 2, "at once, because none were due");
  const reading = new Member({ settings: { readLease: false } }).leadCommitted();
  reading.raft.readIndex(1, reading.nowMs);
  assert.deepEqual(begin(reading), []);
  const handing = idleLeader();
  handing.raft.transferLeadership("b");
  assert.deepEqual(begin(handing), []);
  assert.deepEqual(begin(new Member()), [], "only leaders send any");
});

Deno.test("begin() includes members that are down, and sends usual heartbeats once they are back", () => {
  const a = idleLeader();
  a.raft.propose(new Text("x"));
  a.flush();
  a.ack("b", a.raft.lastIndex).flush();
  assert.deepEqual(begin(a), [], "c may need the entry again");
  for (let round = 0; round < 6; round++) {
    a.confirm("b", a.pass(SETTINGS.heartbeatIntervalMs).flush());
  }
  assert.deepEqual(begin(a), ["b", "c"]);
  a.raft.coalesced.confirmed("c", a.raft.term, a.nowMs, a.nowMs);
  assert.deepEqual(begin(a), []);
});

Deno.test("hear() confirms for the followed leader and term alone, and withholds the vote", () => {
  const a = new Member().follow(3);
  const { coalesced } = a.raft;
  a.hear(append(3, 0, 0, [3], 1));
  a.flush();
  a.pass(90);
  assert.equal(coalesced.hear("c", 3, 1, a.nowMs), false, "c doesn't lead");
  assert.equal(coalesced.hear("b", 2, 1, a.nowMs), false);
  assert.equal(coalesced.hear("b", 4, 1, a.nowMs), false);
  assert.equal(coalesced.hear("b", 3, 0, a.nowMs), false, "another commit index");
  a.raft.acceptEntries(false);
  assert.equal(coalesced.hear("b", 3, 1, a.nowMs), false, "the leader has to know");
  a.raft.acceptEntries(true);
  assert.equal(coalesced.hear("b", 3, 1, a.nowMs), true);
  a.pass(99).hear(voteRequest("c", 4, 9, 3));
  assert.equal(a.raft.term, 3, "no vote, and no election");
  assert.deepEqual(only(a.flush(), "vote_response"), []);
  a.pass(1).hear(voteRequest("c", 4, 9, 3));
  assert.equal(only(a.flush(), "vote_response")[0]?.granted, true);
  assert.equal(coalesced.hear("b", 3, 1, a.nowMs), false, "it has voted");
});

Deno.test("a follower campaigns one to two election timeouts after the last coalesced heartbeat", () => {
  const a = new Member({ settings: { random: () => 0.9 } }).follow(1);
  for (let round = 0; round < 20; round++) {
    a.pass(20);
    assert.equal(a.raft.coalesced.hear("b", 1, 0, a.nowMs), true);
  }
  const heardMs = a.nowMs;
  while (a.raft.role === "follower") a.pass(1);
  const passedMs = a.nowMs - heardMs;
  assert.ok(passedMs >= 100 && passedMs <= 160, `${passedMs} ms`);
  a.hear(heartbeat(1));
  assert.equal(a.raft.role, "follower");
});
