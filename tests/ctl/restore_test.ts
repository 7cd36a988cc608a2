/** `ursulactl restore` from the cluster's store, from a bucket and from a folder. */

import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { s3Flags, startS3 } from "../cold/s3_servers.ts";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { JobApp, jobsOf } from "./copied_jobs.ts";
import { ask, BYTES, fillBucket, JSON_TYPE, must, operating, Relay, viewsOf } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const GROUPS = ["--raft-group-count", "4"];

Deno.test("restore brings a bucket back from S3, reads little else, and holds the backup meanwhile", async () => {
  const s3 = await startS3();
  await using _stopping = { [Symbol.asyncDispose]: () => s3.stop() };
  const { args, env } = s3Flags(s3);
  await using node = await NodeWithin.start({ args: [...GROUPS, ...args], env });
  await using admin = new Relay({ url: node.adminUrl });
  const { run, json } = operating(
    { url: node.url, adminUrl: admin.url },
    { ...env, URSULA_COLD_S3_ENDPOINT: s3.endpoint },
  );
  const names = await fillBucket(node, "users");
  for (let n = 0; n < 8; n++) {
    const noise = new Uint8Array(512 << 10).map(() => Math.random() * 256);
    await must(node, "PUT", `/v1/stream/others/${n}`, BYTES, noise);
    // The others stay hot, so the states of the groups have them.
    if (n === 3) await json("flush-cold", "--all");
  }
  await must(node, "POST", "/users/bytes", BYTES, "hot");
  const wanted = await viewsOf(node, "users", names);
  const { headers } = await must(node, "HEAD", "/users/account");
  await eventually(async () => (await run("backup")).code === 0, "the store knows the node");
  const { id } = await json("backup");
  await json("rm", "/users", "--yes");
  const between = new Date().toISOString();
  await json("backup");

  assert.match((await run("restore", "/users")).stderr, /has nothing of \/users; .*--before/);
  assert.match(
    (await run("restore", "/users", "--before", "1d")).stderr,
    /no backup .* is that old.*before a recovery/,
  );
  const plan = await run("restore", "/users", "--before", between);
  assert.match(plan.stdout, /^10 streams would be restored/m, plan.stderr);
  assert.ok(plan.stdout.endsWith(`nothing was changed; to restore, add --backup ${id} --yes\n`));
  assert.equal((await ask(node, "GET", "/users")).status, 404);

  const deletions = new Set<number>();
  admin.intercept = async ({ url }, pass) => {
    if (url.includes(".state")) {
      deletions.add((await ask({ url: node.adminUrl }, "DELETE", ADMIN_PATHS.backup(id))).status);
    }
    return await pass();
  };
  const { streams, read_bytes } = await json("restore", "/users", "--backup", id, "--yes");
  assert.deepEqual([streams, [...deletions]], [10, [409]]);
  assert.ok(read_bytes < 512 << 10, `${read_bytes}`);
  assert.deepEqual(await viewsOf(node, "users", names), wanted);
  const old = await ask(
    node,
    "GET",
    `/users/account?incarnation=${headers.get("stream-incarnation")}`,
  );
  assert.equal(old.status, 412);

  const from = ["--from", `s3://${s3.bucket}`];
  await json("restore", "/users", ...from, "--backup", id, "--as", "/again", "--yes");
  assert.deepEqual(await viewsOf(node, "again", names), wanted);
  await must({ url: node.adminUrl }, "DELETE", ADMIN_PATHS.backup(id));
});

