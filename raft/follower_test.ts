import assert from "node:assert/strict";
import { append, Member, only } from "./testing/member.ts";

const MEMBERSHIP = { voters: ["a", "b", "c"], outgoing: [], learners: [] };

function hearSnapshot(a: Member, index: number, term: number): void {
  a.hear({
    type: "snapshot",
    from: "b",
    to: "a",
    term: 3,
    mark: { index, term, membership: MEMBERSHIP },
  });
}

Deno.test("a RaftSnapshot only commits a follower's own entries if their terms match", () => {
  for (
    const [index, term, installs] of [
      [3, 2, false],
      [4, 2, false],
      [3, 3, true],
      [4, 3, true],
    ] as const
  ) {
    const a = new Member({ term: 2, log: [1, 1, 2, 2] });
    hearSnapshot(a, index, term);
    assert.deepEqual([a.raft.installing, a.raft.lastIndex], [installs, installs ? index : 4]);
  }
});

Deno.test("a follower acknowledges a RaftSnapshot that it doesn't need", () => {
  const a = new Member({ term: 3, log: [1, 1, 2, 2] });
  a.hear(append(3, 4, 2, [], 4)).flush();
  hearSnapshot(a, 3, 2);
  assert.deepEqual(a.flush().map(({ type }) => type), ["append_ack"]);
});

Deno.test("a follower that is full still acknowledges the entries that it has", () => {
  const a = new Member({ term: 2, log: [1, 1, 2, 2] });
  a.raft.acceptEntries(false);
  assert.deepEqual(
    only(a.hear(append(2, 3, 2, [2])).flush(), "append_ack").map(({ match }) => match),
    [4],
  );
});

Deno.test("a follower that is full accepts a new leader's empty entry, but no command", () => {
  const a = new Member({ term: 2, log: [1, 1, 2, 2] });
  a.raft.acceptEntries(false);
  const entries = [{ index: 5, term: 3, kind: "noop" }] as const;
  const from = { from: "b", to: "a", term: 3, prevIndex: 4, prevTerm: 2, commit: 0 };
  a.hear({ type: "append", ...from, entries }).flush();
  assert.equal(a.raft.lastIndex, 5);
  a.hear(append(3, 5, 3, [3])).flush();
  assert.equal(a.raft.lastIndex, 5);
});
