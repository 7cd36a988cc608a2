import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { BackupFile } from "../protocol/mod.ts";
import { BackupFolder, type FolderChange } from "./backup_folder.ts";
import { ownMachine } from "./own_machine.ts";

const FORMATION = "f00d";

/** Runs a test with an empty folder. */
async function withFolder(run: (folder: BackupFolder) => Promise<void>): Promise<void> {
  const path = await Deno.makeTempDir({ prefix: "ursula-folder-" });
  try {
    await run(new BackupFolder(ownMachine, path));
  } finally {
    await Deno.remove(path, { recursive: true });
  }
}

function fileOf(group: number, text: string): BackupFile {
  const sha256 = createHash("sha256").update(text).digest("hex");
  return { key: `${FORMATION}/backups/${group}/${text}.state`, size: text.length, sha256 };
}

/** Adds a backup with a file for each text. */
async function add(
  change: FolderChange,
  minute: number,
  texts: readonly string[],
): Promise<void> {
  const at = new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString();
  const files = texts.map((text) => fileOf(0, text));
  for (const [n, file] of files.entries()) {
    if (await change.find(file) === undefined) {
      await change.add(file, new Blob([texts[n] ?? ""]).stream());
    }
  }
  await change.finish({
    id: at.toLowerCase().replace(/[:.]/g, "-"),
    manifest: {
      format: 1,
      cluster_id: "given",
      formation: FORMATION,
      older_formations: [],
      group_count: 1,
      version: "0",
      began_at: at,
      ended_at: at,
      kept: true,
      groups: [{ group: 0, at, index: 1, streams: 1, files }],
    },
  });
}

/** What is wrong with the files of all backups. */
async function problemsIn(folder: BackupFolder): Promise<(string | undefined)[]> {
  const { backups, problems } = await folder.list();
  const files = backups.flatMap(({ manifest }) => manifest.groups.flatMap(({ files }) => files));
  const found = await Promise.all(files.map((file) => folder.problemOf(file)));
  return [...problems, ...found.filter((problem) => problem !== undefined)];
}

Deno.test("remove() keeps the files that other backups need, and no others", () =>
  withFolder(async (folder) => {
    using change = await folder.change();
    await add(change, 1, ["old", "same"]);
    await add(change, 2, ["same", "new"]);
    const [second = assert.fail(), first = assert.fail()] = change.backups;
    await change.remove(first);
    assert.deepEqual((await folder.list()).backups, [second]);
    assert.deepEqual(await problemsIn(folder), []);
    assert.match(await folder.problemOf(fileOf(0, "old")) ?? "", /missing/);
    await change.remove(second);
    assert.match(await folder.problemOf(fileOf(0, "same")) ?? "", /missing/);
  }));

Deno.test("find() returns no file that was damaged, so that it is fetched again", () =>
  withFolder(async (folder) => {
    {
      using change = await folder.change();
      await add(change, 1, ["good"]);
    }
    const file = fileOf(0, "good");
    await Deno.writeTextFile(`${folder.path}/${file.key}`, "evil");
    assert.deepEqual(await problemsIn(folder), [`${file.key}: the checksum is wrong`]);
    using next = await folder.change();
    assert.equal(await next.find(file), undefined);
    await add(next, 2, ["good"]);
    assert.deepEqual(await problemsIn(folder), []);
  }));

Deno.test("add() refuses bytes that were damaged on the way, and leaves no file", () =>
  withFolder(async (folder) => {
    using change = await folder.change();
    const file = fileOf(0, "good");
    for (const text of ["evil", "goo", "good!"]) {
      await assert.rejects(change.add(file, new Blob([text]).stream()), /damaged/);
    }
    assert.match(await folder.problemOf(file) ?? "", /missing/);
  }));

Deno.test("an interrupted backup continues with the files that it has", () =>
  withFolder(async (folder) => {
    const [kept, unneeded] = [fileOf(0, "kept"), fileOf(0, "unneeded")];
    {
      using change = await folder.change();
      for (const text of ["kept", "unneeded"]) {
        await change.add(fileOf(0, text), new Blob([text]).stream());
      }
      await assert.rejects(folder.change(), /another ursulactl/);
    }
    using change = await folder.change();
    assert.deepEqual(await change.find(kept), kept);
    await add(change, 1, ["kept"]);
    assert.deepEqual(await problemsIn(folder), []);
    assert.match(await folder.problemOf(unneeded) ?? "", /missing/);
  }));

Deno.test("an interrupted removal leaves no damaged backup, and the next change finishes it", () =>
  withFolder(async (folder) => {
    {
      let left = 1;
      const remove = (path: string) =>
        left-- > 0 ? ownMachine.files.remove(path) : Promise.reject(new Error("killed"));
      const dying = { ...ownMachine, files: { ...ownMachine.files, remove } };
      using change = await new BackupFolder(dying, folder.path).change();
      await add(change, 1, ["old", "older", "same"]);
      await add(change, 2, ["same", "new"]);
      await assert.rejects(change.remove(change.backups[1] ?? assert.fail()), /killed/);
    }
    assert.deepEqual(await problemsIn(folder), []);
    using change = await folder.change();
    assert.equal(change.backups.length, 1);
    assert.deepEqual(await problemsIn(folder), []);
    assert.match(await folder.problemOf(fileOf(0, "older")) ?? "", /missing/);
  }));
