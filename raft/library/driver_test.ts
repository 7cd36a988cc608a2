import assert from "node:assert/strict";
import { Group, settle } from "../../tests/fixtures/raft_group.ts";
import * as library from "./mod.ts";

const IDS = ["a", "b", "c"];

async function givenGroup() {
  const group = new Group();
  for (const id of IDS) await group.start(id, IDS);
  await group.run(500);
  const [leaderId = ""] = group.leaders();
  const [followerId = "", otherId = ""] = IDS.filter((id) => id !== leaderId);
  return { group, leaderId, followerId, otherId, leader: group.member(leaderId) };
}

Deno.test("the library exports one value", () => {
  assert.deepEqual(Object.keys(library), ["startMember"]);
});

Deno.test("startMember() names a wrong option", async () => {
  const wrong = {
    id: "",
    group: undefined,
    voters: ["b"],
    storage: {},
    stateMachine: null,
    now: performance.now,
    random: () => 1,
    electionTimeoutMs: 0,
    requestTimeoutMs: Infinity,
    misspelled: 1,
  };
  for (const [name, value] of Object.entries(wrong)) {
    const error = { name: "TypeError", message: new RegExp(`^raft: .*\\b${name}\\b`) };
    await assert.rejects(new Group().start("a", ["a"], { [name]: value }), error);
  }
});

Deno.test("a sole voter leads at once, and restarts from its snapshot and log", async () => {
  const group = new Group();
  const { member } = await group.start("a", ["a"]);
  const commands = Array.from({ length: 30 }, (_, i) => `\u{1F43B}\n\uD800${i}`);
  for (const command of commands) assert.equal((await member.propose(command)).status, "ok");
  await member.close();
  await member.closed;
  assert.ok((group.disks.get("a") ?? []).length < 15);
  const { member: again, state } = await group.start("a", []);
  assert.deepEqual(await again.read(() => state.commands), { status: "ok", value: commands });
});

Deno.test("startMember() rejects records that are incomplete or somebody else's", async () => {
  const group = new Group();
  const { member } = await group.start("a", ["a"]);
  for (const command of "xyz") await member.propose(command);
  group.crash("a");
  const records = group.disks.get("a") ?? [];
  await assert.rejects(group.start("a", [], { group: "other" }), /belongs to member "a"/);
  for (const missing of [0, 1]) {
    group.disks.set("a", records.toSpliced(missing, 1));
    await assert.rejects(group.start("a", []), /an earlier one is missing/);
  }
  group.disks.set("a", [{ version: 2 }]);
  await assert.rejects(group.start("a", []), /version 1/);
});

