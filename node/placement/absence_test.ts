import assert from "node:assert/strict";
import { observed } from "./absence.ts";
import type { PlacedNode, PlacementTable } from "./table.ts";

const AFTER_MS = 900_000;

function nodeOf(id: number, more: Partial<PlacedNode> = {}): PlacedNode {
  const address = { host: `node-${id}`, port: 14_437, url: `http://node-${id}:4437` };
  return { id, store: "a", ...address, zone: "", role: "full", state: "active", ...more };
}

function tableOf(...nodes: PlacedNode[]): PlacementTable {
  return { replicas: 3, replaceAfterMs: AFTER_MS, nodes, groups: [] };
}

/** Observes the table again and again while these nodes are gone. */
function after(table: PlacementTable, gone: readonly number[], ms: number): PlacementTable {
  const see = ({ id }: PlacedNode) => ({ isPresent: !gone.includes(id) });
  let now = table;
  for (let at = 0; at <= ms; at += 60_000) now = observed(now, see, at) ?? now;
  return now;
}

const lost = ({ nodes }: PlacementTable) =>
  nodes.filter(({ state }) => state === "lost").map(({ id }) => id);
const many = (count: number, zones = 1) =>
  tableOf(...Array.from({ length: count }, (_, at) => nodeOf(at + 1, { zone: `${at % zones}` })));

Deno.test("observed() gives up a node that has been absent for too long, and takes it back", () => {
  const table = many(6);
  assert.equal(observed(table, () => ({ isPresent: true }), 0), undefined);
  assert.deepEqual(lost(after(table, [2], AFTER_MS - 60_000)), []);
  const without = after(table, [2], AFTER_MS);
  assert.deepEqual(lost(without), [2]);
  assert.deepEqual(after(without, [], 0), table);
});

Deno.test("observed() forgets an absence that has ended", () => {
  const table = many(6);
  assert.deepEqual(after(after(table, [2], AFTER_MS - 60_000), [], 0), table);
});

Deno.test("observed() gives up no whole zone, and not so many nodes that it may be the network", () => {
  assert.deepEqual(lost(after(many(9, 3), [1, 4, 7], AFTER_MS)), []);
  assert.deepEqual(lost(after(many(9, 3), [1, 4], AFTER_MS)), [1, 4]);
  assert.deepEqual(lost(after(many(5), [1, 2], AFTER_MS)), []);
  assert.deepEqual(
    lost(after(many(100), Array.from({ length: 11 }, (_, at) => at), AFTER_MS)).length,
    10,
  );
  assert.deepEqual(lost(after(many(100), Array.from({ length: 12 }, (_, at) => at), AFTER_MS)), []);
});

Deno.test("observed() takes a node with an empty disk for a new one once the old one is late", () => {
  const table = many(6);
  const see = ({ id }: PlacedNode) => ({ isPresent: true, store: id === 2 ? "b" : "a" });
  const noted = observed(table, see, 0) ?? table;
  assert.equal(observed(noted, see, AFTER_MS - 1), undefined);
  const node = observed(noted, see, AFTER_MS)?.nodes[1];
  assert.deepEqual(node, nodeOf(2, { store: "b", zone: "0" }));
});

Deno.test("observed() gives up no node that none can replace", () => {
  assert.deepEqual(lost(after(many(2), [2], AFTER_MS)), []);
  assert.deepEqual(lost(after(many(3), [2], AFTER_MS)), []);
  assert.deepEqual(lost(after(many(4), [2], AFTER_MS)), [2]);
});
