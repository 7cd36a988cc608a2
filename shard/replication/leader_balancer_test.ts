import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import { FITNESS, type Fitness, type PeerInfo } from "../../peer/mod.ts";
import type { MembershipChange, RaftStatus } from "../../raft/mod.ts";
import { LeaderBalancer, transferTargetOf } from "./leader_balancer.ts";
import { LeaderChanges } from "./leader_changes.ts";
import type { Peers } from "../rpc/peers.ts";

const VOTERS = ["1.a", "2.a", "3.a"];

type Member = RaftStatus["others"][number];

function member(id: string, more: Partial<Member> = {}): Member {
  return {
    id,
    state: "replicate",
    match: 100,
    next: 101,
    inflightEntries: 0,
    inflightBytes: 0,
    silentMs: 10,
    full: false,
    ...more,
  };
}

/** A group that node 1 leads, and the calls that it gets. */
function given(options: {
  id?: number;
  leads?: boolean;
  voters?: string[];
  outgoing?: string[];
  learners?: string[];
  others?: Member[];
  transferringTo?: string;
  outdated?: string[];
} = {}) {
  const { voters = VOTERS, outgoing = [], learners = [] } = options;
  const others = options.others ??
    [...voters, ...learners].filter((id) => id !== "1.a").map((id) => member(id));
  const done: string[] = [];
  const group = {
    id: options.id ?? 0,
    leads: options.leads ?? true,
    state: { commandVersion: 1 },
    guard: { notePlan: () => {} },
    status: () => ({
      id: "1.a",
      term: 1,
      membership: { voters, outgoing, learners },
      membershipIndex: 1,
      others,
      commitIndex: 100,
      appliedIndex: 100,
      lastIndex: 100,
      transferringTo: options.transferringTo,
    }),
    outdated: ({ learners }: MembershipChange) =>
      learners.filter((id) => options.outdated?.includes(id)),
    transfer: (to: string) => void done.push(`transfer ${to}`),
    changeMembership: ({ voters, learners }: MembershipChange) =>
      void done.push(`voters ${voters} learners ${learners}`),
  } as unknown as Group; // the parts that a LeaderBalancer uses
  return { group, done };
}

/**
 * Nodes and their stores. Each is connected to all others, except those named. Some are being
 * drained.
 */
function peersWith(
  stores: Record<number, string>,
  cut: Record<number, number[]> = {},
  drained: readonly number[] = [],
  fitness: Record<number, Fitness> = {},
): Peers {
  return {
    peer(nodeId: number) {
      const draining = drained.includes(nodeId);
      const reaches = [1, 2, 3, 4, 5].filter((other) => !cut[nodeId]?.includes(other));
      const storeId = stores[nodeId];
      return storeId === undefined ? undefined : {
        nodeId,
        storeId,
        reaches,
        draining,
        fitness: fitness[nodeId] ?? 0,
      } as unknown as PeerInfo;
    },
  } as unknown as Peers; // the parts that a LeaderBalancer uses
}

const ALL = { 2: "a", 3: "a" };

/** Checks the group after this node has led it for a while. */
function checked(balancer: LeaderBalancer, group: Group): void {
  for (const nowMs of [0, 1_000]) balancer.check(group, nowMs);
}

/** Checks the group until the current leader and the preferred one have been ready long enough. */
function settled(balancer: LeaderBalancer, group: Group): void {
  checked(balancer, group);
  balancer.check(group, 6_000);
}

Deno.test("check() gives a group to the voter whose turn it is, once it has settled", () => {
  for (
    const [id, to] of [[0, []], [1, ["transfer 2.a"]], [2, ["transfer 3.a"]], [3, []]] as const
  ) {
    const { group, done } = given({ id });
    const balancer = new LeaderBalancer(peersWith(ALL), false);
    balancer.check(group, 0);
    balancer.check(group, 1_000);
    assert.deepEqual(done, [], "not before");
    balancer.check(group, 6_000);
    assert.deepEqual(done, to);
  }
});

Deno.test("check() keeps a group that left and returned between two checks", () => {
  const { group, done } = given({ id: 1 });
  const status = group.status();
  const balancer = new LeaderBalancer(peersWith(ALL), false);
  checked(balancer, group);
  Object.assign(group, { status: () => ({ ...status, term: 3 }) });
  for (const nowMs of [6_000, 7_000]) balancer.check(group, nowMs);
  assert.deepEqual(done, []);
  balancer.check(group, 12_000);
  assert.deepEqual(done, ["transfer 2.a"]);
});