Deno.test("receive() rejects bad messages, and the member carries on", async () => {
  const { group, leader, leaderId, followerId } = await givenGroup();
  const { term } = leader.status();
  const ack = { version: 1, group: "test", from: followerId, to: leaderId, term };
  const cases: [object, RegExp][] = [
    [{ to: "x" }, /for "x" has reached/],
    [{ group: "x" }, /of group "x"/],
    [{ from: leaderId }, /also has the id/],
    [{ type: "constructor" }, /expected a message/],
    [{ match: null }, /malformed field match/],
    ...[null, "a", [], [1], ["b", "a"], ["a", "a"]].map((
      founders,
    ): [object, RegExp] => [{ founders }, /malformed field founders/]),
    [{ match: 99 }, /don't exist/],
    [{ type: "commit", commit: 0 }, /also leads/],
  ];
  for (const [fields, error] of cases) {
    const message = { ...ack, type: "append_ack", match: 0, ...fields };
    assert.throws(() => leader.receive(message), error);
  }
  assert.throws(() => leader.receive(null as never), /expected a message/);
  assert.throws(() => leader.propose(new Uint8Array() as never), /must be a string/);
  assert.throws(() => leader.changeMembership({ voters: [] }), /at least one voter/);
  const outcome = leader.propose("x");
  await group.run(50);
  assert.deepEqual(await outcome, { status: "ok", value: 1 });
});

Deno.test("nothing is committed until a majority of the voters has stored it", async () => {
  const { group, leader, leaderId, followerId, otherId } = await givenGroup();
  group.slow.add(followerId).add(otherId);
  const outcome = leader.propose("x");
  await group.run(50);
  const { term } = leader.status();
  const stranger = { version: 1, group: "test", from: "x", to: leaderId, term };
  const ack = { ...stranger, type: "append_ack", match: 2 };
  leader.receive(ack);
  await group.run(50);
  assert.deepEqual(group.history, []);
  group.finishWrites();
  await group.run(50);
  assert.equal((await outcome).status, "ok");
});

Deno.test("a follower serves reads, and refers proposals to the leader", async () => {
  const { group, leaderId, followerId } = await givenGroup();
  const follower = group.member(followerId);
  const failed = { status: "failed", reason: "not_leader", leader: leaderId };
  assert.deepEqual(await follower.propose("x"), failed);
  const read = follower.read(() => 1);
  const broken = assert.rejects(follower.read(() => assert.fail("query")), /query/);
  await group.run(100);
  assert.deepEqual(await read, { status: "ok", value: 1 });
  await broken;
});

Deno.test("an isolated leader knows no outcome, and serves no read", async () => {
  const { group, leader, leaderId } = await givenGroup();
  group.isolated.add(leaderId);
  const outcome = leader.propose("x"), read = leader.read(() => 1);
  await group.run(600);
  assert.deepEqual(await outcome, { status: "unknown" });
  assert.deepEqual(await read, { status: "failed", reason: "timeout", leader: undefined });
});

Deno.test("reads go on when the leader removes the voters that it has asked", async () => {
  const { group, leader, leaderId } = await givenGroup();
  const deliver = group.deliver.bind(group);
  group.deliver = (message) => {
    if (!("type" in message && message.type === "heartbeat_response")) deliver(message);
  };
  const read = leader.read(() => 1);
  leader.changeMembership({ voters: [leaderId] });
  await group.run(600);
  assert.deepEqual(await read, { status: "ok", value: 1 });
});

Deno.test("records of version 1 load", async () => {
  const group = new Group();
  const membership = { voters: ["a"], outgoing: [], learners: [] };
  const mark = { index: 2, term: 1, membership, terms: [{ index: 1, term: 1 }] };
  const command = (index: number, term: number, payload: string) => {
    return { index, term, kind: "command", payload };
  };
  const base = { group: "test", id: "a", mark, state: '["x"]' };
  const records = [
    { version: 1, term: 1, base, entries: [command(3, 1, "y"), command(4, 1, "replaced")] },
    { version: 1, term: 2, votedFor: "a", entries: [command(4, 2, "z")] },
  ];
  group.disks.set("a", records);
  group.history.push("x");
  const { member, state } = await group.start("a", []);
  assert.deepEqual(await member.read(() => state.commands.join("")), {
    status: "ok",
    value: "xyz",
  });
  assert.equal(member.status().term, 3);
});

Deno.test("a member keeps its vote across a restart, and only sends it once stored", async () => {
  const group = new Group();
  const votes = async (from: string) => {
    await group.run(100);
    const request = { version: 1, group: "test", type: "vote", from, to: "a", term: 1 };
    const message = { ...request, lastIndex: 0, lastTerm: 0, transfer: false };
    group.member("a").receive(message);
    await settle();
    return granted();
  };
  const granted = () => group.network.some((one) => "granted" in one && one.granted);
  await group.start("a", IDS);
  group.slow.add("a");
  assert.equal(await votes("b"), false);
  group.finishWrites();
  await settle();
  assert.ok(granted());
  group.crash("a");
  group.slow.clear();
  await group.start("a", IDS);
  assert.equal(await votes("c"), false);
  assert.equal(await votes("b"), true);
});

Deno.test("a committed proposal that a snapshot skips is unknown, not failed", async () => {
  const { group, leader, leaderId, followerId } = await givenGroup();
  const outcome = leader.propose("x");
  await settle();
  for (const message of group.network.splice(0)) group.deliver(message);
  group.isolated.add(leaderId);
  await group.run(250);
  const next = group.member(group.member(followerId).status().leader);
  for (let i = 0; i < 30; i++) next.propose(String(i));
  await group.run(40);
  group.isolated.clear();
  await group.run(100);
  next.propose("after the snapshot");
  await group.run(50);
  assert.deepEqual([group.history[0], group.installs], ["x", 1]);
  assert.deepEqual(await outcome, { status: "unknown" });
});

Deno.test("a leader whose disk hangs stops taking proposals", async () => {
  const { group, leader, leaderId } = await givenGroup();
  group.slow.add(leaderId);
  for (let i = 0; i < 4096; i++) leader.propose("");
  await group.run(50);
  const busy = { status: "failed", reason: "busy", leader: leaderId };
  assert.deepEqual(await leader.propose(""), busy);
});

Deno.test("new members catch up from a snapshot, and replace all old ones", async () => {
  const { group, leader, followerId } = await givenGroup();
  for (let i = 0; i < 30; i++) leader.propose(String(i));
  await group.run(100);
  for (const id of ["d", "e"]) await group.start(id, []);
  leader.changeMembership({ voters: IDS, learners: ["d", "e"] });
  await group.run(200);
  assert.equal(group.installs, 2);
  assert.equal(leader.status().lag.get("d"), 0);
  assert.ok(!leader.transferLeadership("d") && leader.transferLeadership(followerId));
  await group.run(200);
  const change = group.member(followerId).changeMembership({ voters: ["d", "e"] });
  change.then(() => IDS.forEach((id) => group.crash(id)));
  await group.run(500);
  assert.equal((await change).status, "ok");
  const outcome = group.member(group.leaders()[0]).propose("x");
  await group.run(50);
  assert.deepEqual(await outcome, { status: "ok", value: 31 });
});

Deno.test("a member closes itself if its storage or state machine fails", async () => {
  const full = () => Promise.reject(new Error("disk full"));
  const cases = [
    [{ storage: { load: () => [], replace() {}, append: full } }, /disk full/],
    [{ stateMachine: { apply: () => settle(), snapshot: () => "", restore() {} } }, /synchronous/],
  ] as const;
  for (const [options, error] of cases) {
    const { member } = await new Group().start("a", ["a"], options as never);
    const closed = assert.rejects(member.closed, error);
    assert.notEqual((await member.propose("x")).status, "ok");
    await closed;
    assert.equal((await member.propose("y")).status, "failed");
  }
});

Deno.test("a member closes itself if it has lost entries that it acknowledged", async () => {
  const { group, followerId } = await givenGroup();
  group.crash(followerId);
  group.disks.delete(followerId);
  const { member } = await group.start(followerId, IDS);
  const closed = assert.rejects(member.closed, /new id/);
  await group.run(100);
  await closed;
});

Deno.test("a leader whose storage hangs hands over, even if a voter is down", async () => {
  const ids = [..."abcde"];
  for (let down = 0; down < 4; down++) {
    const group = new Group();
    for (const id of ids) await group.start(id, ids);
    await group.run(500);
    const [leaderId = ""] = group.leaders();
    group.crash(ids.filter((id) => id !== leaderId)[down] ?? "");
    group.slow.add(leaderId);
    group.member(leaderId).propose("x");
    await group.run(1_000);
    assert.notEqual(group.leaders()[0], leaderId);
    const outcome = group.member(group.leaders()[0]).propose("y");
    await group.run(50);
    assert.deepEqual(await outcome, { status: "ok", value: 2 });
  }
});

Deno.test("a leader limits the bytes that its storage hasn't written yet", async () => {
  const { group, leader, leaderId } = await givenGroup();
  const command = "x".repeat(6 * 1024 * 1024);
  group.slow.add(leaderId);
  for (let i = 0; i < 3; i++) {
    leader.propose(command);
    await group.run(40);
  }
  assert.deepEqual(await leader.propose(""), {
    status: "failed",
    reason: "busy",
    leader: leaderId,
  });
  group.slow.clear();
  group.finishWrites();
  await group.run(20);
  const outcome = leader.propose("");
  await group.run(50);
  assert.deepEqual(await outcome, { status: "ok", value: 4 });
});

Deno.test("a learner that has never answered doesn't look nearly caught up", async () => {
  const { group, leader } = await givenGroup();
  leader.changeMembership({ voters: IDS, learners: ["typo"] });
  await group.run(200);
  assert.equal(leader.status().lag.get("typo"), Infinity);
});

Deno.test("a closed leader doesn't send callers to itself", async () => {
  const { leader } = await givenGroup();
  await leader.close();
  const closed = { status: "failed", reason: "closed", leader: undefined };
  assert.deepEqual([await leader.propose("x"), leader.status().leader], [closed, undefined]);
});
