import assert from "node:assert/strict";
import type { GroupAccess } from "../../shard/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { observed } from "./absence.ts";
import { firstTable } from "./driver.ts";
import { handleJoin, type JoinRequest, readJoinRequest } from "./join.ts";
import { setGroup, setLeaving } from "./operate.ts";
import { Placements } from "./placements.ts";

const REQUEST: JoinRequest = {
  store: "d",
  port: 14_437,
  scheme: "http",
  clientPort: 4437,
  zone: "b",
  role: "full",
};

/** Access to a group 0 that only has the table. */
function accessOf() {
  let [version, table] = [0, ""];
  const access = {
    ask: () => ({ version, table }),
    submit: (_: number, command: { version: number; table: string }) => {
      if (command.version === version) [version, table] = [version + 1, command.table];
      return Promise.resolve({ ok: "done" });
    },
  };
  return access as unknown as GroupAccess; // all that placements use
}

function given() {
  const table = accessOf();
  const placements = new Placements(table, new SimClock());
  const placeOf = (id: number) => ({
    ...{ host: `10.0.0.${id}`, port: 14_437, url: `http://10.0.0.${id}:4437` },
    ...{ zone: "a", role: "full" as const },
  });
  const settings = { replicas: 3, replaceAfterMs: 900_000 };
  const first = () => Promise.resolve(firstTable(["1.a", "2.b", "3.c"], 4, settings, placeOf));
  const join = (request: Partial<JoinRequest> = {}, remote = "10.0.0.9:51234") =>
    handleJoin(placements, { ...REQUEST, ...request }, { remote }, first, { clusterId: "c" });
  const members = { voters: ["1.a", "2.b", "3.c"], learners: [] };
  const access = { groupCount: 4, ask: () => members } as unknown as GroupAccess; // all that is used
  const remove = (id: number) => setLeaving({ placements, access }, id, true);
  const miss = (id: number) =>
    placements.change((table) =>
      table && observed(table, (node) => ({ isPresent: node.id !== id }), 0)
    );
  return { placements, join, remove, miss, members, table };
}

Deno.test("handleJoin() gives new nodes ids, and groups a place on them", async () => {
  const { placements, join } = given();
  const response = await join();
  assert.ok("nodeId" in response);
  assert.equal(response.nodeId, 4);
  assert.deepEqual(response.nodes.at(-1), {
    nodeId: 4,
    hostname: "10.0.0.9",
    port: 14_437,
    url: "http://10.0.0.9:4437",
  });
  const counts = [1, 2, 3, 4].map((id) =>
    placements.table?.groups.filter((nodes) => nodes.includes(id)).length
  );
  assert.deepEqual(counts, [2, 3, 3, 4], "each group has a node in the other zone");
});

Deno.test("handleJoin() knows nodes by their store id, their id or their address", async () => {
  const { placements, join } = given();
  await join();
  const ids = [];
  for (
    const [request, remote] of [
      [{}, "10.0.0.10:1"],
      [{ store: "e", nodeId: 4 }, "10.0.0.11:1"],
      [{ store: "f" }, "10.0.0.11:1"],
      [{ store: "g", host: "node-5" }, "10.0.0.11:1"],
      [{ store: "h" }, "[fd00::1]:1"],
    ] as const
  ) {
    const response = await join(request, remote);
    ids.push("nodeId" in response && response.nodeId);
  }
  assert.deepEqual(ids, [4, 4, 4, 5, 6]);
  const urls = placements.table?.nodes.slice(3).map(({ url }) => url);
  assert.deepEqual(urls, ["http://10.0.0.11:4437", "http://node-5:4437", "http://[fd00::1]:4437"]);
  assert.equal(placements.table?.nodes[3]?.store, "d", "its old replicas may still be needed");
});

Deno.test("handleJoin() gives groups to a removed node that comes back without its data", async () => {
  const { placements, join, remove } = given();
  await join();
  const stateOf = () => placements.table?.nodes.find(({ id }) => id === 4)?.state;
  const groups = () => placements.table?.groups.filter((nodes) => nodes.includes(4)).length;
  assert.equal(await remove(4), undefined);
  assert.deepEqual([stateOf(), groups()], ["leaving", 0]);
  await join();
  assert.deepEqual([stateOf(), groups()], ["leaving", 0], "it was only restarted");
  await join({ store: "new" });
  assert.deepEqual([stateOf(), groups()], ["active", 4]);
});

