import assert from "node:assert/strict";
import { BACKUP_HOLD_MS, RESTORE_HOLD_MS } from "../../protocol/mod.ts";
import { MemoryColdStore } from "../cold/mod.ts";
import { heldBackups, holdBackup, releaseBackup } from "./holds.ts";

const STORED_MS = 1e12;

/** All its objects were stored at the same time. */
class OldStore extends MemoryColdStore {
  override async stat(key: string) {
    const stat = await super.stat(key);
    return stat && { ...stat, modifiedMs: STORED_MS };
  }
}

Deno.test("the hold of a restore lasts a day, and doesn't stop an operator", async () => {
  const store = new OldStore();
  await holdBackup(store, { formation: "f0", id: "1-a", reader: "0a" });
  await holdBackup(store, { formation: "f0", id: "2-b", reader: "restore0a" });
  const held = async (
    ageMs: number,
    withRestores?: boolean,
  ) => [...await heldBackups(store, "f0", STORED_MS + ageMs, undefined, withRestores)];
  assert.deepEqual(await held(BACKUP_HOLD_MS, false), ["1-a"]);
  assert.deepEqual(await held(BACKUP_HOLD_MS + 1, false), []);
  assert.deepEqual(await held(RESTORE_HOLD_MS), ["2-b"]);
  assert.deepEqual(await held(RESTORE_HOLD_MS + 1), []);
  assert.deepEqual(await held(0), [], "both are removed");
});

Deno.test("heldBackups() ignores other files, and holds that end while it lists them", async () => {
  const store = new OldStore(), other = "f0/backups/holds/1-0a.holder";
  await store.put(other, 0, []);
  const hold = { formation: "f0", id: "2-b", reader: "0a" }, stat = store.stat.bind(store);
  await holdBackup(store, hold);
  store.stat = async (key) => {
    if (key !== other) await releaseBackup(store, hold);
    return await stat(key);
  };
  for (const nowMs of [STORED_MS, Infinity]) {
    assert.equal((await heldBackups(store, "f0", nowMs)).size, 0);
  }
  assert.ok(await stat(other));
});
