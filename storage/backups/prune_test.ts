import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { BACKUP_HOLD_MS, type BackupManifest } from "../../protocol/mod.ts";
import { MemoryColdStore, type ObjectStat } from "../cold/mod.ts";
import { tablePartKey } from "./keys.ts";
import {
  backupIdAt,
  BackupPruner,
  holdBackup,
  listBackups,
  releaseBackup,
  statePartKey,
  writeManifest,
} from "./mod.ts";

const FORMATION = "f0";
const HOUR_MS = 3_600_000;
const BEGAN_MS = Date.UTC(2026, 0, 1);

/** Knows when it got each object, unlike one in memory. */
class DatedStore extends MemoryColdStore {
  nowMs = BEGAN_MS;
  readonly #dates = new Map<string, number>();

  override async put(...[key, ...rest]: Parameters<MemoryColdStore["put"]>): Promise<void> {
    await super.put(key, ...rest);
    this.#dates.set(key, this.nowMs);
  }

  override async stat(key: string): Promise<ObjectStat | undefined> {
    const found = await super.stat(key);
    return found && { ...found, modifiedMs: this.#dates.get(key) };
  }
}

function given() {
  const store = new DatedStore();
  const pruner = new BackupPruner(store, FORMATION, HOUR_MS);
  /** Stores a state of the only group. Each has another index. */
  const save = async (index: number) => {
    const name = { formation: FORMATION, group: 0, index, life: "ab".repeat(16), random: "0123" };
    const key = statePartKey({ ...name, part: 0 });
    await store.put(key, 1, [new Uint8Array(1)]);
    return key;
  };
  /** Makes a backup of a state, a minute after the last one. */
  const backUp = async (index: number, kept = false, more: Partial<BackupManifest> = {}) => {
    const files = [{ key: await save(index), size: 1, sha256: "0".repeat(64) }];
    store.nowMs += 60_000;
    const at = new Date(store.nowMs).toISOString();
    const manifest: BackupManifest = {
      format: 1,
      cluster_id: "main",
      formation: FORMATION,
      older_formations: [],
      group_count: 1,
      version: "1.2.3",
      began_at: at,
      ended_at: at,
      kept,
      groups: [{ group: 0, at, index, streams: 1, files }],
      ...more,
    };
    const id = backupIdAt(store.nowMs);
    await writeManifest(store, id, manifest);
    return { id, key: files[0]?.key ?? "" };
  };
  const prune = () => pruner.prune(store.nowMs);
  const ids = async () => (await listBackups(store, FORMATION)).toSorted();
  const has = async (key: string) => await store.stat(key) !== undefined;
  return { store, save, backUp, prune, ids, has };
}

Deno.test("prune() removes old backups with their states, except for those that are kept", async () => {
  const { store, backUp, prune, ids, has } = given();
  const made = [];
  for (let index = 1; index <= 7; index++) made.push(await backUp(index, index <= 2));
  await prune();
  const left = made.filter((_, at) => at !== 2 && at !== 3);
  assert.deepEqual(await ids(), left.map(({ id }) => id));
  store.nowMs += 2 * HOUR_MS;
  await prune();
  assert.deepEqual(await ids(), left.map(({ id }) => id));
  const there = await Promise.all(made.map(({ key }) => has(key)));
  assert.deepEqual(there, [true, true, false, false, true, true, true]);
});

Deno.test("prune() keeps states of a backup that may still be in progress", async () => {
  const { store, save, prune, has } = given();
  const key = await save(1);
  for (const [passedMs, isThere] of [[0, true], [HOUR_MS, true], [1, false]] as const) {
    store.nowMs += passedMs;
    await prune();
    assert.equal(await has(key), isThere, `${store.nowMs - BEGAN_MS} ms`);
  }
});

Deno.test("prune() deletes nothing more once it has failed", async () => {
  const { store, save, prune } = given();
  for (let index = 1; index <= 50; index++) await save(index);
  store.nowMs += 2 * HOUR_MS;
  let started = 0, running = 0;
  store.delete = async () => {
    if (++started === 1) throw new Error("denied");
    running++;
    await setImmediate();
    running--;
  };
  await assert.rejects(prune(), /denied/);
  assert.deepEqual([started, running], [8, 0]);
});

Deno.test("prune() deletes nothing if a manifest can't be read", async () => {
  const { store, backUp, save, prune, ids, has } = given();
  const made = [];
  for (let index = 1; index <= 6; index++) made.push(await backUp(index));
  const state = await save(7);
  store.nowMs += 2 * HOUR_MS;
  await store.put(`${FORMATION}/backups/${made[0]?.id}.json`, 1, [new Uint8Array(1)]);
  await assert.rejects(prune());
  assert.equal((await ids()).length, 6);
  assert.equal(await has(state), true);
});

Deno.test("prune() goes on if somebody else deletes a backup meanwhile", async () => {
  const { store, backUp, prune, ids } = given();
  const { id } = await backUp(1);
  for (let index = 2; index <= 6; index++) await backUp(index);
  const list = store.list.bind(store);
  store.list = async function* (prefix) {
    yield* list(prefix);
    await store.delete(`${FORMATION}/backups/${id}.json`);
  };
  await prune();
  assert.equal((await ids()).length, 3);
});

Deno.test("prune() deletes nothing while the store lists a manifest that it can't find", async () => {
  const { store, backUp, prune, has } = given();
  const { id, key } = await backUp(1);
  store.nowMs += 2 * HOUR_MS;
  const [list, manifest] = [store.list.bind(store), `${FORMATION}/backups/${id}.json`];
  await store.delete(manifest);
  store.list = async function* (prefix) {
    yield* list(prefix);
    if (manifest.startsWith(prefix)) yield manifest;
  };
  await assert.rejects(prune(), { kind: "not_found" });
  assert.equal(await has(key), true);
});

Deno.test("prune() keeps a backup while any reader holds it, and forgets readers that went silent", async () => {
  const { store, backUp, prune, ids, has } = given();
  const { id, key } = await backUp(1);
  for (let index = 2; index <= 5; index++) await backUp(index);
  store.nowMs += 2 * HOUR_MS;
  const hold = (reader: string) => ({ formation: FORMATION, id, reader });
  await holdBackup(store, hold("a1"));
  await holdBackup(store, hold("b2"));
  await releaseBackup(store, hold("a1"));
  for (const [passedMs, isThere] of [[0, true], [BACKUP_HOLD_MS, true], [1, false]] as const) {
    store.nowMs += passedMs;
    await prune();
    assert.deepEqual([(await ids()).includes(id), await has(key)], [isThere, isThere]);
  }
  assert.deepEqual(await Array.fromAsync(store.list(`${FORMATION}/backups/holds/`)), []);
});

Deno.test("prune() only shortens a history if it is told to, whatever the clocks of nodes say", async () => {
  const { store, backUp, prune, ids, has } = given();
  const keys: string[] = [];
  for (let day = 0; day < 6; day++) {
    keys.push((await backUp(day, false, { retention_ms: 30 * 24 * HOUR_MS })).key);
    store.nowMs += 24 * HOUR_MS;
  }
  // A node without the option, and with a clock that is years ahead.
  for (let index = 6; index < 12; index++) {
    await backUp(index, false, { ended_at: "2040-01-01T00:00:00Z" });
  }
  await prune();
  assert.deepEqual([(await ids()).length, await has(keys[0] ?? "")], [6 + 3, true]);
  await new BackupPruner(store, FORMATION, HOUR_MS, 60 * HOUR_MS).prune(store.nowMs);
  assert.deepEqual([(await ids()).length, await has(keys[0] ?? "")], [2 + 3, false]);
  await new BackupPruner(store, FORMATION, HOUR_MS, 0).prune(store.nowMs);
  assert.equal((await ids()).length, 3);
});

Deno.test("prune() removes a temporary backup once its reader has had time to hold it", async () => {
  const { store, backUp, prune, ids } = given();
  const { id } = await backUp(1, true, { temporary: true });
  store.nowMs += BACKUP_HOLD_MS;
  await prune();
  assert.deepEqual(await ids(), [id]);
  store.nowMs++;
  await prune();
  assert.deepEqual(await ids(), []);
});

Deno.test("prune() keeps an unnamed table until a later backup exists, and unknown files for ever", async () => {
  const { store, backUp, prune, has } = given();
  await backUp(1);
  const keys = [
    tablePartKey({ formation: FORMATION, group: 0, id: "ab", part: 0 }),
    `${FORMATION}/backups/new.kind`,
  ];
  for (const key of keys) await store.put(key, 1, [new Uint8Array(1)]);
  store.nowMs += 2 * HOUR_MS;
  await prune();
  assert.deepEqual(await Promise.all(keys.map(has)), [true, true]);
  await backUp(2);
  await prune();
  assert.deepEqual(await Promise.all(keys.map(has)), [false, true]);
});

Deno.test("prune() finds the oldest backups in any order, and if only some have a retention", async () => {
  const { store, backUp, prune, ids } = given(), list = store.list.bind(store);
  store.list = async function* (prefix) {
    yield* (await Array.fromAsync(list(prefix))).reverse();
  };
  await backUp(1, false, { retention_ms: HOUR_MS });
  store.nowMs += 2 * HOUR_MS;
  const newest = [await backUp(2), await backUp(3), await backUp(4)];
  await prune();
  assert.deepEqual(await ids(), newest.map(({ id }) => id));
});
