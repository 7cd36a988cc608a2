/** `ursulactl backup` with simulated nodes. */

import assert from "node:assert/strict";
import { BackupFolder } from "../../ctl/backup_folder.ts";
import { ownMachine } from "../../ctl/own_machine.ts";
import { FORMATION, GivenBackups } from "../fixtures/ctl_backups.ts";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenPlanes, refusal } from "../fixtures/ctl_planes.ts";
import { ctl, type CtlOptions, type CtlResult } from "./ctl.ts";

const CREATE = "POST /__ursula/backups?";

/** A cluster with backups, and a directory for them with a space in its name. */
class Given implements AsyncDisposable {
  readonly planes = new GivenPlanes(new GivenCluster());
  readonly store: GivenBackups;
  readonly folder = `${Deno.makeTempDirSync({ prefix: "ursula-backup-" })}/my backups`;

  constructor(options?: { isShared: boolean }) {
    this.store = new GivenBackups(this.planes.cluster, options);
    this.planes.intercept = this.store.respond;
  }

  backup(args: readonly string[] = [], options: CtlOptions = {}): Promise<CtlResult> {
    const stdin = this.planes.manifest;
    return ctl(["backup", ...args, "--config", "-"], { stdin, ...options });
  }

  /** Runs the command and returns its JSON. */
  async json(...args: string[]) {
    const { code, stdout, stderr } = await this.backup([...args, "--json"]);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  }

  /** Returns requests with this text since the last call. */
  requests(text: string): string[] {
    return this.planes.orders.splice(0).filter((order) => order.includes(text));
  }

  /** Makes time run faster for tests with long waits. */
  async inFastTime<T>(run: () => Promise<T>): Promise<T> {
    const now = performance.now.bind(performance);
    const began = now();
    performance.now = () => began + (now() - began) * 50;
    try {
      return await run();
    } finally {
      performance.now = now;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.planes[Symbol.asyncDispose]();
    await Deno.remove(this.folder.replace(/\/[^/]+$/, ""), { recursive: true });
  }
}

function lost(): Response {
  return new Response(new ReadableStream({ pull: (it) => it.error(new Error("broken off")) }));
}

Deno.test("backup makes a permanent backup and shows its content", async () => {
  await using given = new Given();
  given.store.make(false);
  const { code, stdout, stderr } = await given.backup();
  assert.equal(code, 0, stderr);
  assert.match(
    stdout,
    /^backup 2026-12-20t06-01-00-000z: 4 streams, \d+ bytes, as of 2026-12-20 06:01:00 UTC\n$/,
  );
  const { id, kept, streams } = await given.json();
  assert.deepEqual([id, kept, streams], ["2026-12-20t06-02-00-000z", true, 4]);
  assert.equal(given.store.backups.length, 3);
});

Deno.test("backup makes only one backup, despite lost responses and errors", async () => {
  await using given = new Given();
  const { store, planes } = given;
  let spoilt: (() => Response)[] = [() => refusal(503, "not_ready"), lost, lost];
  planes.intercept = (order) => {
    if (!order.includes(CREATE)) return store.respond(order);
    const spoil = spoilt.shift();
    if (spoil !== lost) return spoil?.() ?? store.respond(order);
    store.respond(order);
    return lost();
  };
  assert.equal((await given.json()).id, store.backups[0]?.id);
  assert.equal(store.backups.length, 1);
  const requests = given.requests(CREATE);
  const [first, ...others] = requests.map((order) => order.slice(0, 1));
  assert.equal(others.length, 3);
  assert.equal(new Set(others).size, 1);
  assert.notEqual(others[0], first);
  assert.equal(new Set(requests.map((order) => order.split("?")[1])).size, 1);

  spoilt = Array(100).fill(lost);
  const { code, stderr } = await given.inFastTime(() => given.backup());
  assert.equal(code, 1);
  assert.match(
    stderr,
    /failed: node \d stopped responding before it was done: .*"ursulactl backup ls"/,
  );
  assert.equal(store.backups.length, 2);
});

Deno.test("backup reports a restart of its node, and --to starts again", async () => {
  await using given = new Given();
  const { store, planes, folder } = given;
  let restarts = 2;
  planes.intercept = (order) => {
    if (order.includes("/operations/") && restarts-- > 0) store.restart();
    return store.respond(order);
  };
  const { code, stderr } = await given.backup();
  assert.equal(code, 1);
  assert.match(
    stderr,
    /failed: node \d restarted before it was done; "ursulactl backup ls" shows/,
  );
  const again = await given.backup(["--to", folder]);
  assert.equal(again.code, 0, again.stderr);
  assert.match(
    again.stderr,
    /^beginning again with a newer backup: node \d restarted before it was done\n$/,
  );
});

/** Returns all files in a directory with their content. */
async function contentOf(folder: string, path = ""): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for await (const { name, isDirectory } of Deno.readDir(`${folder}/${path}`)) {
    if (isDirectory) {
      for (const [key, text] of await contentOf(folder, `${path}${name}/`)) found.set(key, text);
    } else {
      found.set(path + name, await Deno.readTextFile(`${folder}/${path}${name}`));
    }
  }
  return found;
}

