import assert from "node:assert/strict";
import type { CommandResult } from "../../group/mod.ts";
import type { Tracer } from "../../io/mod.ts";
import { Leaders, Replicas, sharedLeaders } from "../../shard/mod.ts";
import type { ReplicasOptions } from "../../shard/remote/replicas.ts";
import { encodeResult } from "../../shard/rpc/call_codec.ts";
import { givenCluster } from "../../tests/fixtures/cluster.ts";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { Router } from "./router.ts";

Deno.test("each call of a command to another node is traced, with what came of it", async () => {
  const spans: string[] = [];
  const tracer: Tracer = {
    begin(name, facts) {
      spans.push(`${name} ${JSON.stringify(facts)}`);
      return { end: (last, failed) => spans.push(`${JSON.stringify(last)} ${failed ?? false}`) };
    },
  };
  const given = givenCluster(3, tracer), overloaded = { unavailable: "overloaded" } as const;
  const submit = () => given.clock.until(given.node(1).cluster.submit(3, appendOf("demo/a", "x")));
  given.elect(2);
  given.node(2).groups.failure = overloaded;
  given.fates.set(2, "lost");
  assert.deepEqual(await submit(), { unavailable: "outcome_unknown" });
  given.fates.clear();
  assert.deepEqual(await submit(), overloaded);
  assert.deepEqual(spans, [
    'forward {"ursula.group":3,"ursula.node":2}',
    '{"error.type":"unanswered"} true',
    'forward {"ursula.group":3,"ursula.node":2}',
    `{"ursula.answer.bytes":${encodeResult(overloaded).length}} false`,
  ]);
});

Deno.test("Router looks for the leader again if others name this node, which has left the group", async () => {
  const clock = new SimClock();
  const named = ["1.a", "2.a"];
  const peers = { nodes: [2], peer: () => ({}) };
  const replicas = new Replicas(
    { peers, clock, nodesOf: () => [2] } as unknown as ReplicasOptions, // all it uses
  );
  Object.assign(replicas, {
    ask: () => Promise.resolve({ serves: true, leads: false, leader: named.shift() }),
  });
  const router = new Router({ nodeId: 1, leaders: new Leaders(sharedLeaders(8)), replicas, clock });
  const result = new Promise((done) =>
    router.send<CommandResult>({
      group: 5,
      here: async (done) =>
        done({ unavailable: "not_leader", leader: await replicas.findLeader(5) }),
      there: (_node, done) => done({ ok: "done" }),
      done,
    })
  );
  assert.deepEqual(await clock.until(result), { ok: "done" });
  assert.ok(clock.monotonicMs() < 50, `it took ${clock.monotonicMs()} ms`);
  router.close();
});
