import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import type { PeerAddress, PeerInfo } from "../../peer/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { PlacementDriver } from "./driver.ts";
import type { Placements } from "./placements.ts";
import type { PlacedNode, PlacementTable } from "./table.ts";

function tableOf(...ids: readonly number[]): PlacementTable {
  const nodes = ids.map((id): PlacedNode => ({
    id,
    ...{ store: `s${id}`, host: `node-${id}`, port: 14_437, url: `http://node-${id}:4437` },
    ...{ zone: "", role: "full", state: "active" },
  }));
  return { replicas: 3, replaceAfterMs: 0, nodes, groups: [] };
}

Deno.test("an older list of nodes doesn't end the connection to a newer node", async () => {
  const clock = new SimClock();
  let table: PlacementTable | { unavailable: "no_leader" } = tableOf(1, 2, 4);
  let nodes: number[] = [2, 3];
  const older = tableOf(1, 2, 3).nodes.map(({ id, host, port, url }) => {
    return { nodeId: id, hostname: host, port, url };
  });
  const driver = new PlacementDriver({
    placements: { read: () => Promise.resolve(table) } as unknown as Placements, // all it uses
    clock,
    ticker: clock,
    log: () => {},
    groups: [],
    balancer: { moveTowards: () => "arrived" },
    peers: {
      get nodes() {
        return nodes;
      },
      peer: () => ({ commandVersions: { min: 1, max: 99 } }) as PeerInfo, // the only part that is used
      setPeers(peers: readonly PeerAddress[]) {
        nodes = peers.map(({ nodeId }) => nodeId).filter((id) => id !== 1).sort();
      },
      call: () => Promise.resolve(new TextEncoder().encode(JSON.stringify(older))),
    },
    self: { nodeId: 1, storeId: "s1" },
    isMemory: false,
    nodes: older,
  });
  await clock.run(1_000);
  assert.deepEqual(nodes, [2, 4]);
  table = { unavailable: "no_leader" };
  await clock.run(3_000);
  assert.deepEqual(nodes, [2, 3, 4]);
  table = tableOf(1, 2, 4);
  await clock.run(3_000);
  assert.deepEqual(nodes, [2, 4]);
  driver.stop();
});

Deno.test("a node without a table seldom asks for one, until a peer reaches a new node", async () => {
  const clock = new SimClock();
  const cluster: { table?: PlacementTable; reaches: number[] } = { reaches: [1, 3] };
  let reads = 0, nodes: number[] = [];
  // The casts leave out what the driver doesn't use.
  const driver = new PlacementDriver({
    ...{ clock, log: () => {}, isMemory: false, nodes: [], self: { nodeId: 1, storeId: "s1" } },
    ticker: clock,
    placements: { read: () => (reads++, Promise.resolve(cluster.table)) } as unknown as Placements,
    groups: [],
    balancer: { moveTowards: () => "arrived" },
    peers: {
      nodes: [2, 3],
      peer: (id) =>
        id === 2
          ? { reaches: cluster.reaches, commandVersions: { max: 99 } } as unknown as PeerInfo
          : undefined,
      setPeers: (peers) => void (nodes = peers.map(({ nodeId }) => nodeId)),
      call: () => Promise.resolve(new Uint8Array()),
    },
  });
  await clock.run(10_500);
  assert.equal(reads, 3);
  cluster.table = tableOf(1, 2, 3, 4);
  cluster.reaches.push(4);
  await clock.run(1_000);
  assert.deepEqual(nodes, [1, 2, 3, 4]);
  driver.stop();
});

/** Returns the table after node 1 has led group 0 for a while, with connections to these nodes. */
async function observedBy(given: PlacementTable, connected: readonly number[], ms: number) {
  const clock = new SimClock();
  let table = given;
  const placements = {
    read: () => Promise.resolve(table),
    change: (change: (table: PlacementTable) => PlacementTable | undefined) =>
      Promise.resolve(table = change(table) ?? table),
  };
  const membership = { voters: ["1.s1"], learners: [] };
  const group = { id: 0, leads: true, nowMs: 1, status: () => ({ membership }) };
  const peerOf = (id: number) => ({ storeId: `s${id}`, reaches: [], commandVersions: { max: 99 } });
  // The casts leave out what the driver doesn't use.
  const driver = new PlacementDriver({
    ...{ clock, log: () => {}, isMemory: false, nodes: [], self: { nodeId: 1, storeId: "s1" } },
    ticker: clock,
    placements: placements as unknown as Placements,
    groups: [group as unknown as Group],
    balancer: { moveTowards: () => "arrived" },
    peers: {
      nodes: [...connected],
      peer: (id) => connected.includes(id) ? peerOf(id) as unknown as PeerInfo : undefined,
      setPeers: () => {},
      call: () => Promise.resolve(new Uint8Array()),
    },
  });
  await clock.run(ms);
  driver.stop();
  return table;
}

function withLast(table: PlacementTable, change: Partial<PlacedNode>): PlacementTable {
  const last = table.nodes.at(-1);
  return {
    ...table,
    nodes: table.nodes.map((node) => node === last ? { ...node, ...change } : node),
  };
}

Deno.test("a lost node stays lost when group 0 gets another leader", async () => {
  const table = withLast(tableOf(1, 2, 3, 4), { state: "lost", absentSinceMs: 0 });
  assert.equal(await observedBy(table, [2, 3], 5_000), table);
});

Deno.test("the last node notes that the one that has left is gone", async () => {
  const { nodes } = await observedBy(withLast(tableOf(1, 2), { state: "leaving" }), [], 15_000);
  assert.equal(nodes[1]?.absentSinceMs, 1);
});

/** Returns the table's store id for node 2, after that has run for a while with a new one. */
async function storeAfterWipe(role: PlacedNode["role"], members: readonly string[]) {
  const clock = new SimClock();
  let table = { ...withLast(tableOf(1, 2), { role }), groups: [[1], [1]] } as PlacementTable;
  const placements = {
    read: () => Promise.resolve(table),
    change: (change: (table: PlacementTable) => PlacementTable | undefined) =>
      Promise.resolve(table = change(table) ?? table),
  };
  const driver = new PlacementDriver({
    ...{ clock, log: () => {}, isMemory: false, nodes: [], self: { nodeId: 2, storeId: "new" } },
    ticker: clock,
    placements: placements as unknown as Placements, // all it uses
    groups: [],
    balancer: { moveTowards: () => "arrived" },
    own: { host: "node-2", port: 14_437, url: "http://node-2:4437", zone: "", role },
    membersOf: (group) =>
      Promise.resolve({ voters: group === 1 ? members : ["1.s1"], learners: [] }),
    peers: {
      nodes: [],
      peer: () => undefined,
      setPeers: () => {},
      call: () => Promise.resolve(new Uint8Array()),
    },
  });
  await clock.run(3_000);
  driver.stop();
  return table.nodes[1]?.store;
}

Deno.test("a node without groups takes its place at once with an empty disk", async () => {
  assert.equal(await storeAfterWipe("reader", ["1.s1"]), "new");
  assert.equal(await storeAfterWipe("full", ["1.s1"]), "new");
  assert.equal(await storeAfterWipe("full", ["1.s1", "2.s2"]), "s2");
});
