import assert from "node:assert/strict";
import { Member, only } from "./testing/member.ts";

Deno.test("the first commit of a term only answers waiting reads while the leader has a lease", () => {
  for (const readLease of [false, true]) {
    const a = new Member({ settings: { readLease } }).lead();
    a.confirm("b", [...a.flush(), ...a.pass(30).flush()]);
    a.raft.readIndex(7, a.nowMs);
    a.hear({ type: "read_index", from: "c", to: "a", term: a.raft.term, id: 1 });
    const responses = only(a.ack("b", a.raft.lastIndex).flush(), "read_index_response");
    assert.deepEqual([a.raft.takeReads().length, responses.length], readLease ? [1, 1] : [0, 0]);
  }
});

Deno.test("a leader has no lease while it hands over, also before its target has caught up", () => {
  const a = new Member({ settings: { readLease: true } }).lead();
  a.flush();
  const heartbeats = a.ack("b", a.raft.lastIndex).pass(30).flush();
  a.confirm("b", heartbeats).confirm("c", heartbeats);
  assert.ok(a.raft.hasLease(a.nowMs));
  assert.equal(a.raft.transferLeadership("c"), undefined);
  assert.ok(!a.raft.hasLease(a.nowMs));
});
