import assert from "node:assert/strict";
import { peersWith, QUIET_NODE } from "../../tests/fixtures/node_metrics.ts";
import type { GroupMetrics, LockoutCause, StalledMetrics } from "../admin/api.ts";
import { type ClusterState, type HealthMetrics, healthOf, type NodeState } from "./health.ts";

/** By node id: the stores of all nodes that respond. */
type Stores = Readonly<Record<number, string>>;

/** The voters of a group with the stores that they had when they joined, and its leader. */
interface Given {
  readonly voters: Stores;
  readonly leader?: number;
  /** By node id: voters and learners that don't catch up. */
  readonly stalled?: Readonly<Record<number, StalledMetrics>>;
  /** By node id: why its replica has halted. */
  readonly halted?: Readonly<Record<number, GroupMetrics["halted"]>>;
}

const THREE: Stores = { 1: "a", 2: "b", 3: "c" };

/** A cluster in which only nodes with these stores respond. */
function given(
  stores: Stores,
  groups: readonly Given[] = [{ voters: THREE, leader: 3 }],
  ids: readonly number[] = [1, 2, 3],
): ClusterState {
  const nodes = ids.map((id): NodeState => {
    const store = stores[id];
    const host = `10.0.0.${id}`;
    if (store === undefined) return { id, host, metrics: undefined, absence: "down" };
    const raft_groups = groups.flatMap((group, at) => {
      const has = group.voters[id] !== undefined;
      return has ? [groupOn(id, store, at, group, stores)] : [];
    });
    return { id, host, metrics: { ...QUIET_NODE, node_id: id, raft_groups }, absence: undefined };
  });
  return { nodes };
}

function groupOn(
  node: number,
  store: string,
  id: number,
  { voters, leader, stalled = {}, halted = {} }: Given,
  stores: Stores,
): GroupMetrics {
  const isVoter = voters[node] === store;
  const ids = Object.keys(voters).map(Number);
  return {
    id,
    core_id: 0,
    leader_id: leader ?? null,
    leads: node === leader,
    current_term: 1,
    last_log_index: isVoter ? 9 : 0,
    committed_index: 9,
    last_applied_index: 9,
    newest_entry_ms: Date.UTC(2030, 0, 31, 14, 5),
    voters: isVoter ? ids : [],
    learners: [],
    voter_stores: isVoter ? voters : {},
    intended_voters: ids.length,
    intended_copies: ids.length,
    held_back: [],
    store_id: store,
    lag: 0,
    votes: isVoter,
    caught_up: true,
    halted: halted[node] ?? null,
    hot_bytes: 0,
    cold_bytes: 0,
    cold_stored_bytes: 0,
    streams: 0,
    cold_objects_lacking: 0,
    followers: [...new Set([...ids, ...Object.keys(stalled).map(Number)])].map((id) => ({
      node_id: id,
      store_id: voters[id] ?? "",
      match_index: 9,
      silent_ms: stores[id] === voters[id] && !halted[id] ? 10 : 60_000,
      stalled: stalled[id] ?? null,
      snapshot_steps: null,
    })),
  };
}

Deno.test("healthOf() says that everything works", () => {
  const { code, severity, sentence, commands } = healthOf(given(THREE));
  assert.deepEqual([code, severity, commands], ["ok", "ok", []]);
  assert.equal(sentence, "Everything works.");
  assert.equal(healthOf(given({ 1: "a" }, [{ voters: { 1: "a" }, leader: 1 }], [1])).code, "ok");
});

Deno.test("healthOf() doesn't say that everything works while subscriptions or folds fail", () => {
  const none = { failing: {}, streams_failing: 0, losing: 0 };
  const rows: [Partial<HealthMetrics>, string][] = [
    [
      { subscriptions: { ...none, failing: { webhook: 1 } } },
      "Streams work, but subscriptions fail.",
    ],
    [
      { subscriptions: { ...none, streams_failing: 1 } },
      "Streams work, but subscriptions fail.",
    ],
    [
      { subscriptions: { ...none, losing: 1 } },
      "Streams work, but subscriptions have lost events.",
    ],
    [{ folds: { failed: 1 } }, "Streams work, but folds fail."],
    [
      { subscriptions: { ...none, failing: { "pull-wake": 1 } }, folds: { failed: 1 } },
      "Streams work, but subscriptions and folds fail.",
    ],
    [
      { subscriptions: { ...none, failing: { webhook: 0 } }, folds: null },
      "Everything works.",
    ],
  ];
  for (const [metrics, expected] of rows) {
    const { nodes: [first, ...others] } = given(THREE);
    assert.ok(first?.metrics);
    const nodes = [{ ...first, metrics: { ...first.metrics, ...metrics } }, ...others];
    const { severity, sentence, failing } = healthOf({ nodes });
    assert.deepEqual([severity, sentence], ["ok", expected]);
    assert.equal(failing !== undefined, expected !== "Everything works.");
  }
});

