import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type Candidate, planGroups } from "./plan.ts";

const none = (count: number) => Array.from({ length: count }, (): number[] => []);

/** How many groups each node has, and how many it should lead. */
function countsOf(groups: readonly (readonly number[])[], nodes: readonly Candidate[]) {
  const count = (has: (voters: readonly number[], id: number) => boolean) =>
    nodes.map(({ id }) => groups.filter((voters) => has(voters, id)).length);
  return {
    replicas: count((voters, id) => voters.includes(id)),
    leaders: count((voters, id) => voters[0] === id),
  };
}

const spread = (counts: readonly number[]) => Math.max(...counts) - Math.min(...counts);
const nodesIn = (...sizes: number[]): Candidate[] => {
  let id = 1;
  return sizes.flatMap((size, zone) =>
    Array.from({ length: size }, () => ({ id: id++, zone: `${zone}` }))
  );
};

Deno.test("planGroups() spreads groups and leaders evenly over nodes and zones", () => {
  for (const sizes of [[6], [2, 2, 2], [1, 1, 1, 1, 1], [3, 3, 3], [10, 10, 10]]) {
    const nodes = nodesIn(...sizes);
    const groups = planGroups(none(64), nodes, 3);
    const { replicas, leaders } = countsOf(groups, nodes);
    assert(spread(replicas) <= 1, `${sizes}: ${replicas}`);
    assert(spread(leaders) <= 1, `${sizes}: ${leaders}`);
    if (sizes.length < 3) continue;
    for (const voters of groups) {
      const zones = voters.map((id) => nodes.find((node) => node.id === id)?.zone);
      assert.equal(new Set(zones).size, 3);
    }
  }
});

Deno.test("planGroups() moves only what a new node needs, and what a lost node had", () => {
  const nodes = nodesIn(6);
  const before = planGroups(none(60), nodes.slice(0, 5), 3);
  const after = planGroups(before, nodes, 3);
  const moved = (one: number[][], other: number[][]) =>
    one.flatMap((voters, group) => voters.filter((id) => !other[group]?.includes(id))).length;
  assert.equal(moved(before, after), 30, "the new node gets a sixth of 180 replicas");
  const healed = planGroups(after, nodes.slice(1), 3);
  const lost = countsOf(after, nodes).replicas[0] ?? 0;
  assert(moved(after, healed) <= lost + 2, "hardly more than the lost ones");
});

Deno.test("planGroups() changes nothing the second time, whatever the nodes and groups are", async () => {
  const zones = fc.array(fc.nat(3), { minLength: 1, maxLength: 12 });
  const voters = fc.uniqueArray(fc.integer({ min: 1, max: 14 }), { maxLength: 5 });
  await fc.assert(fc.property(
    zones,
    fc.array(voters, { minLength: 1, maxLength: 40 }),
    fc.constantFrom(1, 3, 5),
    (zones, groups, replicas) => {
      const nodes = zones.map((zone, at) => ({ id: at + 1, zone: `${zone}` }));
      const planned = planGroups(groups, nodes, replicas);
      const size = Math.min(replicas, nodes.length);
      for (const found of planned) {
        assert.equal(found.length, size);
        assert.equal(new Set(found).size, size);
        assert(found.every((id) => id <= nodes.length));
      }
      assert.deepEqual(planGroups(planned, nodes, replicas), planned);
    },
  ));
});

Deno.test("planGroups() gives nodes without a zone their share", () => {
  const zones = ["", "", "", "", "a", "b"];
  const nodes = zones.map((zone, at) => ({ id: at + 1, zone }));
  const before = Array.from(
    { length: 64 },
    (_, at) => [1, 2, 3, 4].filter((id) => id !== at % 4 + 1),
  );
  const counts = new Map(nodes.map(({ id }) => [id, 0]));
  for (const id of planGroups(before, nodes, 3).flat()) counts.set(id, (counts.get(id) ?? 0) + 1);
  assert.deepEqual([...counts.values()], Array(6).fill(32));
});

Deno.test("planGroups() plans 1,024 groups of 100 nodes in 3 zones", () => {
  const nodes = nodesIn(34, 33, 33);
  const groups = planGroups(none(1024), nodes, 3);
  assert(spread(countsOf(groups, nodes).replicas) <= 2);
  const less = nodes.filter(({ id }) => id !== 7);
  assert(spread(countsOf(planGroups(groups, less, 3), less).replicas) <= 2);
});

Deno.test("planGroups() gives an impaired node no new replicas while another node can take them", () => {
  const nodes = nodesIn(5), before = planGroups(none(20), nodes, 3);
  const impaired = (id: number) =>
    nodes.map((node) => node.id === id ? { ...node, impairments: ["full_disk"] } : node);
  const groupsOf = (groups: readonly (readonly number[])[], id: number) =>
    [...groups.keys()].filter((group) => groups[group]?.includes(id));
  assert.deepEqual(planGroups(before, impaired(1), 3), before);
  const withoutFive = planGroups(before, impaired(1).slice(0, 4), 3);
  assert.deepEqual(groupsOf(withoutFive, 1), groupsOf(before, 1));
  const joined = planGroups(before, [...nodes, { id: 6, zone: "1", impairments: ["network"] }], 3);
  assert.deepEqual(joined, before);
  assert.equal(groupsOf(planGroups(before, impaired(1).slice(0, 3), 3), 1).length, 20);
});
