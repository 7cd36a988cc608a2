import assert from "node:assert/strict";
import { BACKUP_HOLD_MS, RESTORE_HOLD_MS } from "../../protocol/mod.ts";
import { MemoryColdStore } from "../cold/mod.ts";
import { heldBackups, holdBackup } from "./holds.ts";

/** All its objects were stored at time 0. */
class OldStore extends MemoryColdStore {
  override async stat(key: string) {
    const stat = await super.stat(key);
    return stat && { ...stat, modifiedMs: 0 };
  }
}

Deno.test("the hold of a restore lasts a day, and doesn't stop an operator", async () => {
  const store = new OldStore();
  await holdBackup(store, { formation: "f0", id: "1-a", reader: "0a" });
  await holdBackup(store, { formation: "f0", id: "2-b", reader: "restore0a" });
  const held = async (
    nowMs: number,
    withRestores = true,
  ) => [...await heldBackups(store, "f0", nowMs, undefined, withRestores)];
  assert.deepEqual(await held(BACKUP_HOLD_MS, false), ["1-a"]);
  assert.deepEqual(await held(BACKUP_HOLD_MS + 1, false), []);
  assert.deepEqual(await held(RESTORE_HOLD_MS), ["2-b"]);
  assert.deepEqual(await held(RESTORE_HOLD_MS + 1), []);
  assert.deepEqual(await held(0), [], "both are removed");
});