Deno.test("check() gives nothing to who lags, is silent, or is out of room", () => {
  const unfit: Partial<Member>[] = [
    { state: "probe" },
    { match: -1_000 },
    { silentMs: 1_000 },
    { full: true },
  ];
  for (const more of unfit) {
    const { group, done } = given({ id: 1, others: [member("2.a", more), member("3.a")] });
    settled(new LeaderBalancer(peersWith(ALL), false), group);
    assert.deepEqual(done, []);
  }
});

Deno.test("check() gives nothing to a voter that is not back for long", () => {
  let second = member("2.a");
  const { group, done } = given({ id: 1 });
  const status = group.status();
  const others = () => [second, member("3.a")];
  Object.assign(group, { status: () => ({ ...status, others: others() }) });
  const balancer = new LeaderBalancer(peersWith(ALL), false);
  const check = (nowMs: number) => balancer.check(group, nowMs);
  [0, 1_000, 2_000].forEach(check);
  second = member("2.a", { silentMs: 900 });
  check(3_000);
  second = member("2.a");
  [4_000, 5_000, 6_000, 7_000, 8_000].forEach(check);
  assert.deepEqual(done, []);
  check(9_000);
  assert.deepEqual(done, ["transfer 2.a"]);
});

Deno.test("check() leaves a group to a voter that reaches one which this node does not hear", () => {
  const others = [member("2.a", { silentMs: 5_001 }), member("3.a")];
  const { group, done } = given({ others });
  checked(new LeaderBalancer(peersWith(ALL, { 2: [1] }), false), group);
  assert.deepEqual(done, ["transfer 3.a"]);
});

Deno.test("check() keeps a group while a node that was down connects and loads its data", () => {
  const { group, done } = given({ others: [member("2.a", { silentMs: 20_000 }), member("3.a")] });
  const stores: Record<number, string> = { 3: "a" }, cut = { 3: [2] };
  const balancer = new LeaderBalancer(peersWith(stores, cut), false);
  let nowMs = 0;
  const pass = (seconds: number) => {
    while (seconds-- > 0) balancer.check(group, nowMs += 1_000);
  };
  pass(3);
  cut[3] = [];
  pass(2);
  stores[2] = "a";
  pass(60);
  assert.deepEqual(done, []);
  delete stores[2];
  pass(5);
  assert.deepEqual(done, ["transfer 3.a"], "only the other node reaches it");
});

Deno.test("check() keeps a group that nobody else would serve better", () => {
  const unreachable = { silentMs: 5_001 };
  const rows: [others: Member[], cut: Record<number, number[]>][] = [
    // It is down: no other node hears it either.
    [[member("2.a", unreachable), member("3.a")], { 3: [2] }],
    // It is locked out: it accepts connections, but its own are refused.
    [[member("2.a", unreachable), member("3.a")], { 2: [1, 3] }],
    // It is connected to all, and still starts. Another leader would pass the group on again.
    [[member("2.a", unreachable), member("3.a")], {}],
    // This is not long enough.
    [[member("2.a", { silentMs: 4_999 }), member("3.a")], { 2: [1] }],
    [[member("2.a", unreachable), member("3.a", { full: true })], { 2: [1] }],
    // It reaches one more node, but another one less.
    [[member("2.a", unreachable), member("3.a"), member("4.a")], { 2: [1], 3: [4], 4: [2, 3] }],
  ];
  for (const [others, cut] of rows) {
    const { group, done } = given({ voters: ["1.a", ...others.map(({ id }) => id)], others });
    checked(new LeaderBalancer(peersWith({ ...ALL, 4: "a" }, cut), false), group);
    assert.deepEqual(done, []);
  }
});

Deno.test("check() gives nothing to a voter that does not reach all that this node hears", () => {
  const { group, done } = given({ id: 1 });
  settled(new LeaderBalancer(peersWith(ALL, { 2: [3] }), false), group);
  assert.deepEqual(done, []);
});

