import assert from "node:assert/strict";
import { TableDamaged } from "../../stream/mod.ts";
import { tablesToMerge } from "./compaction.ts";

const table = (rowCount: number, deletions = 0, damage?: TableDamaged) => ({
  rowCount,
  deletions,
  damage,
  fileBytes: rowCount,
});
const always = () => true;

Deno.test("tablesToMerge() keeps both the tables and the rewrites of a row few", () => {
  const tables: ReturnType<typeof table>[] = [];
  let rewritten = 0;
  for (let n = 0; n < 50_000; n++) {
    tables.unshift(table(1));
    const rows = tables.splice(0, tablesToMerge(tables, false, always)).reduce(
      (sum, one) => sum + one.rowCount,
      0,
    );
    if (rows > 0) tables.unshift(table(rows));
    rewritten += rows;
    assert.ok(tables.length <= 24);
  }
  assert.ok(rewritten < 8 * 50_000, `${rewritten}`);
});

Deno.test("tablesToMerge() takes all for many deletions or an erasure, but needs room and intact tables", () => {
  assert.equal(tablesToMerge([table(1, 1), table(100)], false, always), 0);
  assert.equal(tablesToMerge([table(1, 1), table(100)], true, always), 2);
  assert.equal(tablesToMerge([table(30, 30), table(100)], false, always), 2);
  assert.equal(tablesToMerge([table(30, 30), table(100)], true, (bytes) => bytes < 100), 0);
  assert.equal(tablesToMerge([table(30, 30), table(100, 0, new TableDamaged())], true, always), 0);
});
