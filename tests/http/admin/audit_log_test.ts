/** Log entries about clients, and the audit log. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";
import { needing } from "../../platform.ts";
import { SMALL, startServer } from "../../server.ts";
import { send, start } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const TEXT = { "content-type": "text/plain" };

async function folderFor(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-audit-" });
  await test(folder).finally(() => Deno.remove(folder, { recursive: true }));
}

Deno.test("the audit log has the changes of operators on all shards, even after a crash", async () => {
  await folderFor(async (folder) => {
    const auth = `${folder}/auth.json`;
    const operator = { scopes: ["admin"], buckets: [] };
    const client = { scopes: ["read", "write"], buckets: ["*"] };
    await Deno.writeTextFile(auth, authFileOf({ operator, client }));
    const file = `${folder}/audit.log`;
    const args = ["--auth-file", auth, "--audit-log", file, "--core-count", "2"];
    await using server = await startServer({
      env: SMALL,
      args: [...args, "--log-requests", "on", "--log-format", "json"],
    });
    const { url, adminUrl } = server;
    for (let at = 0; at < 12; at++) {
      // Use a new connection each time, so that both shards get requests.
      const headers = { ...bearer("client"), connection: "close" };
      assertStatus(await send(`${url}/team-${at}`, "PUT", { headers }), 201);
      assertStatus(await send(`${url}/team-${at}?token=secret`, "DELETE", { headers }), 204);
    }
    const key = ADMIN_PATHS.file("f0/backups/0/000000000012-0-0123-00003.state");
    const drain = `/__ursula/nodes/1/leadership-shed/maintenance`;
    const ask = (method: string, path: string, name: string) =>
      send(`${adminUrl}${path}`, method, { headers: bearer(name) });
    assertStatus(await ask("POST", "/__ursula/webhook-key", "operator"), 200);
    assertStatus(await ask("POST", drain, "operator"), 200);
    assertStatus(await ask("POST", "/__ursula/raft/0/membership?voters=7", "operator"), 400);
    assertError(await ask("GET", key, "operator"), "forbidden");
    assertError(await ask("POST", drain, "client"), "forbidden");
    assertError(await ask("POST", drain, "stranger"), "unauthorized");
    assertStatus(await ask("GET", "/__ursula/nodes", "operator"), 200);
    Deno.kill(server.pid, "SIGKILL");

    const text = await Deno.readTextFile(file);
    const lines = text.trimEnd().split("\n").map((line) => JSON.parse(line));
    assert.doesNotMatch(text, /secret/);
    const buckets = lines.filter(({ path }) => path.startsWith("/team-"));
    assert.equal(buckets.length, 12);
    for (const { method, status, token, token_id, node, remote, time } of buckets) {
      assert.deepEqual([method, status, token, node], ["DELETE", 204, "client", 1]);
      assert.match(token_id, /^[0-9a-f]{8}$/);
      assert.match(remote, /^127\.0\.0\.1:\d+$/);
      assert.ok(Date.parse(time) > 0);
    }
    const others = lines.filter((line) => !buckets.includes(line))
      .map(({ method, path, status, error, token }) => [method, path, status, error, token]);
    assert.deepEqual(others.map((row) => row.slice(0, 3)), [
      ["POST", "/__ursula/webhook-key", 200],
      ["POST", drain, 200],
      ["POST", "/__ursula/raft/0/membership?voters=7", 400],
      ["GET", key, 403],
      ["POST", drain, 403],
    ]);
    assert.deepEqual(others.slice(3).map((row) => row.slice(3)), [
      ["forbidden", "operator"],
      ["forbidden", "client"],
    ]);
    const requests = (await server.stderr()).trimEnd().split("\n").map((line) => JSON.parse(line))
      .filter(({ message }) => message === "request").map(({ fields }) => fields);
    const named = requests.filter(({ path }) => path === "/__ursula/webhook-key");
    assert.deepEqual(named.map(({ token }) => token), ["operator"]);
    assert.ok(requests.some(({ path, token }) => path === "/team-0" && token === "client"));
  });
});

Deno.test(
  needing(
    "FIFOs",
    "an audit log that nobody reads only delays changes for a while, and loses no line",
  ),
  async () => {
    await folderFor(async (folder) => {
      const file = `${folder}/pipe`;
      await new Deno.Command("mkfifo", { args: [file] }).output();
      await using server = await start({ memory: true, args: ["--audit-log", file] });
      const key = `${server.adminUrl}/__ursula/webhook-key`;
      assertStatus(await send(key, "POST"), 200);
      assertStatus(await send(`${server.url}/v1/stream/a`, "PUT", { headers: TEXT }), 201);
      assert.match(await server.stderr(), /the audit log is missing a line.*webhook-key/);
      const reader = new Deno.Command("head", { args: ["-n", "1", file], stdout: "piped" })
        .output();
      assert.match(new TextDecoder().decode((await reader).stdout), /webhook-key/);
    });
  },
);

Deno.test("a server doesn't start if it can't write its audit log", async () => {
  const starting = start({ memory: true, args: ["--audit-log", "/no/such/folder/log"] });
  await assert.rejects(starting, /cannot write to (\w:)?.no.such.folder.log \(--audit-log\)/);
});