Deno.test("check() gives back a few groups at a time", () => {
  const ids = Array.from({ length: 9 }, (_, at) => 1 + 3 * at);
  const groups = ids.map((id) => given({ id }));
  const balancer = new LeaderBalancer(peersWith(ALL), false);
  const back = () => groups.filter(({ done }) => done.length > 0).length;
  for (const [nowMs, count] of [[0, 0], [1_000, 0], [6_000, 4]] as const) {
    for (const { group } of groups) balancer.check(group, nowMs);
    assert.equal(back(), count);
  }
});

Deno.test("check() leaves a group alone that changes already, or that others lead", () => {
  for (const options of [{ outgoing: VOTERS }, { transferringTo: "3.a" }, { leads: false }]) {
    const { group, done } = given({ id: 1, ...options });
    settled(new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), true), group);
    assert.deepEqual(done, []);
  }
});

Deno.test("stop() ends transfers, also those of other nodes to this one", () => {
  const { group, done } = given({ id: 1 });
  const peers = peersWith(ALL);
  const balancer = new LeaderBalancer(peers, false);
  balancer.stop();
  assert.equal(peers.draining, true);
  settled(balancer, group);
  balancer.draining = false;
  assert.deepEqual([done, peers.draining], [[], true]);
});

Deno.test("in memory mode a member whose node came back with nothing is replaced, step by step", () => {
  const balancer = () => new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), true);
  const lost = given();
  checked(balancer(), lost.group);
  assert.deepEqual(lost.done, ["voters 1.a,3.a learners 2.b"]);
  const others = [member("3.a"), member("2.b", { state: "snapshot", match: 0 })];
  const behind = given({ voters: ["1.a", "3.a"], learners: ["2.b"], others });
  checked(balancer(), behind.group);
  assert.deepEqual(behind.done, []);
  const ready = given({ voters: ["1.a", "3.a"], learners: ["2.b"] });
  checked(balancer(), ready.group);
  assert.deepEqual(ready.done, ["voters 1.a,3.a,2.b learners "]);
});

Deno.test("check() lets no learner vote that has fallen silent", () => {
  const others = [member("3.a"), member("2.b", { silentMs: 900 })];
  const { group, done } = given({ voters: ["1.a", "3.a"], learners: ["2.b"], others });
  checked(new LeaderBalancer(peersWith({ 3: "a" }), true), group);
  assert.deepEqual(done, []);
});

Deno.test("a learner that lost its data directory, too, is replaced by the next one", () => {
  const { group, done } = given({ voters: ["1.a", "3.a"], learners: ["2.b"] });
  checked(new LeaderBalancer(peersWith({ 2: "c", 3: "a" }), true), group);
  assert.deepEqual(done, ["voters 1.a,3.a learners 2.c"]);
});

Deno.test("a node whose program is too old is not taken in, and the log names it once", () => {
  const { group, done } = given({ outdated: ["2.b"] });
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const balancer = new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), true, undefined, log);
  checked(balancer, group);
  balancer.check(group, 2_000);
  assert.deepEqual(done, []);
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? "", /^node 2 cannot join: it runs an older release/);
});

Deno.test("nobody is replaced who is only away, or where data lies on disk", () => {
  const away = given();
  settled(new LeaderBalancer(peersWith({ 3: "a" }), true), away.group);
  assert.deepEqual(away.done, []);
  const onDisk = given();
  settled(new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), false), onDisk.group);
  assert.deepEqual(onDisk.done, []);
});

Deno.test("transferTargetOf() names the voter with most of the log that was heard from", () => {
  const status = (others: Member[], learners: string[] = []) =>
    ({
      id: "1.a",
      membership: { voters: VOTERS, outgoing: [], learners },
      others,
    }) as unknown as RaftStatus; // all it uses
  assert.equal(
    transferTargetOf(status([member("2.a", { match: 5 }), member("3.a", { match: 7 })])),
    "3.a",
  );
  const silent = member("3.a", { match: 9, silentMs: 900 });
  assert.equal(transferTargetOf(status([member("2.a", { match: 5 }), silent])), "2.a");
  assert.equal(transferTargetOf(status([member("4.a", { match: 9 })], ["4.a"])), undefined);
  assert.equal(transferTargetOf(status([])), undefined);
});

