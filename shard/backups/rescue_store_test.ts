import assert from "node:assert/strict";
import { sharedLimit } from "../../io/shared_limit.ts";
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

/** Returns the files of a data directory that has vanished. */
function goneFiles(): { readonly disk: SimDisk; readonly files: HeldStore } {
  const random = new SimRandom(1), disk = new SimDisk({ random });
  const directory = new DataDirectory(disk, "/data");
  directory.watch([{ isInPlace: () => Promise.resolve(false) }], new SimClock(), () => {});
  const files = new FsColdStore({ disk: directory.disk, random, root: "/data/backups" });
  return { disk, files: new HeldStore(files) };
}

Deno.test("the RescueStores of a node share its limit, and one of them can use all of it", async () => {
  const shared = sharedLimit(3, 0), { files } = goneFiles();
  const [one, other] = [new RescueStore(files, 3, shared), new RescueStore(files, 3, shared)];
  const put = (store: RescueStore, key: string) => store.put(key, 1, [Uint8Array.of(7)]);
  for (const part of [0, 1, 2]) await put(one, keyOf(0, 1, part));
  await assert.rejects(put(other, keyOf(1, 1, 0)), /doesn't fit into memory/);
  await one.delete(keyOf(0, 1, 2));
  await put(other, keyOf(1, 1, 0));
});

Deno.test("RescueStore keeps the newest state of each group in memory, up to its limit", async () => {
  const { disk, files } = goneFiles(), store = new RescueStore(files, 3);
  const put = (key: string) => store.put(key, 1, [Uint8Array.of(7)]);
  const kept = [keyOf(1, 1, 0), keyOf(0, 2, 0), keyOf(0, 2, 1)];
  for (const key of [keyOf(0, 1, 0), keyOf(0, 1, 1), ...kept]) await put(key);
  assert.deepEqual(await Array.fromAsync(store.list(`${COLD_FORMATION}/`)), kept);
  assert.deepEqual(await store.get(keyOf(0, 2, 1), 0, 1), Uint8Array.of(7));
  await assert.rejects(put(keyOf(0, 2, 2)), /doesn't fit into memory.*ursulactl copy/);
  assert.deepEqual(disk.paths(), []);
});