for (const isShared of [true, false]) {
  const where = isShared ? "a shared store" : "stores of the nodes";
  Deno.test(`backup --to copies missing files from ${where}`, async () => {
    await using given = new Given({ isShared });
    const { store, folder } = given;
    const first = store.write(0, "first");
    store.write(1, "second");
    const { id, copied_files } = await given.json("--to", folder);
    assert.equal(copied_files, 6);
    const content = await contentOf(folder);
    const manifestKey = `${FORMATION}/backups/${id}.json`;
    const manifest = JSON.parse(content.get(manifestKey) ?? "");
    assert.equal(manifest.objects.length, 2);
    assert.ok(manifest.kept);
    assert.ok(manifest.groups.every((group: object) => !("node_id" in group)));
    for (const [key, text] of store.files) {
      if (key !== manifestKey) assert.equal(content.get(key), text, key);
    }
    // The cluster doesn't keep data that the directory has.
    assert.equal(given.requests("DELETE").length, isShared ? 1 : 0);
    if (!isShared) {
      const { stderr } = await given.backup();
      assert.match(stderr, /failed: the nodes have no common store for backups; use --to/);
    }

    // A changed bit and a missing file.
    await Deno.writeTextFile(`${folder}/${first}`, "fIrst");
    const state = manifest.groups[3].files[0].key;
    await Deno.remove(`${folder}/${state}`);
    const problems = await given.backup(["verify", folder]);
    assert.equal(problems.code, 1);
    assert.equal(
      problems.stdout,
      `${first}: the checksum is wrong\n${state}: the file is missing\n`,
    );
    assert.equal(problems.stderr, "ursulactl: backup: failed: found 2 problems\n");

    store.write(2, "third");
    given.requests("");
    assert.equal((await given.json("--to", folder)).copied_files, 4);
    assert.equal(given.requests(".object").length, 2);
    const intact = await given.backup(["verify", folder]);
    assert.match(intact.stdout, /^2 backups in .*my backups intact: 8 files, \d+ bytes\n$/);
  });
}

Deno.test("backup --to waits for an object, and uses a newer backup if it doesn't exist any more", async () => {
  await using given = new Given({ isShared: false });
  const { store, folder, planes } = given;
  const late = store.write(1, "late");
  const gone = store.write(2, "gone");
  let asked = 0;
  planes.intercept = (order) => {
    if (order.endsWith(late) && asked++ === 0) return refusal(404, "not_found");
    if (order.endsWith(gone)) {
      store.delete(2, gone);
      return refusal(404, "not_found");
    }
    return store.respond(order);
  };
  const { code, stdout, stderr } = await given.inFastTime(() => given.backup(["--to", folder]));
  assert.equal(code, 0, stderr);
  assert.ok(stderr.startsWith(`beginning again with a newer backup: ${gone}: `), stderr);
  assert.match(stdout, /^backup 2026-12-20t06-01-/);
  assert.equal(given.requests(late).length, 2);
  assert.equal((await given.backup(["verify", folder])).code, 0);
});

