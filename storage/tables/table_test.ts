import assert from "node:assert/strict";
import * as fc from "fast-check";
import { mergeRows, type Row, TableDamaged } from "../../stream/mod.ts";
import { compareUtf8 } from "../../stream/text.ts";
import { encodeTable, openTable } from "../../tests/fixtures/parking.ts";

const rowOf = (key: string, length = 60): Row => ({
  key,
  value: new Uint8Array(length).fill(key.length),
});

Deno.test("tables find and list the newest row of each key", async () => {
  const part = fc.constantFrom("a", "b", "a-", "ä", "\uffff", "😀", "\ufeff");
  const key = fc.array(part, { minLength: 2, maxLength: 4 }).map((parts) => parts.join("/"));
  const layer = fc.dictionary(key, fc.constantFrom(0, 60, 90, 5_000), { maxKeys: 60, size: "max" });
  await fc.assert(
    fc.property(
      fc.array(layer, { maxLength: 3 }),
      key,
      fc.nat(3),
      async (layers, after, depth) => {
        const rowsOf = (lengths: Record<string, number>) =>
          Object.keys(lengths).sort(compareUtf8).map((key) => rowOf(key, lengths[key]));
        const tables = await Promise.all(layers.map((one) => openTable(encodeTable(rowsOf(one)))));
        const all = rowsOf(Object.assign({}, ...layers.toReversed()));
        for (const [at, table] of tables.entries()) {
          for (const { key } of all) {
            assert.equal(table.find(key)?.length, layers[at]?.[key]);
          }
        }
        const prefix = after.split("/").slice(0, depth).map((part) => `${part}/`).join("");
        const inside = all.filter(({ key }) => key.startsWith(prefix));
        assert.deepEqual([...mergeRows(tables, { prefix })], inside);
        assert.deepEqual(
          [...mergeRows(tables, { prefix, after })],
          inside.filter(({ key }) => compareUtf8(key, after) > 0),
        );
      },
    ),
  );
});

Deno.test("a flipped bit or a missing end is always noticed, and never hides a row", async () => {
  const rows = Array.from({ length: 20 }, (_, n) => rowOf(`demo/${100 + n}`)),
    good = encodeTable(rows);
  for (let at = 0; at < good.length; at++) {
    for (const bytes of [good.with(at, (good[at] ?? 0) ^ 1 << at % 8), good.subarray(0, at)]) {
      await assert.rejects(async () => {
        const table = await openTable(bytes);
        for (const { key, value } of rows) assert.deepEqual(table.find(key), value);
      }, TableDamaged);
      await assert.rejects(
        async () => await Array.fromAsync((await openTable(bytes)).chunks()),
        TableDamaged,
      );
    }
  }
  await assert.rejects(openTable(good, "f".repeat(16)), TableDamaged, "the file of another table");
});

Deno.test("the filters rule out almost all absent keys and folders, with a few bytes for a row", async () => {
  const keys = Array.from({ length: 20_000 }, (_, n) => `demo/${1_000 + (n >> 3)}/${n & 7}`);
  const table = await openTable(encodeTable(keys.map((key) => rowOf(key, 200)), undefined, 16_384));
  for (const end of ["x", "/"]) {
    assert.ok(keys.filter((key) => table.mayHave(key + end)).length < 200);
  }
  assert.ok(table.memoryBytes - table.fileBytes < 4 * keys.length);
});