Deno.test("check() lets no learner vote that lacks objects", () => {
  const { group, done } = given({ voters: ["1.a", "3.a"], learners: ["2.b"] });
  const asked: string[] = [];
  let hasAllObjects = false;
  const learners = {
    hasAllObjects(_group: Group, learner: string, nowMs: number) {
      asked.push(`${learner} ${nowMs}`);
      return hasAllObjects;
    },
  };
  const balancer = new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), true, learners);
  checked(balancer, group);
  balancer.check(group, 2_000);
  assert.deepEqual(done, []);
  assert.deepEqual(asked, ["2.b 1000", "2.b 2000"], "asked at every check");
  hasAllObjects = true;
  balancer.check(group, 3_000);
  assert.deepEqual(done, ["voters 1.a,3.a,2.b learners "]);
});

Deno.test("check() gives nothing to a node that is being drained, whatever the reason", () => {
  const drained = (...nodes: number[]) => new LeaderBalancer(peersWith(ALL, {}, nodes), false);
  const turn = given({ id: 1 });
  settled(drained(2), turn.group);
  assert.deepEqual(turn.done, []);
  const others = [member("2.a", { silentMs: 5_001 }), member("3.a")];
  const yielded = given({ others });
  checked(drained(3), yielded.group);
  assert.deepEqual(yielded.done, []);
  const full = given();
  const balancer = drained(2);
  balancer.setFitness({ flags: FITNESS.fullDisk, shouldHandOver: true });
  balancer.check(full.group, 0);
  assert.deepEqual(full.done, ["transfer 3.a"]);
});

Deno.test("a node that is being drained gives away what it leads at once, to who could lead", () => {
  const rows: [others: Member[], drained: number[], done: string[]][] = [
    [[member("2.a"), member("3.a")], [], ["transfer 2.a"]],
    [[member("2.a", { silentMs: 400 }), member("3.a")], [], ["transfer 3.a"]],
    [[member("2.a", { match: -200 }), member("3.a")], [3], []],
    [[member("2.a"), member("3.a")], [2, 3], []],
  ];
  for (const [others, drained, expected] of rows) {
    const { group, done } = given({ others });
    const peers = peersWith(ALL, {}, drained);
    const balancer = new LeaderBalancer(peers, false);
    balancer.draining = true;
    assert.equal(peers.draining, true, "others are told");
    balancer.check(group, 0);
    assert.deepEqual(done, expected);
  }
});

Deno.test("a node whose disk is slow only gives its groups away while it is too slow to lead", () => {
  const { group, done } = given();
  const balancer = new LeaderBalancer(peersWith(ALL), false);
  balancer.setFitness({ flags: FITNESS.slowDisk, shouldHandOver: false });
  balancer.check(group, 0);
  assert.deepEqual(done, []);
  balancer.setFitness({ flags: FITNESS.slowDisk, shouldHandOver: true });
  balancer.check(group, 1_000);
  assert.deepEqual(done, ["transfer 2.a"]);
});

Deno.test("an impaired node gives its groups to the fittest other one, unless none is fitter", () => {
  const { coldStore, storeFails, slowDisk, fullDisk, onProbation } = FITNESS;
  const rows: [own: Fitness, two: Fitness, three: Fitness, done: string[]][] = [
    [coldStore, 0, 0, ["transfer 2.a"]],
    [coldStore, storeFails, 0, ["transfer 3.a"]],
    [coldStore, storeFails, coldStore, []],
    [coldStore, onProbation, 0, ["transfer 3.a"]],
    [coldStore, onProbation, slowDisk, ["transfer 2.a"]],
    [slowDisk, slowDisk, slowDisk, []],
    [slowDisk | onProbation, slowDisk, slowDisk, []],
    [slowDisk, fullDisk, coldStore, ["transfer 3.a"]],
    [fullDisk, fullDisk, slowDisk, []],
  ];
  for (const [flags, two, three, expected] of rows) {
    const { group, done } = given();
    const balancer = new LeaderBalancer(peersWith(ALL, {}, [], { 2: two, 3: three }), false);
    balancer.setFitness({ flags, shouldHandOver: true });
    balancer.check(group, 0);
    assert.deepEqual(done, expected, `${[flags, two, three]}`);
  }
});

