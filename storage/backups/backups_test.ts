import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type BackupFile, type BackupManifest, isBackupId } from "../../protocol/mod.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { ColdError, MemoryColdStore } from "../cold/mod.ts";
import {
  backupIdAt,
  backupIdOf,
  decodeManifest,
  encodeManifest,
  listBackups,
  manifestKey,
  readManifest,
  readState,
  statePartKey,
  statePartOf,
  writeManifest,
} from "./mod.ts";

const NAME = { formation: "f0", group: 0, index: 12, life: "ab".repeat(16), random: "0123" };

async function put(store: MemoryColdStore, part: number, bytes: Uint8Array): Promise<BackupFile> {
  const key = statePartKey({ ...NAME, part });
  await store.put(key, bytes.length, [bytes]);
  return { key, size: bytes.length, sha256: createHash("sha256").update(bytes).digest("hex") };
}

async function givenBackup() {
  const store = new MemoryColdStore();
  const first = new Uint8Array(3 << 20).map((_, at) => at % 251);
  const files = [await put(store, 0, first), await put(store, 1, new Uint8Array([1, 2, 3]))];
  const manifest: BackupManifest = {
    format: 1,
    cluster_id: "main",
    formation: "f0",
    older_formations: ["e0"],
    group_count: 1,
    version: "1.2.3",
    began_at: "2026-12-20T06:21:39.123Z",
    ended_at: "2026-12-20T06:21:40.000Z",
    kept: true,
    groups: [{ group: 0, at: "2026-12-20T06:21:39.500Z", index: 12, streams: 3, files }],
  };
  return { store, files, manifest };
}

async function allOf(pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return joined(await Array.fromAsync(pieces));
}

Deno.test("the keys of backups don't change", () => {
  assert.equal(backupIdAt(Date.parse("2026-12-20T06:21:39.123Z")), "2026-12-20t06-21-39-123z");
  const key = manifestKey("f0", "2026-12-20t06-21-39-123z");
  assert.equal(key, "f0/backups/2026-12-20t06-21-39-123z.json");
  assert.equal(backupIdOf(key), "2026-12-20t06-21-39-123z");
  const part = statePartKey({ ...NAME, part: 3 });
  assert.equal(part, "f0/backups/0/000000000012-abababababababab-0123-00003.state");
  assert.deepEqual(statePartOf(part), { ...NAME, life: "abababababababab", part: 3 });
});

Deno.test("other keys aren't keys of backups", () => {
  for (const id of ["", "latest", "../../x", "2026-12-20T06:21:39.123Z"]) {
    assert.equal(isBackupId(id), false);
    assert.throws(() => manifestKey("f0", id), RangeError);
  }
  assert.equal(backupIdOf("f0/backups/0/2026-12-20t06-21-39-123z.json"), undefined);
  assert.equal(statePartOf("f0/0/000000000012-0-0123-00003.state"), undefined);
  assert.equal(statePartOf("../backups/0/000000000012-0-0123-00003.state"), undefined);
});

Deno.test("listBackups() starts with the newest, and readManifest() reads its manifest", async () => {
  const { store, manifest } = await givenBackup();
  const ids = ["2026-12-20t06-21-40-000z", "2026-12-20t06-26-40-000z", "2025-01-01t00-00-00-000z"];
  for (const id of ids) await writeManifest(store, id, manifest);
  assert.deepEqual(await listBackups(store, "f0"), [ids[1], ids[0], ids[2]]);
  assert.deepEqual(await listBackups(store, "e0"), []);
  assert.deepEqual(await readManifest(store, "f0", ids[0] ?? ""), manifest);
  await assert.rejects(
    readManifest(store, "f0", "2025-01-01t00-00-00-001z"),
    (error) => error instanceof ColdError && error.kind === "not_found",
  );
});

Deno.test("the error of decodeManifest() names the file and the invalid field", async () => {
  const { manifest, files } = await givenBackup();
  const read = (value: unknown) =>
    decodeManifest(new TextEncoder().encode(JSON.stringify(value)), "here", "f0/backups/x.json");
  assert.deepEqual(read({ ...manifest, later: 1 }), manifest);
  const objects = files;
  assert.deepEqual(read({ ...manifest, objects }), { ...manifest, objects });
  const [group] = manifest.groups;
  const [file] = files;
  const withGroup = (fields: object) => ({ ...manifest, groups: [{ ...group, ...fields }] });
  const cases: [unknown, RegExp][] = [
    [[], /the manifest is not an object/],
    [{ ...manifest, format: 2 }, /has format 2, but this version of Ursula reads 1/],
    [{ ...manifest, cluster_id: undefined }, /cluster_id is missing/],
    [{ ...manifest, formation: "a/b" }, /formation is not valid/],
    [{ ...manifest, older_formations: ["a", "../b"] }, /older_formations\[1\] is not valid/],
    [{ ...manifest, began_at: "yesterday" }, /began_at is not valid/],
    [{ ...manifest, group_count: 2 }, /each of the 2 groups once/],
    [{ ...manifest, groups: [group, group], group_count: 2 }, /each of the 2 groups once/],
    [withGroup({ index: -1 }), /groups\[0\]\.index is not valid/],
    [withGroup({ files: [] }), /groups\[0\]\.files is empty/],
    [
      withGroup({ files: [{ ...file, key: "../etc" }] }),
      /groups\[0\]\.files\[0\]\.key is not valid/,
    ],
    [withGroup({ files: [{ ...file, sha256: "ff" }] }), /groups\[0\]\.files\[0\]\.sha256 is not/],
  ];
  for (const [value, message] of cases) {
    assert.throws(() => read(value), (error) => {
      assert.ok(error instanceof ColdError);
      assert.match(error.message, /^here: f0\/backups\/x\.json: /);
      assert.match(error.message, message);
      return error.kind === "corrupt";
    });
  }
  const cut = encodeManifest(manifest).subarray(0, 100);
  assert.throws(() => decodeManifest(cut, "here", "x.json"), /here: x\.json: .* not valid JSON/);
});

Deno.test("readState() reads all files, and its error names a damaged one", async () => {
  const { store, files, manifest } = await givenBackup();
  const [group] = manifest.groups;
  assert.ok(group !== undefined);
  const bytes = await allOf(readState(store, group));
  assert.equal(bytes.length, (3 << 20) + 3);
  assert.deepEqual(bytes.subarray(-3), new Uint8Array([1, 2, 3]));

  const [, last] = files;
  assert.ok(last !== undefined);
  const fails = async (kind: string, message: RegExp) => {
    await assert.rejects(allOf(readState(store, group)), (error) => {
      assert.ok(error instanceof ColdError);
      assert.equal(error.key, last.key);
      assert.match(error.message, message);
      return error.kind === kind;
    });
  };
  await store.put(last.key, 3, [new Uint8Array([1, 2, 2])]);
  await fails("corrupt", /the checksum is wrong/);
  await store.put(last.key, 4, [new Uint8Array([1, 2, 3, 0])]);
  await fails("corrupt", /4 bytes instead of 3/);
  await store.delete(last.key);
  await fails("not_found", /the file is missing/);
});
