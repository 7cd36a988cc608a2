/** A server whose data directory is moved or deleted while it runs. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp } from "node:fs/promises";
import { Ursula } from "../../client/mod.ts";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { eventually } from "../eventually.ts";
import { send } from "../http/client.ts";
import { type ServerProcess, SMALL, startServer } from "../server.ts";
import { ctl } from "./ctl.ts";

// Windows doesn't delete open files.
const ignore = Deno.build.os === "windows";
const JSON_TYPE = { "content-type": "application/json" };

function untilHealth({ adminUrl }: ServerProcess, code: string): Promise<unknown> {
  const health = async () => await (await fetch(adminUrl + ADMIN_PATHS.health)).json();
  return eventually(async () => (await health()).code === code, `health says ${code}`);
}

/** Runs a command with the server's addresses. */
function operate({ url, adminUrl }: ServerProcess, ...args: string[]) {
  const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
  return ctl([...args, "--config", "-"], { stdin });
}

async function assertRefuses({ url }: ServerProcess): Promise<void> {
  const { status, text } = await send(`${url}/app/notes`, "POST", {
    headers: JSON_TYPE,
    body: "1",
  });
  assert.deepEqual([status, JSON.parse(text).error.code], [503, "directory_gone"]);
}

Deno.test("a server refuses writes while its data directory is gone", { ignore }, async (t) => {
  await using server = await startServer({ env: SMALL, args: ["--core-count", "2"] });
  const { url, dataDir } = server, [away, backup] = [`${dataDir}-away`, `${dataDir}-backup`];
  const stream = new Ursula(url).stream<string>("app/notes");
  await stream.create();
  await stream.append("before");

  await t.step("it serves reads and makes backups, and leaves the path free", async () => {
    await Deno.rename(dataDir, away);
    await untilHealth(server, "directory_gone");
    await assertRefuses(server);
    assert.equal((await send(`${url}/app/notes`, "GET")).text, '["before"]');
    for (const path of ["/healthz", "/readyz"]) {
      assert.equal((await send(url + path, "GET")).status, 200);
    }
    const { stdout } = await operate(server, "status");
    assert.match(stdout, /^The data directory of node 1 has vanished.*Copy the streams out first/s);
    for (const args of [["--to", backup], ["--to", backup], ["verify", backup]]) {
      const { code, stderr } = await operate(server, "backup", ...args);
      assert.equal(code, 0, stderr);
    }
    assert.ok(!existsSync(dataDir));
    const lines = (await server.stderr()).split("\n");
    const told = lines.filter((line) => line.includes(`${dataDir} has vanished`));
    assert.equal(told.length, 1);
    assert.match(told.join(), /error/);
  });

  await t.step("a copy of the directory doesn't count, but the directory itself does", async () => {
    await cp(away, dataDir, { recursive: true });
    // A backup makes the server check again.
    assert.equal((await operate(server, "backup", "--to", backup)).code, 0);
    await assertRefuses(server);
    await Deno.remove(dataDir, { recursive: true });
    await Deno.rename(away, dataDir);
    await untilHealth(server, "ok");
    await stream.append("after");
  });

  await t.step("copy names the stream whose cold data went with the directory", async () => {
    await using target = await startServer({ env: SMALL, memory: true });
    const old = new Ursula(url).stream<string>("app/old");
    await old.create();
    await old.append("x".repeat(100_000));
    const flushed = await send(server.adminUrl + ADMIN_PATHS.flushCold("app", "old"), "POST");
    assert.equal(flushed.status, 200, flushed.text);
    await server.restart();
    // Until its object is written, the data is also in memory.
    await eventually(async () => {
      const { cold } = await (await fetch(server.adminUrl + ADMIN_PATHS.metrics)).json();
      return cold.bytes > 100_000 && cold.pinned_bytes === 0;
    }, "the data is only in its object");
    await Deno.remove(dataDir, { recursive: true });
    await untilHealth(server, "directory_gone");
    const { code, stdout, stderr } = await ctl(["copy", server.url, target.url]);
    assert.equal(code, 1);
    assert.match(stdout + stderr, /app\/old.*cold storage is damaged or missing/);
    assert.equal((await send(`${target.url}/app/notes`, "GET")).text, '["before","after"]');
  });

  await t.step("it stops, and doesn't claim that its data is on disk", async () => {
    assert.equal((await server.stop()).code, 0);
    assert.match(await server.stderr(), /stopped without its data directory\n$/);
    assert.ok(!existsSync(dataDir));
  });
});