Deno.test("backup --to leaves nothing in the cluster's store if it is interrupted", async () => {
  await using given = new Given();
  const { store, folder, planes } = given;
  const key = store.write(1, "a");
  let interrupt = () => {};
  planes.intercept = (order) => {
    if (order.endsWith(key)) interrupt();
    return store.respond(order);
  };
  const { code } = await given.backup(["--to", folder], { onStart: (stop) => interrupt = stop });
  assert.equal(code, 1);
  assert.deepEqual(store.backups, []);
});

Deno.test("backup --to reads damaged files again", async () => {
  await using given = new Given();
  const { store, folder, planes } = given;
  const key = store.write(1, "whole");
  const answers = [lost(), new Response("who")];
  planes.intercept = (order) =>
    (order.endsWith(key) ? answers.pop() : undefined) ?? store.respond(order);
  await given.json("--to", folder);
  assert.equal(given.requests(key).length, 3);
  assert.equal(await Deno.readTextFile(`${folder}/${key}`), "whole");
});

Deno.test("backup --to continues after a full disk", async () => {
  await using given = new Given();
  const { store, folder } = given;
  for (let group = 0; group < 4; group++) store.write(group, `object of ${group}`);
  let writes = 0;
  const { code, stderr } = await given.backup(["--to", folder], {
    files: {
      async write(path, parts) {
        if (++writes <= 6) return await ownMachine.files.write(path, parts);
        await Deno.writeTextFile(path, "half");
        throw new Error("No space left on device (os error 28)");
      },
    },
  });
  assert.equal(code, 1);
  assert.match(stderr, /: failed: cannot write .*my backups\/f00d\/.*: No space left on device/);
  assert.deepEqual(store.backups, []);
  assert.equal((await contentOf(folder)).size, 7);
  assert.match((await given.backup(["ls", folder])).stderr, /failed: there is no backup in .*my b/);
  // An object that the cluster doesn't have any more.
  const [old = ""] = [...(await contentOf(folder)).keys()].filter((key) => key.endsWith(".object"));
  store.delete(Number(old.split("/")[1]), old);
  assert.equal((await given.json("--to", folder)).copied_files, 3);
  assert.equal((await contentOf(folder)).has(old), false);
  assert.equal((await given.backup(["verify", folder])).code, 0);
});

Deno.test("backup prune deletes old backups, and files in a directory that only they need", async () => {
  await using given = new Given();
  const { store, folder } = given;
  const old = store.write(1, "old");
  const first = await given.json("--to", folder);
  store.delete(1, old);
  store.write(2, "new");
  const second = await given.json("--to", folder);
  await Deno.writeTextFile(`${folder}/${FORMATION}/notes.txt`, "mine");
  const before = await contentOf(folder);
  const plan = await given.json("prune", folder, "--keep", "1", "--dry-run");
  assert.deepEqual(plan, { deleted: [first.id], dry_run: true });
  assert.deepEqual(await contentOf(folder), before);
  assert.deepEqual(await given.json("prune", folder, "--keep", "1"), { deleted: [first.id] });
  const after = await contentOf(folder);
  assert.ok(!after.has(old) && after.has(`${FORMATION}/notes.txt`));
  // The states of groups 1 and 2, an object and a manifest.
  assert.equal(before.size - after.size, 4);
  const { backups } = await given.json("ls", folder);
  assert.deepEqual(backups.map(({ id }: { id: string }) => id), [second.id]);
  assert.equal((await given.backup(["verify", folder])).code, 0);

  // In the cluster, only backups that somebody wanted to keep.
  const ids = [true, false, true, true].map((kept) => store.make(kept).id);
  assert.deepEqual(await given.json("prune", "--keep", "1"), { deleted: [ids[2], ids[0]] });
  const listed = (await given.backup(["ls"])).stdout.split("\n");
  assert.match(listed[0] ?? "", /^BACKUP +AS OF +STREAMS +SIZE +KEPT$/);
  assert.match(
    listed[1] ?? "",
    new RegExp(`^${ids[3]}  2026-12-20 06:05:00 UTC +4 +\\d+ bytes  yes$`),
  );
  assert.match(listed[2] ?? "", new RegExp(`^${ids[1]} .* no$`));
});

