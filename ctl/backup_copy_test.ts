import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { BackupManifest } from "../protocol/mod.ts";
import { copyBackup } from "./backup_copy.ts";
import { BackupFolder } from "./backup_folder.ts";
import { CallError, type NodeClient } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { ownMachine } from "./own_machine.ts";

const STATE = "f0/backups/0/a.state";
const OBJECTS = ["f0/0/000000000001-1.object", "f0/0/000000000002-1.object"];
const AT = new Date(0).toISOString();

/** Each file contains its own key. */
const MANIFEST: BackupManifest = {
  format: 1,
  cluster_id: "given",
  formation: "f0",
  older_formations: [],
  group_count: 1,
  version: "0",
  began_at: AT,
  ended_at: AT,
  kept: false,
  groups: [{
    group: 0,
    at: AT,
    index: 1,
    streams: 1,
    files: [{
      key: STATE,
      size: STATE.length,
      sha256: createHash("sha256").update(STATE).digest("hex"),
    }],
  }],
};

/** Copies the backup from nodes that have these files. Returns what each was asked for. */
function copy(path: string, ...nodes: (readonly string[])[]) {
  return copyAs(path, (key) => key, nodes);
}

/** @param contentOf returns the nodes' copy of a file */
async function copyAs(
  path: string,
  contentOf: (key: string) => string,
  nodes: readonly (readonly string[])[],
  id?: string,
) {
  const asked: string[][] = nodes.map(() => []);
  const clients = nodes.map((keys, at) => {
    const check = (key: string) => {
      asked[at]?.push(key);
      if (!keys.includes(key)) throw new CallError(`no ${key}`, 404);
    };
    return {
      isFit: () => Promise.resolve(true),
      // deno-lint-ignore require-await -- rejects like a request
      async objects(key: string) {
        check(key);
        return OBJECTS.map((key) => ({ key, size: contentOf(key).length }));
      },
      async *file(key: string) {
        check(key);
        yield new TextEncoder().encode(key === STATE ? key : contentOf(key));
      },
    } as unknown as NodeClient; // the only parts that are used
  });
  using change = await new BackupFolder(ownMachine, path).change();
  const copied = { files: 0, bytes: 0 };
  const cluster = { nodes: clients } as unknown as Cluster; // the only part that is used
  const manifest = await copyBackup(cluster, MANIFEST, change, copied, () => {});
  if (id !== undefined) await change.finish({ id, manifest });
  return { manifest, copied, asked };
}

async function withFolder(run: (path: string) => Promise<void>): Promise<void> {
  const path = await Deno.makeTempDir({ prefix: "ursula-copy-" });
  try {
    await run(path);
  } finally {
    await Deno.remove(path, { recursive: true });
  }
}

Deno.test("a copy has all files of a backup, also those that only one node has", () =>
  withFolder(async (path) => {
    const [one = "", two = ""] = OBJECTS;
    const { manifest, copied } = await copy(path, [STATE, one], [two], []);
    assert.deepEqual(manifest.objects?.map(({ key }) => key), OBJECTS);
    assert.equal(manifest.kept, true, "only its owner deletes it");
    assert.equal(copied.files, 3);
    for (const key of [STATE, ...OBJECTS]) {
      assert.equal(await Deno.readTextFile(`${path}/${key}`), key);
    }
    const again = await copy(path, [STATE, ...OBJECTS]);
    assert.equal(again.copied.files, 0);
    assert.deepEqual(again.asked, [[STATE]], "it only asks which objects there are");
  }));

Deno.test("all backups in a folder stay intact if nodes have compressed an object differently", () =>
  withFolder(async (path) => {
    const folder = new BackupFolder(ownMachine, path);
    const backUp = async (minute: number, suffix: string) => {
      const id = `1970-01-01t00-0${minute}-00-000z`;
      const { copied } = await copyAs(path, (key) => key + suffix, [[STATE, ...OBJECTS]], id);
      const { backups } = await folder.list();
      assert.equal(backups.length, minute);
      for (const file of backups.flatMap(({ manifest }) => manifest.objects ?? assert.fail())) {
        assert.equal(await folder.problemOf(file), undefined);
      }
      return copied.files;
    };
    assert.equal(await backUp(1, ""), 3);
    assert.equal(await backUp(2, " of node 2"), 0);
    await Deno.writeTextFile(`${path}/${OBJECTS[0]}`, "damaged");
    assert.equal(await backUp(3, " of node 2"), 1);
    assert.equal(await backUp(4, ""), 0);
  }));
