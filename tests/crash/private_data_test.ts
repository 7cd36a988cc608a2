/** Other users of the machine can't read the directories that a server and `ursulactl` create. */

import assert from "node:assert/strict";
import process from "node:process";
import { type ConfigInput, createNode } from "../../mod.ts";
import { ctl } from "../ctl/ctl.ts";
import { needing } from "../platform.ts";

/** A temporary folder, with this umask for as long as it exists. */
function givenFolder(umask: number) {
  const path = Deno.makeTempDirSync({ prefix: "ursula-private-" }), before = process.umask(umask);
  return {
    path,
    [Symbol.dispose]() {
      process.umask(before);
      Deno.removeSync(path, { recursive: true });
    },
  };
}

/** Stores a stream in a node, and backs it up. */
async function fill(input: ConfigInput, backup: string): Promise<void> {
  const small = { cores: 1, raftGroupCount: 2, logLevel: "error" } as const;
  const node = await createNode({ ...small, listen: "127.0.0.1:0", ...input });
  try {
    const created = await node.fetch("http://app/v1/stream/notes", { method: "PUT", body: "mine" });
    assert.equal(created.status, 201);
    const [client, admin] = [await node.listen(), await node.listenAdmin({ port: 0 })];
    const stdin = JSON.stringify({
      nodes: [{ id: 1, http_url: client.url, admin_url: admin.url }],
    });
    const { code, stderr } = await ctl(["backup", "--to", backup, "--config", "-"], { stdin });
    assert.equal(code, 0, stderr);
  } finally {
    await node.close();
  }
}

function modeOf(path: string): string {
  return ((Deno.statSync(path).mode ?? 0) & 0o777).toString(8);
}

/** The modes of all folders below a directory. */
function modesIn(path: string): string[] {
  const folders = [...Deno.readDirSync(path)].filter(({ isDirectory }) => isDirectory)
    .map(({ name }) => `${path}/${name}`);
  return [...new Set(folders.flatMap((folder) => [modeOf(folder), ...modesIn(folder)]))];
}

Deno.test(
  needing("a POSIX shell", "only the owner can enter new data, cold and backup directories"),
  async () => {
    using folder = givenFolder(0o022);
    const [dataDir = "", coldRoot = "", backup = ""] = ["a/data", "cold", "b/backup"]
      .map((name) => `${folder.path}/${name}`);
    await fill({ dataDir, coldRoot }, backup);
    for (const path of [dataDir, coldRoot, backup]) {
      assert.deepEqual([modeOf(path), modesIn(path)], ["700", ["750"]], path);
    }
    assert.deepEqual(["a", "b"].map((name) => modeOf(`${folder.path}/${name}`)), ["755", "755"]);
  },
);

Deno.test(
  needing("a POSIX shell", "an operator's directory keeps its mode, and its group keeps access"),
  async () => {
    using folder = givenFolder(0o002);
    const [dataDir, backup] = [`${folder.path}/data`, `${folder.path}/backup`];
    for (const path of [dataDir, backup]) Deno.mkdirSync(path);
    await fill({ dataDir }, backup);
    for (const path of [dataDir, backup]) {
      assert.deepEqual([modeOf(path), modesIn(path)], ["775", ["770"]], path);
    }
  },
);
