import assert from "node:assert/strict";
import type { GroupFacts } from "../../shard/mod.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { groupFacts, nodeFacts, shardFacts } from "../../tests/fixtures/node_facts.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import type { NodeFacts } from "./context.ts";
import { readiness, whyNotReady } from "./readiness.ts";

/** Node 1 of three. It is only connected to some of the others. */
function facts(group: Partial<GroupFacts>, heard: readonly string[] = ["2.b", "3.c"]): NodeFacts {
  const groups = [groupFacts(), groupFacts({ id: 7, ...group })];
  return nodeFacts([], { groups, isConnected: (member) => heard.includes(member) });
}

Deno.test("whyNotReady() returns a reason with the group", () => {
  assert.equal(whyNotReady(facts({})), undefined);
  assert.match(
    whyNotReady(facts({ votes: false, caughtUp: false })) ?? "",
    /not a voter of group 7/,
  );
  assert.match(
    whyNotReady(facts({ caughtUp: false, leader: undefined })) ?? "",
    /group 7 has no leader yet/,
  );
  assert.match(
    whyNotReady(facts({ caughtUp: false, leader: undefined, halted: "lost_elsewhere" })) ?? "",
    /stopped its replica of group 7/,
  );
  assert.match(whyNotReady(facts({ ready: false })) ?? "", /still catching up with group 7/);
  assert.match(
    whyNotReady(facts({ ready: false, coldLacking: 2 })) ?? "",
    /fetching 2 cold objects of group 7/,
  );
  assert.equal(whyNotReady(facts({ coldLacking: 2 })), undefined, "it has had all before");
  assert.match(whyNotReady({ ...facts({ votes: false }), stopping: true }) ?? "", /shutting down/);
});

Deno.test("whyNotReady() reports that the node reaches no majority", () => {
  assert.equal(whyNotReady(facts({}, ["3.c"])), undefined);
  assert.match(whyNotReady(facts({}, [])) ?? "", /cannot reach a majority/);
  // Both nodes have restarted without data, so they are not the same members.
  assert.match(whyNotReady(facts({}, ["2.x", "3.y"])) ?? "", /cannot reach a majority/);
  assert.match(
    whyNotReady(facts({ voters: ["1.a", "2.b"] }, ["3.c"])) ?? "",
    /cannot reach a majority.*group 7/,
  );
  assert.equal(
    whyNotReady({ ...facts({}, []), groups: [groupFacts({ voters: ["1.a"] })] }),
    undefined,
  );
});

Deno.test("whyNotReady() names a node with another version, without addresses or settings", () => {
  const cutOff = (kind: string) => {
    const problem = { kind, problem: `has another ${kind}` };
    const peer = {
      nodeId: 2,
      connected: false,
      wallOffsetMs: undefined,
      problem,
      copyAt: undefined,
    };
    return whyNotReady({ ...facts({}, []), shards: [shardFacts({ peers: [peer] })] }) ?? "";
  };
  assert.match(cutOff("version"), /cannot reach a majority.*: node 2 has another version$/);
  assert.match(cutOff("cold_store"), /cannot reach a majority of the voters of group 0$/);
});

Deno.test("readiness() stays ready without a leader, but mentions the group", () => {
  const { status, body } = readiness(facts({ leader: undefined, ready: false }));
  assert.deepEqual([status, body], [200, "ok; groups without a leader: 7\n"]);
});

Deno.test("readiness() returns 503 with the reason and Retry-After", () => {
  const { status, headers, body } = readiness(facts({}, []));
  assert.deepEqual([status, headers["retry-after"]], [503, "1"]);
  assert.match(String(body), /"not_ready".*cannot reach a majority/);
});

Deno.test("a node's metrics contain its limits, their current values and refusals", async () => {
  const { ask, clock, begin, close } = await givenPlane({ liveReadersMax: 1 });
  await ask("PUT", "/v1/stream/a", "abc");
  const events = await clock.until(begin("GET", "/v1/stream/a?offset=3&live=sse"));
  const refused = await clock.until(begin("GET", "/v1/stream/a?offset=3&live=sse"));
  assert.equal(refused.status, 503);
  const { bounds, cores, raft_groups } = await (await ask("GET", "/__ursula/metrics")).json();
  assert.deepEqual(bounds.live_readers, { now: 1, max: 1, refused: 1 });
  assert.deepEqual(bounds.body_bytes_in_flight, { now: 0, max: 256 << 20, refused: 0 });
  assert.equal(bounds.disk_free_bytes, undefined, "nothing is kept on disk");
  assert.ok(bounds.hot_bytes.max > 0);
  assert.deepEqual([cores.length, cores[0].id, cores[0].live_readers], [1, 0, 1]);
  const [group] = raft_groups;
  assert.deepEqual([group.leader_id, group.voters, group.learners], [1, [1], []]);
  assert.deepEqual([group.has_room, group.proposals_refused], [true, 0]);
  const text = await (await ask("GET", "/metrics")).text();
  assert.match(text, /^ursula_bound_value\{bound="live_readers"\} 1$/m);
  assert.match(text, /^ursula_bound_limit\{bound="proposals_in_flight"\} 16384$/m);
  assert.match(text, /^ursula_bound_refused_total\{bound="live_readers"\} 1$/m);
  assert.match(text, /^ursula_groups_without_leader 0$/m);
  assert.equal(await (await ask("GET", "/readyz")).text(), "ok\n");
  await events.body?.cancel();
  await close();
});

Deno.test("a node stays ready while its cold store fails", async () => {
  const store = new GivenStore(true);
  store.fails = () => "unavailable";
  const { ask, clock, close } = await givenPlane(
    {},
    { cold: { ...SHARED_STORE, flushIntervalMs: 20, flushMinHotBytes: 1 } },
    store,
  );
  await ask("PUT", "/v1/stream/a", "abc");
  await clock.run(5_000);
  const { cold } = await (await ask("GET", "/__ursula/metrics")).json();
  assert.ok(cold.upload_failures > 0 && cold.backlog_bytes === 3, JSON.stringify(cold));
  assert.equal(await (await ask("GET", "/readyz")).text(), "ok\n");
  await close();
});

Deno.test("readiness() mentions a disk that is almost full, and ends when it is full", () => {
  const shardWith = (disk: { low: boolean; full: boolean }) => {
    const shard = shardFacts();
    return { ...shard, disk: { ...shard.disk, ...disk } };
  };
  const withDisk = (disk: { low: boolean; full: boolean }, group: Partial<GroupFacts> = {}) => {
    return readiness({ ...facts(group), shards: [shardWith(disk)] });
  };
  const low = withDisk({ low: true, full: false });
  assert.deepEqual(
    [low.status, /^ok; the disk is almost full/.test(String(low.body))],
    [200, true],
  );
  const full = withDisk({ low: true, full: true });
  assert.deepEqual([full.status, /disk of this node is full/.test(String(full.body))], [503, true]);
  const alone = { ...facts({}), groups: [groupFacts({ voters: ["1.a"] })] };
  const shards = [shardWith({ low: true, full: true })];
  assert.equal(readiness({ ...alone, shards }).status, 200, "a single node lacks nothing");
});