Deno.test("healthOf() says which node still has confirmed data that others have lost", () => {
  const group = { voters: THREE, leader: 3 };
  const kept = { ...group, halted: { 2: "lost_elsewhere" } } as const;
  const { code, sentence, commands, nodes } = healthOf(given(THREE, [group, kept]));
  assert.deepEqual([code, nodes], ["confirmed_lost", [2]]);
  assert.equal(
    sentence,
    "Other nodes have lost acknowledged data of group 1, and node 2 still has it. Stop the " +
      "cluster, and recover it from the data directory of node 2. Later writes to this group will be missing.",
  );
  assert.match(commands.join("\n"), /systemctl stop.*ssh 10\.0\.0\.2 tar.*URSULA_RECOVER/s);
  assert.match(
    healthOf(given(THREE, [kept, kept])).sentence,
    /^Other nodes .* groups 0 and 1, and/,
  );
});

Deno.test("healthOf() says which node lacks data that it had confirmed", () => {
  const group = { voters: THREE, leader: 3, halted: { 2: "lost_here" } } as const;
  const { code, sentence, commands } = healthOf(given(THREE, [group]));
  assert.equal(code, "data_lost");
  assert.equal(
    sentence,
    "Writes continue, but another failure stops them: node 2 lacks data of group 0 that it had " +
      "acknowledged. Was a stale disk snapshot restored? Replace the node.",
  );
  assert.match(commands.join("\n"), /replace-node --node 2/);
});

