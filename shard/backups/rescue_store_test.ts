import assert from "node:assert/strict";
import { statePartKey } from "../../storage/backups/mod.ts";
import { FsColdStore } from "../../storage/cold/mod.ts";
import { DataDirectory } from "../../storage/data_directory.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { HeldStore } from "../cold/held_store.ts";
import { RescueStore } from "./rescue_store.ts";

function keyOf(group: number, index: number, part: number): string {
  const random = "0123456789abcdef";
  return statePartKey({ formation: COLD_FORMATION, group, index, life: "", random, part });
}

Deno.test("RescueStore keeps the newest state of each group in memory, up to its limit", async () => {
  const random = new SimRandom(1), disk = new SimDisk({ random });
  const directory = new DataDirectory(disk, "/data");
  directory.watch([{ isInPlace: () => Promise.resolve(false) }], new SimClock(), () => {});
  const files = new FsColdStore({ disk: directory.disk, random, root: "/data/backups" });
  const store = new RescueStore(new HeldStore(files), 3);
  const put = (key: string) => store.put(key, 1, [Uint8Array.of(7)]);
  const kept = [keyOf(1, 1, 0), keyOf(0, 2, 0), keyOf(0, 2, 1)];
  for (const key of [keyOf(0, 1, 0), keyOf(0, 1, 1), ...kept]) await put(key);
  assert.deepEqual(await Array.fromAsync(store.list(`${COLD_FORMATION}/`)), kept);
  assert.deepEqual(await store.get(keyOf(0, 2, 1), 0, 1), Uint8Array.of(7));
  await assert.rejects(put(keyOf(0, 2, 2)), /doesn't fit into memory.*ursulactl copy/);
  assert.deepEqual(disk.paths(), []);
});