Deno.test("handleJoin() gives the id of a removed node to no other one", async () => {
  const { placements, join, remove, miss } = given();
  await join();
  await remove(4);
  await miss(4);
  await remove(4);
  assert.equal(placements.table?.nodes.length, 3);
  const other = await join({ store: "e" }, "10.0.0.10:1");
  const old = await join({ nodeId: 4, formation: "f" });
  assert.deepEqual([other, old].map((one) => "nodeId" in one && one.nodeId), [5, 4]);
});

Deno.test("handleJoin() keeps the id of a node that was removed before it got any data", async () => {
  const { join, remove, miss } = given();
  await join();
  await remove(4);
  await miss(4);
  await remove(4);
  const response = await join({ nodeId: 4 });
  assert.equal("nodeId" in response && response.nodeId, 4);
});

Deno.test("setLeaving() forgets no node that a group still has", async () => {
  const { placements, join, remove, miss, members } = given();
  await join();
  await miss(3);
  for (const _ of [1, 2]) await remove(3);
  assert.equal(placements.table?.nodes[2]?.state, "leaving");
  members.voters = ["1.a", "2.b", "4.d"];
  await remove(3);
  assert.deepEqual(placements.table?.nodes.map(({ id }) => id), [1, 2, 4]);
});

Deno.test("setLeaving() only lets the third node go if it has failed, or doesn't vote yet", async () => {
  for (const has of ["failed", "no vote"]) {
    const { join, remove, miss, members } = given();
    await join({ store: "c", host: "elsewhere" });
    assert.deepEqual(await remove(3), { refused: "too_few_nodes" });
    if (has === "failed") await miss(3);
    else members.voters = ["1.a"];
    assert.equal(await remove(3), undefined);
  }
});

Deno.test("setGroup() changes a table that this node hasn't read yet", async () => {
  const { placements, join, table } = given();
  await join();
  assert.ok(await setGroup(new Placements(table, new SimClock()), 1, [3, 2], []));
  await placements.read();
  assert.deepEqual(placements.table?.groups[1], [3, 2]);
});

Deno.test("a group keeps more voters than replicas until a command sets all sizes", async () => {
  const { placements, join, remove } = given();
  await join();
  await setGroup(placements, 1, [1, 2, 3, 4], []);
  await join({ store: "e" }, "10.0.0.10:1");
  const sizes = () => placements.table?.groups.map(({ length }) => length);
  assert.deepEqual(sizes(), [3, 4, 3, 3]);
  await remove(5);
  assert.deepEqual(sizes(), [3, 3, 3, 3]);
});

Deno.test("readJoinRequest() refuses what is no request", () => {
  const bytes = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
  assert.deepEqual(readJoinRequest(bytes(REQUEST)), REQUEST);
  for (const wrong of [{ port: 0 }, { port: "1" }, { store: 1 }, { role: "x" }, { host: 1 }]) {
    assert.throws(() => readJoinRequest(bytes({ ...REQUEST, ...wrong })), /malformed/);
  }
});

Deno.test("handleJoin() refuses nodes of another cluster", async () => {
  const { placements, join } = given();
  assert.deepEqual(await join({ clusterId: "prod" }), {
    refused: "it belongs to the cluster c, not to prod",
  });
  assert.equal(placements.table, undefined);
  assert.ok("nodeId" in await join({ clusterId: "c" }));
});

Deno.test("handleJoin() makes no table unless all members are known", async () => {
  for (
    const [first, why] of [
      [{ unavailable: "no_leader" }, /no leader/],
      [{ unlisted: [4, 5] }, /lacks node 4 and 5/],
    ] as const
  ) {
    const { placements } = given();
    const from = { remote: "10.0.0.9:1" };
    const response = await handleJoin(placements, REQUEST, from, () => Promise.resolve(first), {});
    assert.match("refused" in response ? response.refused : "", why);
    assert.equal(placements.table, undefined);
  }
});
