/** What relies on a key not being listed, with a store that silently ends its listings early. */

import assert from "node:assert/strict";
import { Presence } from "../../node/cold/presence.ts";
import type { BackupManifest } from "../../protocol/mod.ts";
import { OtherUsers } from "../../shard/cold/other_users.ts";
import {
  backupIdAt,
  BackupPruner,
  clustersIn,
  heldBackups,
  holdBackup,
  listBackups,
  manifestKey,
  statePartKey,
  writeManifest,
} from "../../storage/backups/mod.ts";
import { ColdMove, objectKey, writeHeartbeat } from "../../storage/cold/mod.ts";
import { SimClock } from "./clock.ts";
import { SimBucket } from "./cold_store.ts";
import { SimRandom } from "./random.ts";

const FORMATION = "f0";
const HOUR_MS = 3_600_000;
const NEVER = new AbortController().signal;
const OBJECT = { formation: FORMATION, group: 0, number: 1, term: 2 ** 40 };
const INCOMPLETE = { kind: "incomplete" };

/** A cluster with the process `aa`, which has announced itself and stored an object. */
async function given() {
  const clock = new SimClock();
  const bucket = new SimBucket({ clock, random: new SimRandom(1), latencyMsMax: 5 });
  const store = bucket.open(1, clock);
  const presenceOf = (process: string) => {
    const belongsTo = () => Promise.resolve();
    return new Presence({ store, formation: FORMATION, process, peers: () => [], belongsTo }, []);
  };
  const presence = presenceOf("aa");
  await clock.until(presence.announce());
  await clock.run(60_000);
  bucket.put(objectKey(OBJECT), new Uint8Array(1));
  await clock.run(60_000);
  const backUp = async (index: number, kept: boolean): Promise<string> => {
    const name = { formation: FORMATION, group: 0, index, life: "aa", random: "01", part: 0 };
    const files = [{ key: statePartKey(name), size: 1, sha256: "0".repeat(64) }];
    bucket.put(statePartKey(name), new Uint8Array(1));
    const id = backupIdAt(Math.floor(clock.wallMs())), at = new Date(clock.wallMs()).toISOString();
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
    };
    await clock.until(writeManifest(store, id, manifest));
    await clock.run(2 * HOUR_MS);
    return id;
  };
  /** Asks a shard that has just started whether the object may be deleted. */
  const mayDelete = async (): Promise<boolean> => {
    const own = { process: "aa", past: [], isMarked: false };
    const users = new OtherUsers(store, FORMATION, own, clock);
    await clock.until(users.refresh(NEVER));
    return await clock.until(users.mayDelete({ ...OBJECT, idleMs: 24 * HOUR_MS }, NEVER));
  };
  return { clock, bucket, store, presence, presenceOf, backUp, mayDelete };
}

Deno.test("short listings: pruning deletes nothing, and backups are still listed", async () => {
  const { clock, bucket, store, backUp } = await given();
  const ids: string[] = [];
  for (let index = 1; index <= 5; index++) ids.unshift(await backUp(index, index === 1));
  const keys = bucket.keys();
  const prune = () =>
    clock.until(new BackupPruner(store, FORMATION, HOUR_MS).prune(clock.wallMs()));
  // Five states, five manifests, and two end marks.
  for (bucket.faults.listedMax = 0; bucket.faults.listedMax < 12; bucket.faults.listedMax++) {
    await assert.rejects(prune(), INCOMPLETE);
    assert.deepEqual(bucket.keys(), keys);
  }
  bucket.faults.listedMax = 8;
  assert.deepEqual(await clock.until(listBackups(store, FORMATION)), ids);
  bucket.heal();
  await prune();
  assert.equal(bucket.keys().length, keys.length - 2);
});

Deno.test("short listings: pruning deletes nothing if a manifest is left out in the middle", async () => {
  const { clock, bucket, store, backUp } = await given();
  const hidden = manifestKey(FORMATION, await backUp(1, true));
  await backUp(2, false);
  const keys = bucket.keys(), list = store.list.bind(store);
  store.list = async function* (prefix) {
    for await (const key of list(prefix)) if (key !== hidden) yield key;
  };
  const pruner = new BackupPruner(store, FORMATION, HOUR_MS);
  await assert.rejects(clock.until(pruner.prune(clock.wallMs())), INCOMPLETE);
  assert.deepEqual(bucket.keys(), keys);
});

Deno.test("short listings: a hold isn't overlooked", async () => {
  const { clock, bucket, store, backUp } = await given();
  for (const id of [await backUp(1, true), await backUp(2, true)]) {
    await clock.until(holdBackup(store, { formation: FORMATION, id, reader: "01" }));
  }
  bucket.faults.listedMax = 1;
  await assert.rejects(clock.until(heldBackups(store, FORMATION, clock.wallMs())), INCOMPLETE);
});

Deno.test("short listings: garbage collection keeps the objects of a backup that it has never seen", async () => {
  const { bucket, presence, clock, backUp, mayDelete } = await given();
  for (let index = 1; index <= 2; index++) await backUp(index, false);
  await clock.until(presence.announce());
  assert.equal(await mayDelete(), true);
  await backUp(3, true);
  await clock.until(presence.announce());
  bucket.faults.listedMax = 3;
  await assert.rejects(mayDelete(), INCOMPLETE);
});

Deno.test("short listings: garbage collection keeps the objects of a clone that it has never seen", async () => {
  const { clock, bucket, presenceOf, mayDelete } = await given();
  assert.equal(await mayDelete(), true);
  await clock.until(presenceOf("bb").announce());
  bucket.faults.listedMax = 2;
  await assert.rejects(mayDelete(), INCOMPLETE);
});

Deno.test("short listings: a running clone isn't forgotten, and heartbeats go on", async () => {
  const { clock, bucket, store, presence, presenceOf } = await given();
  await clock.until(presenceOf("bb").announce());
  await clock.run(15 * 24 * HOUR_MS);
  await clock.until(writeHeartbeat(store, FORMATION, "bb", "cc"));
  await clock.until(writeHeartbeat(store, FORMATION, "aa", "aa"));
  const keys = bucket.keys(), seenMs = () => bucket.stat("f0/lives/aa-aa.seen")?.modifiedMs ?? 0;
  const beforeMs = seenMs();
  await clock.run(60_000);
  // The clone's old heartbeat is listed, but not its new one.
  bucket.faults.listedMax = 3;
  await assert.rejects(clock.until(presence.announce()), INCOMPLETE);
  assert.deepEqual(bucket.keys(), keys);
  assert.ok(seenMs() > beforeMs);
});

Deno.test("short listings: a move doesn't begin with the progress of an earlier one", async () => {
  const { clock, bucket, store } = await given();
  const move = new ColdMove(store, FORMATION);
  for (const group of [0, 1]) await clock.until(move.finish(group, NEVER));
  bucket.faults.listedMax = 1;
  await assert.rejects(clock.until(move.begin(NEVER)), INCOMPLETE);
});

Deno.test("short listings: a recovery finds its cluster, but doesn't take a backup for the latest", async () => {
  const { clock, bucket, store, backUp } = await given();
  for (let index = 1; index <= 2; index++) await backUp(index, false);
  bucket.faults.listedMax = 2;
  const found = await clock.until(clustersIn(store, "main"));
  assert.deepEqual(found.map(({ formation }) => formation), [FORMATION]);
  await assert.rejects(clock.until(listBackups(store, FORMATION)), INCOMPLETE);
});
