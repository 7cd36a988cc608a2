import assert from "node:assert/strict";
import type { GroupAccess } from "../../shard/mod.ts";
import { movesOf, setLeaving, setReplicas } from "./operate.ts";
import type { PlacedNode, PlacementTable } from "./table.ts";

const node = (id: number, absentSinceMs?: number): PlacedNode => ({
  ...{ id, store: `s${id}`, host: "h", port: id, url: `http://h:${id}`, zone: "" },
  ...{ role: "full", state: "active", absentSinceMs },
});
const members = (voters: string, learners = "") => {
  const list = (ids: string) => Array.from(ids, (id) => `${id}.s${id}`);
  return { voters: list(voters), learners: list(learners), leader: `${voters[0]}.s${voters[0]}` };
};

Deno.test("movesOf() says what groups wait for, and how far a new node is", () => {
  const table: PlacementTable = {
    ...{ replicas: 3, replaceAfterMs: 1 },
    nodes: [node(1), node(2), node(3), node(4), node(5, 1_000)],
    groups: [[1, 2, 4], [1, 2, 4], [1, 2, 4], [1, 2, 4], [1, 2, 5], [1, 2, 3], [1, 2, 3]],
  };
  const groups = [
    ...[members("124"), members("123", "4"), members("123", "4"), members("123")],
    ...[members("123"), members("123"), members("1234")],
  ];
  assert.deepEqual(movesOf(table, groups), [
    { reason: "copying to node 4, 25 %", groups: 2 },
    { reason: "waiting until others have moved", groups: 1 },
    { reason: "waiting for node 5", groups: 1 },
    { reason: "leaving other nodes", groups: 1 },
  ]);
});

Deno.test("movesOf() says for how long groups have made no progress, and why", () => {
  const nodes = [node(1), node(2), node(3), node(4)];
  const table = { replicas: 3, replaceAfterMs: 1, nodes, groups: Array(3).fill([1, 2, 4]) };
  const reason = "node 1 doesn't reach node 4";
  const groups = [120_000, 90_000, 1_000].map((ms) => ({
    ...members("123", "4"),
    obstacle: { ms, reason },
  }));
  assert.deepEqual(movesOf(table, groups), [
    { reason: `no progress for 2 m 0 s, because ${reason}`, groups: 2 },
    { reason: "copying to node 4, 0 %", groups: 1 },
  ]);
});

Deno.test("setLeaving() refuses unless enough nodes remain for all replicas, or a single one", async () => {
  // Replicas, other active nodes, and whether node 1 can leave.
  const cases = [[1, 0, false], [3, 0, false], [3, 2, false], [5, 4, false]] as const;
  const allowed = [[1, 1, true], [3, 1, true], [3, 3, true], [5, 5, true]] as const;
  for (const [replicas, others, canLeave] of [...cases, ...allowed]) {
    const active = Array.from({ length: 1 + others }, (_, at) => node(at + 1));
    // These can't take its groups.
    const useless: PlacedNode[] = [{ ...node(8), state: "leaving" }, { ...node(9), state: "lost" }];
    let table: PlacementTable = {
      ...{ replicas, replaceAfterMs: 1, groups: [[1]] },
      nodes: [...active, ...useless],
    };
    const access = { groupCount: 1, ask: () => members("1") } as unknown as GroupAccess; // all it uses
    const result = await setLeaving(
      {
        access,
        placements: { change: (change) => Promise.resolve(table = change(table) ?? table) },
      },
      1,
      true,
    );
    assert.deepEqual(
      [result, table.nodes[0]?.state],
      canLeave ? [undefined, "leaving"] : [{ refused: "too_few_nodes" }, "active"],
      `${replicas} replicas and ${others} other nodes`,
    );
  }
});

Deno.test("setReplicas() only succeeds once every group has its new size", async () => {
  for (const leaderless of [[], [0], [1], [0, 1]]) {
    const nodes = [node(1), node(2), node(3)];
    const table = { replicas: 3, replaceAfterMs: 1, nodes, groups: Array(2).fill([1, 2, 3]) };
    const access = {
      groupCount: 2,
      ask: () => ({ ...members("123"), size: { voters: 3, copies: 3 } }),
      submit: (group: number) =>
        leaderless.includes(group) ? { unavailable: "no_leader" } : { ok: "done" },
    } as unknown as GroupAccess; // all it uses
    const result = await setReplicas(
      {
        access,
        placements: { change: (change) => Promise.resolve(change(table)) },
      },
      1,
      undefined,
    );
    assert.deepEqual(
      result,
      leaderless.length > 0 ? { unavailable: "outcome_unknown" } : undefined,
    );
  }
});
