/** `ursulactl backup ls` and `verify` with buckets and directories, without a cluster. */

import assert from "node:assert/strict";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/disk.ts";
import { systemRandom } from "../../io/random.ts";
import { backupIdAt, writeEndMarks } from "../../storage/backups/mod.ts";
import { openColdStore } from "../../storage/cold/mod.ts";
import { startStrictS3 } from "../cold/strict_s3.ts";
import { storeBackup } from "../fixtures/stored_backup.ts";
import { start } from "../http/client.ts";
import { ctl } from "./ctl.ts";

const OLD = "aa0000000000000002", NEW = "bb0000000000000002";
const FIRST = backupIdAt(1_000), LATEST = backupIdAt(2_000);
/** Nobody listens at this address. */
const NODES = ["--url", "http://127.0.0.1:1"];

/** A bucket with backups of two clusters. */
async function givenBucket() {
  const server = startStrictS3();
  const clock = new SystemClock();
  const io = { clock, disk: systemDisk, random: systemRandom };
  const { endpoint, bucket } = server;
  const place = { bucket, endpoint, root: "prod", accessKeyId: "a", secretAccessKey: "b" };
  const store = await openColdStore({ kind: "s3", ...place }, io);
  await storeBackup(store, OLD, FIRST);
  await storeBackup(store, NEW, LATEST);
  const env = {
    URSULA_COLD_S3_ENDPOINT: endpoint,
    URSULA_COLD_S3_ACCESS_KEY_ID: "a",
    URSULA_COLD_S3_SECRET_ACCESS_KEY: "b",
  };
  return {
    server,
    store,
    env,
    async [Symbol.asyncDispose]() {
      store.close();
      clock.close();
      await server.stop();
    },
  };
}

Deno.test("backup ls and verify read a bucket without a cluster", async () => {
  await using given = await givenBucket();
  const { env, store, server } = given;
  const named = { ...env, URSULA_COLD_S3_BUCKET: server.bucket, URSULA_COLD_ROOT: "prod" };
  const flags = ["--cold-s3-bucket", server.bucket, "--cold-root", "prod"];
  const ways = [
    { args: [`s3://${server.bucket}/prod`], env },
    { args: flags, env },
    { args: [], env: named },
  ];
  for (const { args, env } of ways) {
    const { code, stdout, stderr } = await ctl(["backup", "ls", ...args], { env });
    assert.equal(code, 0, stderr);
    const names = stdout.split("\n").map((line) => line.split(" ")[0]);
    assert.deepEqual(names, ["BACKUP", `${NEW}/${LATEST}`, `${OLD}/${FIRST}`, ""]);
    const verified = await ctl(["backup", "verify", ...args], { env });
    assert.equal(verified.stdout, `backup ${LATEST} is intact\n`, verified.stderr);
  }
  const [state = ""] = await Array.fromAsync(store.list(`${OLD}/backups/0/`));
  await store.delete(state);
  const older = await ctl(["backup", "verify", `${OLD}/${FIRST}`], { env: named });
  assert.equal(older.code, 1);
  assert.equal(older.stdout, `s3://${server.bucket}/prod: ${state}: the file is missing\n`);
});

Deno.test("backup ls explains what is wrong with a bucket, and what to do without a cluster", async () => {
  await using given = await givenBucket();
  const missing = await ctl(["backup", "ls", "s3://another"], { env: given.env });
  assert.match(missing.stderr, /s3:\/\/another: create the bucket, or choose another one/);
  const invalid = await ctl(["backup", "ls", "--cold-s3-bucket", "?"], { env: given.env });
  assert.match(invalid.stderr, /cold-s3-bucket/);
  const nameless = await ctl(["backup", "ls", "s3://"], { env: given.env });
  assert.match(nameless.stderr, /s3:\/\/ doesn't name a bucket/);
  const gone = await ctl(["backup", "ls", ...NODES]);
  assert.match(gone.stderr, /without a cluster, name their folder, or their bucket/);
});

Deno.test("with an incomplete listing, no command passes off a backup as the latest", async () => {
  await using given = await givenBucket();
  const { env, store, server } = given, url = `s3://${server.bucket}/prod`;
  await writeEndMarks(store, NEW);
  server.rules.unlisted = `prod/${NEW}/backups/zz.end`;
  for (const verb of ["ls", "verify"]) {
    const { code, stdout, stderr } = await ctl(["backup", verb, url], { env });
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /listing is incomplete.*the store's own tools/);
  }
  await using node = await start({ memory: true, args: ["--raft-group-count", "1"] });
  const restored = await ctl(["restore", "--from", url, "demo", "--url", node.url], { env });
  assert.equal(restored.code, 1);
  assert.match(restored.stderr, /listing is incomplete.*name a backup with --backup/);
});

Deno.test("backup verify reads everything in a copy of a bucket", async () => {
  const root = await Deno.makeTempDir();
  const clock = new SystemClock();
  const io = { clock, disk: systemDisk, random: systemRandom };
  const store = await openColdStore({ kind: "fs", root }, io);
  try {
    await storeBackup(store, OLD, LATEST);
    const intact = await ctl(["backup", "verify", root]);
    assert.equal(intact.code, 0, intact.stderr + intact.stdout);
    const [state = ""] = await Array.fromAsync(store.list(`${OLD}/backups/0/`));
    await store.delete(state);
    const damaged = await ctl(["backup", "verify", root]);
    assert.equal(damaged.code, 1);
    assert.match(damaged.stdout, /the file is missing/);
  } finally {
    clock.close();
    await Deno.remove(root, { recursive: true });
  }
});