Deno.test("check() gives no group back to a node that is impaired or on probation", () => {
  const { storeWorks, storeIsSuspect, transfersWork, transfersStall, hasBadLink, ...unfit } =
    FITNESS;
  const doneWith = (flag: Fitness) => {
    const { group, done } = given({ id: 1 });
    settled(new LeaderBalancer(peersWith(ALL, {}, [], { 2: flag }), false), group);
    return done;
  };
  for (const [name, flag] of Object.entries(unfit)) assert.deepEqual(doneWith(flag), [], name);
  const harmless = storeWorks | storeIsSuspect | transfersWork | transfersStall | hasBadLink;
  assert.deepEqual(doneWith(harmless), ["transfer 2.a"]);
});

Deno.test("check() moves a group to a voter that reaches a node without a replica of it", () => {
  const { group, done } = given();
  const peers = { ...peersWith(ALL, { 2: [4] }), nodes: [2, 3, 4] };
  const balancer = new LeaderBalancer(peers, false);
  checked(balancer, group);
  assert.deepEqual(done, [], "the node may just have started");
  balancer.check(group, 7_000);
  assert.deepEqual(done, ["transfer 3.a"]);
});

Deno.test("transferTargetOf() of a node that ends is one that is being drained where there is no other", () => {
  const { group } = given();
  const heirBeside = (...drained: number[]) =>
    new LeaderBalancer(peersWith(ALL, {}, drained), false).transferTargetOf(group.status());
  assert.deepEqual([heirBeside(), heirBeside(2), heirBeside(2, 3)], ["2.a", "3.a", "2.a"]);
});

Deno.test("check() keeps a group though a voter is silent whose node came back as another", () => {
  const others = [member("2.a", { silentMs: 5_001 }), member("3.a")];
  const { group, done } = given({ others });
  checked(new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), false), group);
  assert.deepEqual(done, []);
});

Deno.test("LeaderChanges tells in one line what changed since the last check", () => {
  const lines: string[] = [];
  const changes = new LeaderChanges((line, level = "info") => lines.push(`${level} ${line}`));
  const check = (...leaders: (string | undefined)[]) =>
    changes.check(leaders.map((leader, id) => {
      // The last group is on other nodes.
      const membership = { voters: [id === leaders.length - 1 ? "5.e" : "1.a"], learners: [] };
      return { id, member: "1.a", status: () => ({ leader, membership }) } as unknown as Group; // all it uses
    }));
  check("1.a", undefined, "3.c", undefined, undefined);
  check("1.a", undefined, "3.c", undefined, undefined);
  check("1.a", "1.a", "3.c", "2.b", undefined);
  check("1.a", "1.a", "3.d", "2.b", undefined);
  assert.deepEqual(lines, [
    "warn leaders changed in 4 of 4 groups: node 1 leads 1, node 3 leads 1, 2 have no leader",
    "info leaders changed in 2 of 4 groups: node 1 leads 2, node 2 leads 1, node 3 leads 1",
    "info leaders changed in 1 of 4 groups: node 1 leads 2, node 2 leads 1, node 3 leads 1",
  ]);
});

Deno.test("LeaderChanges doesn't warn of the moment in which a leadership is handed over", () => {
  const lines: string[] = [];
  const changes = new LeaderChanges((line, level = "info") => lines.push(`${level} ${line}`));
  const membership = { voters: ["1.a"], learners: [] };
  for (const leader of ["1.a", undefined, "2.b", undefined, undefined, undefined]) {
    const group = { id: 0, member: "1.a", status: () => ({ leader, membership }) };
    changes.check([group as unknown as Group]); // all it uses
  }
  assert.deepEqual(lines, [
    "info leaders changed in 1 of 1 groups: node 1 leads 1",
    "info leaders changed in 1 of 1 groups: node 2 leads 1",
    "warn leaders changed in 1 of 1 groups: 1 have no leader",
  ]);
});

Deno.test("moveTowards() names the leader, and alone changes the members from then on", () => {
  const { group, done } = given({ id: 0 });
  const balancer = new LeaderBalancer(peersWith({ 2: "b", 3: "a" }), true);
  const place = { voters: VOTERS, leader: "3.a" };
  assert.equal(balancer.moveTowards(group, place, 0), "waiting", "it has not seen the group yet");
  balancer.check(group, 0);
  assert.equal(balancer.moveTowards(group, place, 0), "arrived");
  for (const nowMs of [1_000, 6_000]) balancer.check(group, nowMs);
  assert.deepEqual(done, ["transfer 3.a"]);
});
