import assert from "node:assert/strict";
import { encodeTable, TABLE_ID } from "../../tests/fixtures/parking.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { TableStore } from "./mod.ts";

Deno.test("both copies of a finished table survive a power failure", async () => {
  const directory = "/tables", row = { key: "demo/a", value: new Uint8Array(60).fill(7) };
  // Each seed loses other directory entries, unless they were synced.
  for (let seed = 0; seed < 20; seed++) {
    const before = new SimDisk({ random: new SimRandom(seed) });
    await before.makeDirectory(directory);
    await new TableStore({ disk: before, directory })
      .put(0, TABLE_ID, ReadableStream.from([encodeTable([row])]));
    const disk = before.crash();
    assert.deepEqual(
      (await disk.list(directory)).sort(),
      [`g0-${TABLE_ID}.mirror`, `g0-${TABLE_ID}.table`],
    );
    const table = await new TableStore({ disk, directory }).open(0, TABLE_ID);
    assert.deepEqual(table.find(row.key), row.value);
  }
});