Deno.test("backup verify lets the cluster check the newest backup, or a given one", async () => {
  await using given = new Given();
  const { store } = given;
  assert.match((await given.backup(["verify"])).stderr, /failed: the cluster has no backup yet/);
  const ids = [store.make(false).id, store.make(false).id];
  assert.equal((await given.backup(["verify"])).stdout, `backup ${ids[1]} is intact\n`);
  store.problems = ["a: is missing", "b: is damaged"];
  const { code, stdout } = await given.backup(["verify", ids[0] ?? ""]);
  assert.equal(code, 1);
  assert.equal(stdout, "a: is missing\nb: is damaged\n");
  assert.equal(given.requests(`${ids[0]}/verify`).length, 1);
});

Deno.test("backup rejects invalid directories and names", async () => {
  await using given = new Given();
  const { store, folder } = given;
  await given.json("--to", folder);
  const { id } = await given.json("--to", folder);
  const manifest = `${folder}/${FORMATION}/backups/${id}.json`;
  const text = await Deno.readTextFile(manifest);
  const fails = async (args: string[], why: RegExp) => {
    const { code, stderr } = await given.backup(args);
    assert.equal(code, 1, args.join(" "));
    assert.match(stderr, why);
  };
  const change = await new BackupFolder(ownMachine, folder).change();
  await fails(["--to", folder], /my backups: another ursulactl is using this folder/);
  await fails(["prune", folder, "--keep", "1"], /another ursulactl is using this folder/);
  change[Symbol.dispose]();
  await fails(["ls", "/nowhere"], /there is no backup in \/nowhere/);
  await fails(["ls", manifest], /there is no backup in/);
  await fails(["--to", manifest], /cannot write .*: ENOTDIR: not a directory\n/);
  await fails(["ls", ""], /usage: the name of the folder is empty/);
  await fails(["prune", folder], /usage: to delete old backups, use: backup prune --keep N/);
  await fails(["ls", "--to", folder], /usage: --to is only for new backups/);
  await fails(["list"], /usage: .*Allowed choices are ls, verify, prune/);
  await fails(["./bk"], /usage: .*use: backup --to \.\/bk\n/);

  await Deno.writeTextFile(manifest, text.replaceAll(FORMATION, "beef"));
  await fails(["--to", folder], /has backups of another cluster, or .*; use another folder/);
  for (const damaged of [text.slice(0, 100), "null", "{}", text.replace(/f00d\/b/, "../../b")]) {
    await Deno.writeTextFile(manifest, damaged);
    const verified = await given.backup(["verify", folder]);
    assert.match(
      verified.stdout,
      /^f00d\/backups\/.*z\.json: .*(?:is missing|is not (?:valid|an object))/,
    );
    await fails(["prune", folder, "--keep", "0"], /json: .*; delete this file if you/);
    assert.ok((await contentOf(folder)).size > 6);
  }
  await Deno.writeTextFile(manifest, text.replace('"format": 1', '"format": 2'));
  const { code, stdout, stderr } = await given.backup(["ls", folder]);
  assert.equal(code, 0);
  assert.match(
    stderr,
    /^f00d\/backups\/.*: the manifest has format 2, but this version of Ursula reads 1/,
  );
  assert.equal(stdout.split("\n").length, 3);

  // This doesn't prevent new backups.
  const next = await given.backup(["--to", folder]);
  assert.equal(next.code, 0);
  assert.match(next.stderr, /the manifest has format 2/);

  // A node that returns files outside of the directory.
  given.planes.intercept = (order) => {
    if (!order.endsWith("?objects")) return store.respond(order);
    return Response.json({ objects: [{ key: "../../outside", size: 1 }] });
  };
  await fails(
    ["--to", `${folder} 2`],
    /a node returned an invalid file name "\.\.\/\.\.\/outside"/,
  );
});
