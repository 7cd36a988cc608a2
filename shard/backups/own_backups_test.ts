import assert from "node:assert/strict";
import { objectKey } from "../../storage/cold/mod.ts";
import { statePartKey } from "../../storage/backups/mod.ts";
import { ColdGroup } from "../../tests/fixtures/cold_group.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { HeldStore } from "../cold/held_store.ts";
import { OwnBackups } from "./own_backups.ts";

const HOUR = 3_600_000;
const NAME = { formation: COLD_FORMATION, group: 0, index: 7, life: "", random: "0a" };
const STATE = statePartKey({ ...NAME, part: 0 });

/** A group with one object, in a node's own store that a backup is copied from. */
async function given() {
  const cold = await ColdGroup.open({ isShared: false });
  await cold.append("demo/a", "hello");
  const [number] = await cold.flush();
  const object = cold.group.state.cold.objects.get(number);
  assert.ok(object !== undefined);
  const key = objectKey({ formation: COLD_FORMATION, group: 0, ...object });
  const store = new HeldStore(cold.store);
  const log = (line: string) => void cold.lines.push(line);
  const own = new OwnBackups(store, COLD_FORMATION, [0], cold.clock, log);
  return { cold, store, own, key };
}

async function stop({ cold, own }: Awaited<ReturnType<typeof given>>): Promise<void> {
  await cold.clock.until(own.stop());
  assert.deepEqual(cold.lines, []);
}

Deno.test("OwnBackups keeps objects and states for a day after they were last copied", async () => {
  const all = await given();
  const { cold, store, own, key } = all;
  own.hold(cold.group, NAME);
  await store.put(STATE, 1, [new Uint8Array(1)]);
  await store.delete(key);
  await cold.clock.run(20 * HOUR);
  own.use(0);
  await cold.clock.run(20 * HOUR);
  assert.deepEqual(await cold.store.keys(), [key, STATE]);
  await cold.clock.run(5 * HOUR);
  assert.deepEqual(await cold.store.keys(), []);
  await stop(all);
});

Deno.test("OwnBackups removes what a newer backup replaces, and what a restart left", async () => {
  const all = await given();
  const { cold, store, own, key } = all;
  await store.put(STATE, 1, [new Uint8Array(1)]);
  await cold.clock.run(HOUR);
  assert.deepEqual(await cold.store.keys(), [key]);
  own.hold(cold.group, NAME);
  await store.put(STATE, 1, [new Uint8Array(1)]);
  own.hold(cold.group, { ...NAME, random: "0b" });
  await cold.clock.run(3 * HOUR);
  assert.deepEqual(await cold.store.keys(), [key]);
  await stop(all);
});

Deno.test("HeldStore deletes nothing that was stored again in the meantime", async () => {
  const all = await given();
  const { cold, store, key } = all;
  store.hold("backup", new Set([key]));
  await store.delete(key);
  await store.put(key, 1, [new Uint8Array(1)]);
  await store.release("backup");
  assert.deepEqual(await cold.store.keys(), [key]);
  await store.delete(key);
  assert.deepEqual(await cold.store.keys(), []);
  await stop(all);
});
