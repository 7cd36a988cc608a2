import assert from "node:assert/strict";
import type { PeerReport } from "../../peer/mod.ts";
import { nodeFacts, shardFacts } from "../../tests/fixtures/node_facts.ts";
import { clocksOf, peersOf, peerWarningsOf } from "./peers.ts";

function peer(nodeId: number, more: Partial<PeerReport> = {}): PeerReport {
  return {
    nodeId,
    connected: true,
    wallOffsetMs: 3,
    problem: undefined,
    copyAt: undefined,
    ...more,
  };
}

function away(nodeId: number, kind: string, problem: string): PeerReport {
  return peer(nodeId, { connected: false, wallOffsetMs: undefined, problem: { kind, problem } });
}

/** Warnings of node 1 if its shards have these peers. */
function warningsWith(...shards: PeerReport[][]): string[] {
  return peerWarningsOf(nodeFacts(shards.map((peers, id) => shardFacts({ id, peers }))))
    .map(({ code, node_id, message }) => `${code} ${node_id}: ${message}`);
}

Deno.test("peerWarningsOf() says nothing about healthy peers", () => {
  assert.deepEqual(warningsWith([peer(2), peer(3)]), []);
  assert.deepEqual(warningsWith([]), []);
});

Deno.test("peerWarningsOf() blames no clock while a stall can explain an offset", () => {
  const stalled = { wallOffsetMs: -1_800, isSkewNew: true } as const;
  assert.deepEqual(warningsWith([peer(2, stalled), peer(3)]), []);
  assert.deepEqual(warningsWith([peer(2, stalled), peer(3, stalled)]), []);
});

Deno.test("peerWarningsOf() finds the node with the wrong clock, on any node", () => {
  const hour = 3_600_000;
  assert.deepEqual(warningsWith([peer(2, { wallOffsetMs: hour }), peer(3)]), [
    "clock 2: its clock is 1 h 0 m ahead of the other nodes; check the time synchronization",
  ]);
  const own = warningsWith([peer(2, { wallOffsetMs: hour }), peer(3, { wallOffsetMs: hour })]);
  assert.match(own.join(), /^clock 1: its clock is 1 h 0 m behind the other nodes/);
  // Both nodes get the same result.
  const two = nodeFacts([shardFacts({ peers: [peer(2, { wallOffsetMs: hour })] })]);
  assert.deepEqual([...clocksOf(two)], [[1, 0], [2, hour]]);
  const other = nodeFacts([shardFacts({ peers: [peer(1, { wallOffsetMs: -hour })] })], {
    nodeId: 2,
  });
  assert.deepEqual([...clocksOf(other)], [[2, hour], [1, 0]]);
});

Deno.test("peerWarningsOf() contains both versions and both nodes", () => {
  const text =
    "speaks version 4 of the peer protocol, but this node speaks version 3; run the same";
  assert.deepEqual(warningsWith([away(2, "version", text), peer(3)]), [
    "mismatch 2: speaks version 4 of the peer protocol, but node 1 speaks version 3; run the same",
  ]);
  assert.deepEqual(warningsWith([away(2, "unreachable", "can't be reached: refused")]), [
    "unreachable 2: no connection from node 1: it can't be reached: refused",
  ]);
});

Deno.test("peerWarningsOf() reports refused nodes, but no port scans", () => {
  const withStranger = (kind: string) =>
    peerWarningsOf(nodeFacts([shardFacts({ strangerProblem: { kind, problem: "rejected it" } })]));
  assert.deepEqual(withStranger("node").map(({ code }) => code), ["stranger"]);
  assert.deepEqual(withStranger("protocol"), []);
});

Deno.test("peersOf() combines the reports of all shards", () => {
  const copied = peer(2, { copyAt: "10.0.0.9:1" });
  assert.deepEqual(
    peersOf({ shards: [shardFacts({ peers: [peer(2)] }), shardFacts({ peers: [copied] })] }),
    [
      copied,
    ],
  );
  const lost = away(2, "slow", "no response");
  assert.deepEqual(
    peersOf({ shards: [shardFacts({ peers: [lost] }), shardFacts({ peers: [peer(2)] })] }),
    [
      peer(2),
    ],
  );
  assert.match(
    warningsWith([copied]).join(),
    /^copy 2: runs twice with the same data.*10\.0\.0\.9/,
  );
});

Deno.test("peerWarningsOf() says nothing while nodes haven't heard of one that joins", () => {
  const problem = { kind: "refused", problem: "rejects this node", isEarly: true } as const;
  const strangerProblem = { ...problem, kind: "stranger" };
  const peers = [peer(2, { connected: false, problem })];
  assert.deepEqual(peerWarningsOf(nodeFacts([shardFacts({ peers, strangerProblem })])), []);
});
