import assert from "node:assert/strict";
import type { Tracer } from "../../io/mod.ts";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import type { CommandResult } from "../../group/mod.ts";
import { encodeResult } from "../../shard/rpc/call_codec.ts";
import { Replicas, type ReplicasOptions } from "../../shard/remote/replicas.ts";
import { Forwarder, type ForwarderOptions } from "./forwarder.ts";

Deno.test("Forwarder traces each call to another node, and what came of it", async () => {
  const spans: string[] = [];
  const tracer: Tracer = {
    begin(name, facts) {
      spans.push(`${name} ${JSON.stringify(facts)}`);
      return { end: (last, failed) => spans.push(`${JSON.stringify(last)} ${failed ?? false}`) };
    },
  };
  const overloaded = encodeResult({ unavailable: "overloaded" });
  const replies = [{ failed: "unanswered" as const }, overloaded];
  const options = {
    nodeId: 1,
    local: {
      groupCount: 8,
      propose: (_: number, __: unknown, done: (result: CommandResult) => void) =>
        done({ unavailable: "not_leader", leader: "2.a" }),
    },
    peers: { call: () => Promise.resolve(replies.shift()) },
    replicas: new Replicas({ groupCount: 8 } as ReplicasOptions),
    clock: new SimClock(),
    log: () => {},
    tracer,
  } as unknown as ForwarderOptions; // the parts that forwarding uses
  const forwarder = new Forwarder(options);
  const submit = () =>
    new Promise<CommandResult>((done) => forwarder.propose(5, appendOf("demo/a", "x"), done));
  assert.deepEqual(await submit(), { unavailable: "outcome_unknown" });
  assert.deepEqual(await submit(), { unavailable: "overloaded" });
  forwarder.close();
  assert.deepEqual(spans, [
    'forward {"ursula.group":5,"ursula.node":2}',
    '{"error.type":"unanswered"} true',
    'forward {"ursula.group":5,"ursula.node":2}',
    `{"ursula.answer.bytes":${overloaded.length}} false`,
  ]);
});

Deno.test("Forwarder looks for the leader again if others name this node, which has left the group", async () => {
  const clock = new SimClock();
  const leaders = ["1.a", "2.a"];
  const peers = {
    nodes: [2],
    peer: () => ({}),
    call: () => Promise.resolve(encodeResult({ ok: "done" })),
  };
  const replicas = new Replicas(
    { groupCount: 8, peers, clock, nodesOf: () => [2] } as unknown as ReplicasOptions, // all it uses
  );
  Object.assign(replicas, {
    ask: () => Promise.resolve({ serves: true, leads: false, leader: leaders.shift() }),
  });
  const local = {
    propose: async (group: number, _: unknown, done: (result: CommandResult) => void) =>
      done({ unavailable: "not_leader", leader: await replicas.findLeader(group) }),
  };
  const forwarder = new Forwarder(
    { nodeId: 1, local, peers, replicas, clock } as unknown as ForwarderOptions, // all it uses
  );
  const beganMs = clock.monotonicMs();
  const result = new Promise((done) => forwarder.propose(5, appendOf("demo/a", "x"), done));
  assert.deepEqual(await clock.until(result), { ok: "done" });
  const ms = clock.monotonicMs() - beganMs;
  assert.ok(ms < 50, `it took ${ms} ms`);
  forwarder.close();
});
