/** Backups of one node through the admin API, with each kind of cold storage. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import {
  ADMIN_PATHS,
  type BackupList,
  type BackupManifest,
  type BackupObjects,
  type Operation,
} from "../../../protocol/mod.ts";
import { filesOf } from "../../../storage/backups/mod.ts";
import { objectNameOf } from "../../../storage/cold/mod.ts";
import { decodeHeader, HEADER_BYTES } from "../../../storage/cold/layout.ts";
import { GroupState, newSlab } from "../../../stream/mod.ts";
import { s3Flags, type S3Server, startS3 } from "../../cold/s3_servers.ts";
import { openTable } from "../../fixtures/parking.ts";
import { isLong } from "../../long.ts";
import type { ServerOptions } from "../../server.ts";
import { send, type Server, start } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";

const GROUPS = 4;
const STREAMS = 8;
const LENGTH = 100_000;
const FLAGS = ["--raft-group-count", `${GROUPS}`];
/** Half of the groups are on the second shard, which needs messages between workers. */
const SHARDS = ["--core-count", "5"];
const FLUSHES = ["--cold-flush-bytes", "64KiB", "--cold-flush-interval-ms", "50"];

async function askJson<T>(server: Server, path: string, method = "GET"): Promise<T> {
  const { status, text } = await send(server.adminUrl + path, method);
  assert.ok(status === 200 || status === 202, text);
  return JSON.parse(text);
}

function ended(server: Server, { id }: Operation): Promise<Operation> {
  const ifEnded = async () => {
    const operation = await askJson<Operation>(server, ADMIN_PATHS.operation(id));
    return operation.state !== "running" && operation;
  };
  return eventually(ifEnded, "the operation has ended", 120_000, 50);
}

async function backUp(server: Server): Promise<{ id: string; manifest: BackupManifest }> {
  const begun = await askJson<Operation>(server, ADMIN_PATHS.backups, "POST");
  const { state, error, done, total, backup } = await ended(server, begun);
  assert.equal(state, "done", error);
  assert.deepEqual([done, total], [GROUPS, GROUPS]);
  assert.ok(backup !== undefined);
  return backup;
}

async function write(server: Server): Promise<void> {
  const headers = { "content-type": "text/plain" };
  for (let stream = 0; stream < STREAMS; stream++) {
    const body = `${stream}`.repeat(LENGTH);
    assertStatus(await send(`${server.url}/v1/stream/${stream}`, "PUT", { headers, body }), 201);
  }
}

/** Reads and checks every file of a backup. Returns the number of objects. */
async function checkFiles(server: Server, { groups }: BackupManifest): Promise<number> {
  let objectCount = 0;
  let streams = 0;
  for (const { group, files, index } of groups) {
    const read: { key: string; bytes: Uint8Array }[] = [];
    for (const { key, size, sha256 } of files) {
      const { bytes } = await send(server.adminUrl + ADMIN_PATHS.file(key), "GET");
      assert.equal(bytes.length, size);
      assert.equal(createHash("sha256").update(bytes).digest("hex"), sha256);
      read.push({ key, bytes });
    }
    const formation = groups[0]?.files[0]?.key.slice(0, 8) ?? "";
    const bytesOf = (id?: string) => Buffer.concat(filesOf(read, id).map(({ bytes }) => bytes));
    const state = await GroupState.import([bytesOf()], {
      group,
      formation,
      allocate: newSlab,
      openTable: (id) => openTable(bytesOf(id), id),
    });
    assert.equal(state.index, index);
    streams += state.streamCount;
    const key = files[0]?.key ?? "";
    const { objects } = await askJson<BackupObjects>(server, ADMIN_PATHS.fileObjects(key));
    // This is how a client that is generated from the OpenAPI description asks.
    const generated = `${ADMIN_PATHS.file(encodeURIComponent(key))}?objects=`;
    assert.deepEqual(await askJson(server, generated), { objects });
    for (const { key, size } of objects) {
      const { bytes } = await send(server.adminUrl + ADMIN_PATHS.file(key), "GET");
      assert.equal(bytes.length, size);
      assert.equal(
        decodeHeader(bytes.subarray(0, HEADER_BYTES))?.number,
        objectNameOf(key)?.number,
      );
    }
    objectCount += objects.length;
  }
  assert.equal(streams, STREAMS);
  return objectCount;
}

async function withServer(
  options: ServerOptions,
  work: (server: Server) => Promise<void>,
): Promise<void> {
  await using server = await start(options);
  await write(server);
  await work(server);
}

