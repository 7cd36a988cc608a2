import assert from "node:assert/strict";
import { type ParkedTable, TableDamaged, TableUnreadable } from "../../stream/mod.ts";
import { encodeTable } from "../../tests/fixtures/parking.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { TableStore } from "./mod.ts";

const KEY = "demo/a", VALUE = new Uint8Array(60).fill(7);

/** A store without a cache, with two tables of group 0 and one of group 1. */
async function given(filesMax: number) {
  const disk = new SimDisk({ random: new SimRandom(1) });
  await disk.makeDirectory("/tables");
  const store = new TableStore({ disk, directory: "/tables" }, 0);
  store.keepOpen(filesMax);
  const put = (group: number, digit: string): Promise<ParkedTable> => {
    const id = digit.repeat(16), bytes = encodeTable([{ key: KEY, value: VALUE }], id);
    return store.put(group, id, ReadableStream.from([bytes]));
  };
  return {
    disk,
    store,
    put,
    tables: [await put(0, "a"), await put(0, "b"), await put(1, "c")] as const,
  };
}

Deno.test("a shortage of file descriptors leaves a table unreadable for now, but not damaged", async () => {
  const { disk, tables: [table] } = await given(4);
  disk.starve(true);
  assert.equal(table.keepOpen(), false);
  const isShortage = (error: unknown) =>
    error instanceof TableUnreadable && !(error instanceof TableDamaged);
  assert.throws(() => table.find(KEY), isShortage);
  assert.deepEqual([table.flaw, table.damage], [undefined, undefined]);
  disk.starve(false);
  assert.deepEqual(table.find(KEY), VALUE);
});

Deno.test("the tables of one group stay open together, and other groups make room", async () => {
  const { disk, store, tables: [first, second, other] } = await given(1);
  assert.ok([other, first, second].every((table) => table.keepOpen()));
  assert.equal(disk.openFiles, 2);
  disk.starve(true);
  for (const table of [first, second]) assert.deepEqual(table.find(KEY), VALUE);
  assert.equal(other.keepOpen(), false);
  store.keepOpen(0);
  assert.equal(disk.openFiles, 0);
});

Deno.test("an open table notices that its files are gone, and uses those of a repair", async () => {
  const { disk, store, put, tables: [table] } = await given(4);
  table.keepOpen();
  await put(0, "a");
  assert.deepEqual([table.find(KEY), table.flaw], [VALUE, undefined]);
  for (const path of disk.paths().filter((path) => path.includes("-a"))) await disk.remove(path);
  assert.throws(() => table.find(KEY), TableDamaged);
  await put(0, "a");
  assert.deepEqual(table.find(KEY), VALUE);
  await store.sweep(0, () => []);
  assert.equal(disk.openFiles, 0);
});