Deno.test("healthOf() doesn't advise starting a node that runs without its data", () => {
  const cluster = given({ 2: "new", 3: "c" }, [{ voters: THREE }]);
  const { code, sentence, commands } = healthOf(cluster);
  assert.equal(code, "majority_down");
  assert.equal(
    sentence,
    "Writes are stopped: node 1 is down. Start it. Also, node 2 runs without its data. " +
      "If most nodes have lost theirs, recover the cluster.",
  );
  assert.deepEqual(commands, ["ssh 10.0.0.1 systemctl restart ursula"]);
  assert.match(healthOf({ ...cluster, seenFrom: 2 }).sentence, /which can't reach node 1\. /);
});

Deno.test("healthOf() quotes the hosts in its commands", () => {
  const cluster = given({ 1: "x", 2: "y", 3: "c" });
  const nodes = cluster.nodes.map((node) => ({ ...node, host: `$(node${node.id})` }));
  const commands = healthOf({ ...cluster, nodes }).commands.join("\n");
  assert.match(commands, /for host in '\$\(node1\)'/);
  assert.doesNotMatch(commands, /[^']\$\(node/);
});

Deno.test("healthOf() suggests neither ssh nor systemctl for nodes on loopback", () => {
  const [down, emptied, lost] = [
    { 1: "a", 3: "c" },
    { ...THREE, 2: "x" },
    { 1: "x", 2: "y", 3: "c" },
  ];
  for (const stores of [{}, down, emptied, lost]) {
    const cluster = given(stores);
    assert.match(healthOf(cluster).commands.join(), /ssh 10.*systemctl/);
    for (
      const hosts of [["127.0.0.1", "127.0.0.2", "127.1.2.3"], ["127.0.0.1", "localhost", "[::1]"]]
    ) {
      const nodes = cluster.nodes.map((node, at) => ({ ...node, host: hosts[at] }));
      assert.doesNotMatch(healthOf({ ...cluster, nodes }).commands.join(), /ssh|systemctl/);
    }
  }
});

Deno.test("healthOf() counts the old voters of a group that is changing its voters", () => {
  const voters = { 1: "a", 2: "new", 3: "c" };
  const changing = (stores: Stores, outgoing_voter_stores: Stores, leader?: number) => {
    const cluster = given(stores, [{ voters, leader }]);
    for (const { metrics } of cluster.nodes) {
      for (const group of metrics?.raft_groups ?? []) {
        Object.assign(group, { outgoing_voter_stores });
      }
    }
    return healthOf(cluster).sentence;
  };
  assert.match(
    changing({ 2: "new", 3: "c" }, THREE),
    /^Writes are stopped: node 1 is down\. Start it/,
  );
  assert.match(changing(voters, THREE, 3), /another failure stops them: node 2/);
  assert.equal(changing(voters, { 3: "c" }, 3), "Everything works.");
});

Deno.test("healthOf() says which nodes to start when a majority is down", () => {
  const { code, severity, sentence, commands } = healthOf(given({ 3: "c" }, [{ voters: THREE }]));
  assert.deepEqual([code, severity], ["majority_down", "page"]);
  assert.equal(
    sentence,
    "Writes are stopped: 2 of 3 nodes are down (1, 2). Start one of them.",
  );
  assert.deepEqual(commands, [
    "ssh 10.0.0.1 systemctl restart ursula",
    "ssh 10.0.0.2 systemctl restart ursula",
  ]);
  const none = healthOf(given({}));
  assert.deepEqual([none.code, none.commands.length], ["majority_down", 3]);
});

Deno.test("healthOf() doesn't restart nodes that a single node can't reach", () => {
  const { sentence, commands } = healthOf({
    ...given({ 3: "c" }, [{ voters: THREE }]),
    seenFrom: 3,
  });
  assert.match(sentence, /^Writes are stopped on node 3, which is cut off: it can't reach any/);
  assert.match(sentence, /Repair its network/);
  assert.equal(commands[0], "ssh 10.0.0.1 systemctl start ursula", "which may run");
});

Deno.test("healthOf() says which disk is slow", () => {
  const { nodes } = given(THREE);
  const withDisk = (node: NodeState, disk_slow: boolean): NodeState => ({
    ...node,
    metrics: node.metrics && { ...node.metrics, cores: [{ disk_slow: false }, { disk_slow }] },
  });
  const { code, sentence } = healthOf({ nodes: nodes.map((one) => withDisk(one, one.id === 2)) });
  assert.equal(code, "stalled");
  assert.match(
    sentence,
    /^Writes continue, .*: on node 2, writes to the disk take more than a second\./,
  );
  assert.equal(healthOf({ nodes: nodes.map((one) => withDisk(one, false)) }).code, "ok");
});

Deno.test("healthOf() says that waiting doesn't help when a majority has lost its data", () => {
  const { code, sentence, commands } = healthOf(
    given({ 1: "x", 2: "y", 3: "c" }, [{ voters: THREE }]),
  );
  assert.equal(code, "majority_lost");
  assert.match(sentence, /^Writes are stopped, and waiting doesn't help: nodes 1 and 2 have lost/);
  assert.match(sentence, /Node 3 still has everything up to 2030-01-31 14:05:00 UTC: recover/);
  assert.match(commands[0] ?? "", /^ssh 10.0.0.1 .*mount -a/, "it may be a failed mount");
  assert.match(commands.at(-1) ?? "", /URSULA_RECOVER=/);
});

Deno.test("healthOf() says how to replace a node that has lost its data", () => {
  const { code, sentence, commands } = healthOf(given({ ...THREE, 3: "x" }, [
    { voters: THREE, leader: 1 },
  ]));
  assert.equal(code, "data_lost");
  assert.match(
    sentence,
    /^Writes continue, but another failure stops them: node 3 runs without its/,
  );
  assert.equal(commands.at(-1), "ursulactl replace-node --node 3 --config nodes.json");
});

Deno.test("healthOf() knows that a node without any group has lost its data", () => {
  const { nodes, ...rest } = given({ ...THREE, 3: "x" }, [{ voters: THREE, leader: 1 }]);
  const emptied = nodes.map((node): NodeState => {
    return node.id === 3 ? { ...node, metrics: { ...QUIET_NODE, node_id: 3 } } : node;
  });
  const { code, commands } = healthOf({ ...rest, nodes: emptied });
  assert.equal(code, "data_lost");
  assert.equal(commands.at(-1), "ursulactl replace-node --node 3 --config nodes.json");
});

Deno.test("healthOf() says which nodes can't reach each other, and what that means", () => {
  const cut = (state: ClusterState, pairs: readonly (readonly [number, number])[]) => {
    const nodes = state.nodes.map((node): NodeState => {
      const others = pairs.filter(([from]) => from === node.id)
        .map(([, to]) => [to, { connected: false }]);
      const peers = peersWith(Object.fromEntries(others));
      return node.metrics ? { ...node, metrics: { ...node.metrics, peers } } : node;
    });
    return healthOf({ ...state, nodes }).sentence;
  };
  assert.equal(
    cut(given(THREE), [[2, 1]]),
    "Writes continue, but another failure stops them: nodes 1 and 2 can't reach each other. " +
      "Repair the network between them.",
  );
  const five = { ...THREE, 4: "d", 5: "e" };
  const large = given(five, [{ voters: five, leader: 3 }], [1, 2, 3, 4, 5]);
  assert.match(
    cut(large, [[1, 2], [2, 1]]),
    /^Writes continue, but the cluster is degraded: nodes 1 and 2 can't/,
  );
  assert.match(
    cut(large, [[1, 2], [4, 1]]),
    /some nodes can't reach each other \(1 and 2, 1 and 4\)/,
  );
  assert.match(cut(given({ 1: "a", 3: "c" }), [[1, 2]]), /node 2 is down/);
});

const SINCE_MS = Date.UTC(2030, 0, 31, 14, 5);

Deno.test("healthOf() says which nodes don't catch up, how much they lack, and what this means", () => {
  const stalled = { 3: { entries: 5, since_ms: SINCE_MS } };
  const two = [{ voters: THREE, leader: 1, stalled }, { voters: THREE, leader: 2, stalled }];
  const { code, severity, sentence, nodes } = healthOf(given(THREE, two));
  assert.deepEqual([code, severity, nodes], ["stalled", "page", [3]]);
  assert.equal(
    sentence,
    "Writes continue, but another failure stops them: node 3 lacks 10 log entries in 2 groups, " +
      "and has made no progress since 2030-01-31 14:05:00 UTC. Check its disk, CPU and network.",
  );
  const learner = { voters: THREE, leader: 1, stalled: { 4: { entries: 1, since_ms: SINCE_MS } } };
  assert.match(
    healthOf(given({ ...THREE, 4: "d" }, [learner], [1, 2, 3, 4])).sentence,
    /^Writes continue, but the cluster is degraded: node 4 lacks 1 log entry in 1 group, and has made/,
  );
});

Deno.test("healthOf() knows that a node that doesn't catch up is no part of a majority", () => {
  const behind = { entries: 5, since_ms: SINCE_MS };
  const one = healthOf(given({ 1: "a", 3: "c" }, [
    { voters: THREE, leader: 1, stalled: { 3: behind } },
  ]));
  assert.equal(one.code, "majority_down");
  assert.equal(one.sentence, "Writes are stopped: node 2 is down. Start it.");
  const both = healthOf(given(THREE, [
    {
      voters: THREE,
      leader: 1,
      stalled: { 2: behind, 3: { ...behind, since_ms: SINCE_MS + 1e6 } },
    },
  ]));
  assert.equal(both.code, "stalled");
  assert.match(
    both.sentence,
    /^Writes are stopped: nodes 2 and 3 lack 10 log entries in 1 group, and have made no progress since 2030-01-31 14:05:00 UTC\. Check their disks, /,
  );
});

Deno.test("healthOf() looks at the voters of each group, and not at all nodes", () => {
  const ids = [1, 2, 3, 4, 5, 6];
  const all = { 1: "a", 2: "b", 3: "c", 4: "d", 5: "e", 6: "f" };
  const groups = (leader?: number) => [
    { voters: THREE, ...(leader === undefined ? {} : { leader }) },
    { voters: { 4: "d", 5: "e", 6: "f" }, leader: 5 },
  ];
  // Two of six nodes are down, which is too many for one group.
  const { 1: _, 2: __, ...some } = all;
  const half = healthOf(given(some, groups(), ids));
  assert.equal(half.code, "majority_down");
  assert.match(half.sentence, /^Writes to 1 of 2 groups are stopped: nodes 1 and 2 are down/);
  // Two of six nodes are down, but in different groups.
  const { 1: ___, 6: ____, ...others } = all;
  const weak = healthOf(given(others, groups(2), ids));
  assert.equal(weak.code, "node_down");
  assert.match(weak.sentence, /another failure stops them: nodes 1 and 6 are down/);
});

Deno.test("healthOf() reports no lost data while a node that may have it is busy", () => {
  // Nodes 2 and 3 have joined a cluster that node 1 is recovering.
  const { nodes } = given({ 2: "b", 3: "c" }, []);
  const busy = nodes.map((node) => node.id === 1 ? { ...node, absence: undefined } : node);
  const { code, sentence } = healthOf({ nodes: busy, seenFrom: 2 });
  assert.equal(code, "not_formed");
  assert.match(sentence, /^Nothing works yet: nodes 2 and 3 have no data, and node 1 is busy\./);
});

Deno.test("healthOf() knows of groups that are only on nodes that are down", () => {
  const six = [1, 2, 3, 4, 5, 6];
  const groups = [{ voters: THREE, leader: 3 }, { voters: { 3: "c", 4: "d", 5: "e" }, leader: 4 }];
  const placed = (stores: Stores, ids = six) => {
    const { nodes } = given(stores, groups, ids);
    return healthOf({
      nodes: nodes.map((node) => {
        const { metrics } = node;
        const elsewhere = groups.length - (metrics?.raft_groups.length ?? 0);
        return metrics ? { ...node, metrics: { ...metrics, groups_elsewhere: elsewhere } } : node;
      }),
    });
  };
  const all = { 1: "a", 2: "b", 3: "c", 4: "d", 5: "e", 6: "f" };
  assert.equal(placed(all).code, "ok");
  const some = placed({ 4: "d", 5: "e", 6: "f" });
  assert.equal(some.code, "majority_down");
  assert.equal(
    some.sentence,
    "Writes to 1 of 2 groups are stopped: nodes 1, 2 and 3 are down. Start them.",
  );
  const none = placed({ 6: "f" });
  assert.equal(
    none.sentence,
    "Writes are stopped: nodes 1, 2, 3, 4 and 5 are down. Start them.",
  );
});

Deno.test("healthOf() says to check the MTU if connections break again and again", () => {
  const sentenceOf = (...pairs: (readonly [number, number])[]) => {
    const state = given(THREE);
    const nodes = state.nodes.map((node): NodeState => {
      const others = pairs.filter(([from]) => from === node.id)
        .map(([, to]) => [to, { connected: true, unstable: true }]);
      const peers = peersWith(Object.fromEntries(others));
      return node.metrics ? { ...node, metrics: { ...node.metrics, peers } } : node;
    });
    return healthOf({ ...state, nodes }).sentence;
  };
  assert.equal(
    sentenceOf([2, 1]),
    "Writes continue, but another failure stops them: connections between nodes 1 and 2 break " +
      "soon after they are made. Check the MTU of the network, which may lose large packets.",
  );
  assert.match(sentenceOf([1, 2], [1, 3], [2, 3]), /^Writes stop repeatedly: .* 1, 2 and 3 /);
  assert.match(sentenceOf([1, 3], [2, 3]), /^Writes continue, .*the connections of node 3 break/);
});

Deno.test("healthOf() only tells to start a node whose machine refuses connections", () => {
  const seenAs = (unreachable?: "silent" | "dns" | "tls_stalls", connected = false) => {
    const peers = peersWith({ 3: { connected, unreachable } });
    const state = given({ 1: "a", 2: "b" }, [{ voters: THREE, leader: 1 }]);
    const { sentence, nodes, commands } = healthOf({
      ...changed(state, { 1: { peers }, 2: { peers } }),
      seenFrom: 1,
    });
    assert.deepEqual(nodes, [3]);
    return [sentence.replace(/^.*?: /, ""), commands.length];
  };
  const check = "node 3 can't be reached. Check the network to it, and that its machine runs.";
  assert.deepEqual(seenAs(), ["node 3 is down. Start it.", 1]);
  assert.deepEqual(seenAs("silent"), [check, 0]);
  assert.deepEqual(seenAs(undefined, true), [check, 0]);
  assert.deepEqual(seenAs("dns"), [`${check} DNS doesn't resolve the name of node 3.`, 0]);
  assert.match(`${seenAs("tls_stalls")}`, /^node 3 can't be reached.* TLS handshakes stall.* MTU/);
});

Deno.test("healthOf() learns from its peers that a node which doesn't respond is impaired", () => {
  const peers = peersWith({ 3: { connected: true, impairments: ["file_handles"] } });
  const state = changed(given(THREE), { 1: { peers } });
  const nodes = state.nodes.map((node) =>
    node.id === 3 ? { ...node, metrics: undefined, absence: "down" as const } : node
  );
  assert.match(healthOf({ nodes }).sentence, /node 3 is out of file descriptors/);
});

Deno.test("healthOf() names an impaired node, and not those whose requests fail because of it", () => {
  const failing = { recent_failures: { overloaded: [0, 8, 16] } };
  const state = changed(given(THREE), { 1: { impairments: ["cold_store"] }, 2: failing });
  const { code, sentence, nodes } = healthOf(state);
  assert.deepEqual([code, nodes], ["node_impaired", [1]]);
  assert.match(sentence, /cold storage fails on node 1/);
  const starved = {
    impairments: ["file_handles", "slow_disk"],
    cores: [{ disk_slow: true }],
  } as const;
  assert.match(
    healthOf(changed(given(THREE), { 2: starved })).sentence,
    /node 2 is out of file desc/,
  );
});

Deno.test("healthOf() says that cold storage keeps failing, but not the error", () => {
  const failing = { warnings: [{ code: "cold_failing", node_id: 2, message: "s3://secret" }] };
  const state = changed(given(THREE), { 2: failing });
  const { code, severity, nodes, sentence } = healthOf(state);
  assert.deepEqual([code, severity, nodes], ["cold_failing", "ticket", [2]]);
  assert.doesNotMatch(sentence, /secret|Also/);
  const down = healthOf(
    changed(given({ 1: "a", 2: "b" }, [{ voters: THREE, leader: 1 }]), { 2: failing }),
  );
  assert.equal(down.code, "node_down");
  assert.match(down.sentence, / Also, cold storage keeps failing on node 2\.$/);
  const alone = healthOf(changed(state, { 2: { impairments: ["cold_store"] } }));
  assert.equal(alone.code, "node_impaired");
  assert.doesNotMatch(alone.sentence, /Also/);
});

Deno.test("healthOf() doesn't let one node's impairment hide another's", () => {
  const hung = { impairments: ["slow_disk"], cores: [{ disk_slow: true }] } as const;
  const state = changed(given(THREE), { 1: { impairments: ["cold_store"] }, 2: hung });
  assert.match(
    healthOf(state).sentence,
    /cold storage fails on node 1, .* Also, node 2 is impaired: its disk is slow or hangs\.$/,
  );
});

Deno.test("healthOf() doesn't blame the network or a disk if two processes use one id", () => {
  for (const more of [{}, { unstable: true }] as const) {
    const peers = peersWith({ 2: { connected: false, runs_twice: true, ...more } });
    const { sentence, nodes, commands } = healthOf(changed(given(THREE), { 3: { peers } }));
    assert.match(
      sentence,
      /^Writes continue, .*two processes with different data use the id of node 2/,
    );
    assert.deepEqual([nodes, commands], [[2], []]);
  }
});

Deno.test("healthOf() advises a recovery if a node without data names a backup", () => {
  const healthWith = (backup: string | undefined) => {
    const formation = { reason: "the store has data", backup };
    return healthOf({
      nodes: [{ id: 1, host: undefined, metrics: undefined, absence: "forming", formation }],
    });
  };
  const { code, sentence } = healthWith("2026-01-02 03:04:05 UTC");
  assert.equal(code, "majority_lost");
  assert.match(sentence, /Recover the cluster from the backup of 2026-01-02 03:04:05 UTC\.$/);
  assert.equal(healthWith(undefined).code, "not_formed");
  assert.match(healthWith(undefined).sentence, /has not formed: the store has data\.$/);
});

/** The cluster with these changes to the metrics of its nodes, by id. */
function changed(
  { nodes }: ClusterState,
  changes: Readonly<Record<number, Partial<HealthMetrics>>>,
): ClusterState {
  return {
    nodes: nodes.map((node) => ({
      ...node,
      metrics: node.metrics && { ...node.metrics, ...changes[node.id] },
    })),
  };
}

Deno.test("healthOf() says that a node is locked out, and not that it is down or cut off", () => {
  const refused = (cause: LockoutCause, ...ids: number[]) => ({
    peers: peersWith(Object.fromEntries(ids.map((id) => [id, { connected: false, cause }]))),
  });
  const secret = healthOf(changed(given(THREE), { 1: refused("secret", 2, 3) }));
  assert.equal(
    secret.sentence,
    "Writes continue, but another failure stops them: node 1 is locked out, because the cluster " +
      "secret differs from that of nodes 2 and 3. Correct the secret; ursulactl change secret says how.",
  );
  assert.deepEqual([secret.code, secret.nodes], ["node_down", [1]]);

  const old = refused("version", 1);
  const version = healthOf(changed(given({ 2: "b", 3: "c" }), { 2: old, 3: old }));
  assert.match(version.sentence, /node 1 is locked out, because the release .* Upgrade/);
  assert.deepEqual(version.commands, []);

  const alone = changed(given({ 1: "a" }, [{ voters: THREE }]), {
    1: refused("certificate", 2, 3),
  });
  const own = healthOf({ ...alone, seenFrom: 1 });
  assert.equal(own.code, "majority_down");
  assert.match(own.sentence, /^Writes are stopped on node 1: node 1 is locked out, because a cert/);
});

/** Node 1 votes, and node 2 is its learner with the store `b`. */
function pair(second: "up" | "down" | "empty" | "empty, of an unknown store id"): ClusterState {
  const voters = { 1: "a" };
  // A new leader takes even an empty node for one that it has heard from.
  const silent_ms = second === "up" || second === "empty" ? 10 : 60_000;
  const followers = [{
    node_id: 2,
    store_id: "b",
    match_index: 9,
    silent_ms,
    stalled: null,
    snapshot_steps: null,
  }];
  const led = { ...groupOn(1, "a", 0, { voters, leader: 1 }, voters), learners: [2], followers };
  const copy = { ...led, leads: false, votes: false, store_id: "b", followers: [] };
  const store_id =
    { "up": "b", "down": null, "empty": "x", "empty, of an unknown store id": null }[second];
  const stores = second === "down" ? voters : { ...voters, 2: "b" };
  return changed(given(stores, [], [1, 2]), {
    1: { raft_groups: [led], peers: peersWith({ 2: { connected: second !== "down", store_id } }) },
    2: { raft_groups: second === "up" ? [copy] : [] },
  });
}

Deno.test("healthOf() names a node without a vote that is down or empty", () => {
  assert.equal(healthOf(pair("up")).code, "ok");
  const down = healthOf(pair("down"));
  assert.deepEqual(
    [down.code, down.commands],
    ["node_down", [
      "ssh 10.0.0.2 systemctl restart ursula",
    ]],
  );
  for (const second of ["empty", "empty, of an unknown store id"] as const) {
    const { code, commands } = healthOf(pair(second));
    assert.equal(code, "data_lost");
    assert.equal(commands.at(-1), "ursulactl replace-node --node 2 --config nodes.json");
  }
});

Deno.test("healthOf() doesn't take a learner's word that the only voter leads", () => {
  const cluster = pair("up");
  const raft_groups = [groupOn(1, "a", 0, { voters: { 1: "a" } }, {})];
  assert.equal(healthOf(changed(cluster, { 1: { raft_groups } })).code, "no_leader");
});

Deno.test("healthOf() knows an empty voter although a new leader thinks that it has heard from it", () => {
  const { code, nodes } = healthOf(changed(given(THREE), { 2: { raft_groups: [] } }));
  assert.deepEqual([code, nodes], ["data_lost", [2]]);
});

Deno.test("healthOf() names a node that was left drained", () => {
  const { code, severity, commands } = healthOf(changed(given(THREE), { 2: { draining: true } }));
  assert.deepEqual([code, severity], ["drained", "ticket"]);
  assert.deepEqual(commands, ["ursulactl undrain --node 2 --config nodes.json"]);
});

Deno.test("healthOf() names a node without groups that is down, unless it was removed", () => {
  const cluster = given(THREE, undefined, [1, 2, 3, 4]);
  assert.equal(healthOf(cluster).code, "spare_down");
  assert.equal(healthOf({ ...cluster, wanted: [1, 2, 3] }).code, "ok");
});

Deno.test("healthOf() compares the voters with those that the leader says there should be", () => {
  const voters = { 1: "a", 2: "b" };
  const led = groupOn(1, "a", 0, { voters, leader: 1 }, voters);
  const raft_groups = [{ ...led, intended_voters: 3, intended_copies: 3 }];
  const cluster = changed(given(THREE, [{ voters, leader: 1 }]), { 1: { raft_groups } });
  assert.equal(healthOf(cluster).code, "too_few_copies");
});

Deno.test("healthOf() doesn't advise to restart or stop a node that has its data in memory", () => {
  const inMemory = ({ nodes }: ClusterState) =>
    healthOf({
      nodes: nodes.map((node) => ({
        ...node,
        metrics: node.metrics && { ...node.metrics, journal: null },
      })),
    });
  const one = inMemory(given({ ...THREE, 1: "x" }));
  assert.equal(one.code, "data_lost");
  assert.match(one.sentence, /node 1 runs without its data\. With --raft-memory, /);
  assert.deepEqual(one.commands, ["ursulactl replace-node --node 1 --config nodes.json"]);
  const most = inMemory(given({ 1: "x", 2: "y", 3: "c" }, [{ voters: THREE }]));
  assert.equal(most.code, "majority_lost");
  assert.match(
    most.sentence,
    /Recover the cluster from a backup\. To start empty instead, stop all nodes, and then start them\.$/,
  );
  assert.deepEqual(most.commands, []);
});

Deno.test("healthOf() sees a node without its data although the leader doesn't respond", () => {
  const { nodes: [first = assert.fail(), ...others] } = given({ 1: "a" });
  const peers = peersWith({
    2: { connected: true, store_id: "x" },
    3: { connected: true, store_id: "c" },
  });
  const metrics = first.metrics && { ...first.metrics, peers };
  const { code, nodes } = healthOf({ nodes: [{ ...first, metrics }, ...others] });
  assert.deepEqual([code, nodes], ["data_lost", [2]]);
});

Deno.test("healthOf() doesn't take a member that is still starting for one that lost its data", () => {
  const { nodes: [, ...others] } = given(THREE, [{ voters: THREE, leader: 3 }]);
  const starting: NodeState = { id: 1, host: "10.0.0.1", metrics: undefined, absence: "forming" };
  for (const [store_id, code] of [["a", "not_joined"], ["x", "data_lost"]]) {
    const peers = peersWith({ 1: { connected: true, store_id } });
    const nodes = others.map((node) => ({
      ...node,
      metrics: node.metrics && { ...node.metrics, peers },
    }));
    assert.equal(healthOf({ nodes: [starting, ...nodes] }).code, code);
  }
});

Deno.test("healthOf() knows from the others that a node without metrics has no disk", () => {
  const { nodes } = changed(given(THREE), { 2: { journal: null }, 3: { journal: null } });
  const formation = { reason: "it is starting" };
  const starting = { id: 1, host: "10.0.0.1", metrics: undefined, absence: "forming" } as const;
  const { sentence, commands } = healthOf({
    nodes: [{ ...starting, formation }, ...nodes.slice(1)],
  });
  assert.match(sentence, /node 1 runs without its data.*--raft-memory/);
  assert.doesNotMatch(`${sentence} ${commands}`, /mount/i);
});

Deno.test("healthOf() names a node with a damaged table", () => {
  const warnings = [{ code: "table_damaged", node_id: 2, message: "" }];
  const nodes = given(THREE).nodes.map((one) =>
    one.id === 2 && one.metrics ? { ...one, metrics: { ...one.metrics, warnings } } : one
  );
  assert.match(healthOf({ nodes }).sentence, /^Some streams can't be read on node 2/);
});

Deno.test("healthOf() names a node whose data directory has vanished, whatever else is wrong", () => {
  const warnings = [{ code: "directory_gone", node_id: 2, message: "" }];
  const healthWith = (stores: Stores) =>
    healthOf({
      nodes: given(stores).nodes.map((one) =>
        one.id === 2 && one.metrics ? { ...one, metrics: { ...one.metrics, warnings } } : one
      ),
    });
  const { code, severity, nodes, commands } = healthWith(THREE);
  assert.deepEqual([code, severity, nodes, commands], ["directory_gone", "page", [2], []]);
  assert.equal(healthWith({ 2: "b" }).code, "majority_down");
  for (const stores of [THREE, { 2: "b", 3: "c" }, { 2: "b" }] as Stores[]) {
    const found = healthWith(stores).sentence.match(/directory of node 2 has vanished.*? copy/g);
    assert.equal(found?.length, 1);
  }
});