Deno.test("restore from a folder leaves what is there, and never replaces it with damaged data", async () => {
  await using node = await NodeWithin.start({ args: GROUPS });
  const { run, json } = operating(node);
  const folder = `${node.dataDir}/../backups`;
  const text = async (name: string) => (await ask(node, "GET", `/v1/stream/users/${name}`)).text;
  for (const name of ["kim/a", "kim/b", "kim/c", "kimberly"]) {
    await must(node, "PUT", `/v1/stream/users/${name}`, JSON_TYPE, "1");
  }
  for (const n of [1, 2, 3]) {
    await must(node, "PUT", `/users/fork${n}`, { "stream-forked-from": "/users/kimberly" });
  }
  await json("flush-cold", "--all");
  await json("backup", "--to", folder);
  const restore = (...args: string[]) => run("restore", ...args, "--from", folder);
  await must(node, "POST", "/v1/stream/users/kim/a", JSON_TYPE, "2");
  for (const name of ["kim/b", "kim/c"]) await must(node, "DELETE", `/v1/stream/users/${name}`);
  await must(node, "PUT", "/v1/stream/users/kim/c", JSON_TYPE, "3");

  assert.match(
    (await run("restore", "/users")).stderr,
    /no backup in the cluster's store; .*--from/,
  );
  assert.match(
    (await restore("/users/kim")).stderr,
    /for the streams below it, use \/users\/kim\//,
  );
  const some = await restore("/users/kim/", "--yes");
  assert.equal(some.code, 1);
  assert.match(
    some.stdout,
    /c: another stream has this name\n1 stream restored .*\n1 stream still there/,
  );
  assert.deepEqual(
    [await text("kim/a"), await text("kim/b"), await text("kim/c")],
    ["[1,2]", "[1]", "[3]"],
  );
  for (const n of [1, 2, 3]) {
    assert.equal((await restore(`/users/fork${n}`, "--as", "/users/old/", "--yes")).code, 0);
    assert.equal(await text(`old/fork${n}`), "[1]");
  }
  const { stdout: plan } = await restore("/users/kim/", "--overwrite");
  assert.match(plan, /kim\/a: would be replaced, and lose its newer messages \(2 bytes\)\n/);
  assert.match(plan, /kim\/c: would be replaced, and lose all its messages \(2 bytes\)\n/);
  assert.equal((await restore("/users/kim/c", "--overwrite", "--yes")).code, 0);
  assert.equal(await text("kim/c"), "[1]");

  for (const path of await readdir(folder, { recursive: true })) {
    if (path.endsWith(".object")) {
      await Deno.writeFile(
        `${folder}/${path}`,
        (await Deno.readFile(`${folder}/${path}`)).map((byte) => ~byte),
      );
    }
  }
  const damaged = await restore("/users/kim/a", "--overwrite", "--yes");
  assert.match(damaged.stdout, /kim\/a: .*\.object/);
  assert.deepEqual([damaged.code, await text("kim/a")], [1, "[1,2]"]);
});

Deno.test("restore into a recovered cluster names the streams whose earlier offsets change", async () => {
  await using lost = await NodeWithin.start({ args: GROUPS });
  const [before, after] = ["before", "after"].map((name) => `${lost.dataDir}/../${name}`);
  await must(lost, "PUT", "/v1/stream/users/old", JSON_TYPE, "[1,2]");
  await operating(lost).json("backup", "--to", `${before}`);
  await using node = await NodeWithin.start({ args: [...GROUPS, "--recover", `${before}`] });
  const { run, json } = operating(node);
  await eventually(
    async () => (await ask(node, "GET", "/readyz")).status === 200,
    "it has recovered",
  );
  for (const name of ["old", "new"]) {
    await must(node, "PUT", `/v1/stream/users/${name}`, JSON_TYPE);
    await must(node, "POST", `/v1/stream/users/${name}`, JSON_TYPE, "3");
  }
  await json("backup", "--to", `${after}`);
  const { stdout } = await run(
    "restore",
    "/users",
    "--from",
    `${after}`,
    "--as",
    "/again",
    "--yes",
  );
  assert.deepEqual(stdout.match(/^.*offsets.*$/gm), ["/again/old: its offsets have changed"]);
  assert.equal((await ask(node, "GET", "/again/old")).text, "[1,2,3]");
});

Deno.test("pending snapshots come back with their jobs, in a restore and in a recovery", async () => {
  await using node = await NodeWithin.start({ args: GROUPS });
  const { json } = operating(node), app = new JobApp(node), folder = `${node.dataDir}/../backups`;
  const path = "/jobs/in%2Fa";
  await app.subscribe();
  await app.add("a", "x", "y");
  for (const [offset, state] of [[4, '"x"'], [8, '"xy"']] as const) {
    const { status } = await must(node, "PUT", `${path}/snapshot/${offset}`, JSON_TYPE, state);
    assert.equal(status, 202);
  }
  await json("backup", "--to", folder);
  await json("rm", "/jobs/in/a", "--yes");
  await json("restore", "/jobs/in/a", "--from", folder, "--as", "/jobs/other", "--yes");
  assert.equal((await ask(node, "GET", "/jobs/other")).text, '["x","y"]');
  await json("restore", "/jobs/in/a", "--from", folder, "--yes");

  await using recovered = await NodeWithin.start({ args: [...GROUPS, "--recover", folder] });
  await eventually(async () => (await ask(recovered, "GET", "/readyz")).status === 200, "ready");
  for (const server of [node, recovered]) {
    assert.equal((await ask(server, "GET", path)).text, '["x","y"]');
    await operating(server).json("subscriptions", "resume");
    assert.deepEqual(jobsOf(await new JobApp(server).work()), ["x", "y"]);
    const isPromoted = async () => (await ask(server, "GET", `${path}/snapshot`)).text === '"xy"';
    await eventually(isPromoted, "the newest snapshot is promoted");
  }
});