async function isFlushed(server: Server): Promise<boolean> {
  const { cold } = await askJson<{ cold: { hot_bytes: number; pinned_bytes: number } }>(
    server,
    ADMIN_PATHS.metrics,
  );
  return cold.hot_bytes + cold.pinned_bytes === 0;
}

Deno.test("a backup of a node's own directory can be copied from the node", () =>
  withServer({ args: [...FLAGS, ...SHARDS, ...FLUSHES] }, async (server) => {
    await eventually(() => isFlushed(server), "all data is in objects");
    const { id, manifest } = await backUp(server);
    assert.ok(manifest.groups.every(({ node_id }) => node_id === 1));
    assert.ok(await checkFiles(server, manifest) > 0);
    // It isn't in the list, because it is only temporary.
    assert.deepEqual(await askJson(server, ADMIN_PATHS.backups), { backups: [] });
    assertStatus(await send(server.adminUrl + ADMIN_PATHS.backup(id), "DELETE"), 404);
  }));

Deno.test("a node without cold storage can be backed up", async () => {
  for (const mode of [[], ["--raft-memory"]]) {
    await withServer({ args: [...FLAGS, ...mode, "--cold-backend", "none"] }, async (server) => {
      const { manifest } = await backUp(server);
      assert.equal(await checkFiles(server, manifest), 0);
    });
  }
});

Deno.test("a backup in a bucket is listed, verified and deleted", async () => {
  const s3: S3Server = await startS3();
  const { args, env } = s3Flags(s3);
  const options = { args: [...FLAGS, ...isLong ? SHARDS : [], ...FLUSHES, ...args], env };
  try {
    await withServer(options, async (server) => {
      await eventually(() => isFlushed(server), "all data is in objects");
      const { id, manifest } = await backUp(server);
      assert.ok(await checkFiles(server, manifest) > 0);
      const { backups } = await askJson<BackupList>(server, ADMIN_PATHS.backups);
      assert.deepEqual(backups.map(({ id, kept, streams }) => [id, kept, streams]), [
        [id, true, STREAMS],
      ]);
      const verify = async () => {
        const begun = await askJson<Operation>(server, ADMIN_PATHS.verifyBackup(id), "POST");
        return await ended(server, begun);
      };
      const { state, problems, done, total } = await verify();
      assert.deepEqual([state, problems, done], ["done", [], total]);
      const hold = ADMIN_PATHS.backupHold(id, "0a");
      assert.deepEqual(await askJson(server, hold, "POST"), { id, manifest });
      assert.deepEqual(await askJson(server, hold, "DELETE"), { id });
      // A client can repeat the request if it gets no response.
      for (const _ of [1, 2]) {
        assert.deepEqual(await askJson(server, ADMIN_PATHS.backup(id), "DELETE"), { id });
      }
      assert.deepEqual(await askJson(server, ADMIN_PATHS.backups), { backups: [] });
      const gone = await send(server.adminUrl + ADMIN_PATHS.verifyBackup(id), "POST");
      assertStatus(gone, 404);
      assertStatus(await send(server.adminUrl + hold, "POST"), 404);
    });
  } finally {
    await s3.stop();
  }
});

Deno.test("only files of backups can be read", () =>
  withServer({ args: FLAGS }, async (server) => {
    const { manifest } = await backUp(server);
    const [state = ""] = manifest.groups.flatMap(({ files }) => files.map(({ key }) => key));
    const { formation } = manifest;
    const others = [
      "identity.json",
      `${formation}/cluster.json`,
      `${formation}/../${formation}/0/000000000001-1.object`,
      `${formation}/%2e%2e/identity.json`,
      `${formation}/9/000000000001-1.object`,
      `other/0/000000000001-1.object`,
      state.replace(formation, "other"),
      state.replace("/backups/", "/backups//"),
      `${state}x`,
      state.toUpperCase(),
      "",
    ];
    for (const key of others) {
      const path = `/__ursula/files/${key}`;
      for (const query of ["", "?objects", "?from=0&length=1"]) {
        assertStatus(await send(server.adminUrl + path + query, "GET"), 404);
      }
    }
    assertStatus(await send(server.adminUrl + ADMIN_PATHS.file(state), "POST"), 405);
    const part = (from: number, length: number) =>
      send(server.adminUrl + ADMIN_PATHS.filePart(state, from, length), "GET");
    const size = manifest.groups[0]?.files[0]?.size ?? 0;
    const end = await part(size - 3, 9);
    assert.equal(end.headers.get("content-range"), `bytes ${size - 3}-${size - 1}/${size}`);
    assertStatus(await part(size, 1), 416);
    for (const [from, length] of [[-1, 1], [0, 0], [0.5, 1]] as const) {
      assertStatus(await part(from, length), 400);
    }
  }));
