import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { BackupFile, BackupManifest } from "../../protocol/mod.ts";
import { type Command, GroupState } from "../../stream/mod.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { type ColdObject, MemoryColdStore, objectKey, putObject } from "../cold/mod.ts";
import { statePartKey, verifyBackup } from "./mod.ts";

const FORMATION = "f0000000";
const OLDER = "e0000000";

/** A backup of a group with two objects, whose state has three parts. */
async function given() {
  const store = new MemoryColdStore();
  const state = new GroupState({ group: 0, formation: FORMATION });
  const run = (command: Command) => {
    const response = state.apply(command, state.index + 1, 1_000);
    assert.ok("ok" in response, JSON.stringify(response));
  };
  run(openBucketOf("demo"));
  const objects: ColdObject[] = [];
  for (const number of [1, 2]) {
    const key = `demo/${number}`;
    run(createOf(key));
    run(appendOf(key, "hello"));
    const object = { number, term: 1, length: 100 };
    run({ type: "publish", key, offset: 5, object, contentType: "text/plain", digest: "d" });
    objects.push({ formation: FORMATION, group: 0, number, term: 1, bytes: 100 });
  }
  for (const object of objects) await putObject(store, object, [new Uint8Array(100)]);
  const bytes = joined([...state.export()]);
  const third = Math.ceil(bytes.length / 3);
  const files: BackupFile[] = [];
  for (const part of [0, 1, 2]) {
    const own = bytes.slice(part * third, (part + 1) * third);
    const name = { formation: FORMATION, group: 0, index: 9, life: "ab".repeat(16), random: "01" };
    const key = statePartKey({ ...name, part });
    await store.put(key, own.length, [own]);
    const sha256 = createHash("sha256").update(own).digest("hex");
    files.push({ key, size: own.length, sha256 });
  }
  const at = new Date(0).toISOString();
  const manifest: BackupManifest = {
    format: 1,
    cluster_id: "main",
    formation: FORMATION,
    older_formations: [OLDER],
    group_count: 1,
    version: "1.2.3",
    began_at: at,
    ended_at: at,
    kept: false,
    groups: [{ group: 0, at, index: 9, streams: 2, files }],
  };
  const clock = new SimClock();
  const progress: [done: number, total: number][] = [];
  const verify = () => {
    const { signal } = new AbortController();
    const onProgress = (done: number, total: number) => void progress.push([done, total]);
    return clock.until(verifyBackup(manifest, { store, clock, signal, onProgress }));
  };
  /** Changes a byte in the middle of a file. */
  const damage = async (key: string) => {
    const size = (await store.stat(key))?.size ?? assert.fail(key);
    const bytes = await store.get(key, 0, size);
    const middle = size >> 1;
    bytes[middle] = 1 ^ (bytes[middle] ?? 0);
    await store.put(key, size, [bytes]);
  };
  return { store, objects, files, verify, damage, progress };
}

Deno.test("verifyBackup() finds nothing wrong with a good backup, and reads all of it", async () => {
  const { verify, progress } = await given();
  assert.deepEqual(await verify(), []);
  const [done, total] = progress.at(-1) ?? [];
  assert.equal(done, total);
});

Deno.test("verifyBackup() finds each file that is damaged or missing", async () => {
  for (const hurt of ["damaged", "missing"]) {
    const { files: { length } } = await given();
    for (let at = 0; at < length + 2; at++) {
      const { store, objects, files, verify, damage } = await given();
      const keys = [...files.map(({ key }) => key), ...objects.map(objectKey)];
      const key = keys[at] ?? assert.fail();
      if (hurt === "damaged") await damage(key);
      else await store.delete(key);
      const problems = await verify();
      assert.ok(problems.some((problem) => problem.includes(key)), `${hurt} ${key}: ${problems}`);
    }
  }
});

Deno.test("verifyBackup() also accepts objects in the folder of an older cluster", async () => {
  const { store, objects: [object = assert.fail()], verify, damage } = await given();
  await store.delete(objectKey(object));
  const older = { ...object, formation: OLDER };
  await putObject(store, older, [new Uint8Array(100)]);
  assert.deepEqual(await verify(), []);
  await damage(objectKey(older));
  assert.equal((await verify()).length, 1);
});
