import assert from "node:assert/strict";
import { send } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { SMALL, startServer } from "../server.ts";
import { run } from "./commands.ts";

const PATH = "/v1/stream/notes";

/**
 * Appends, kills the server, restarts it and reads. Then makes two backups in one folder, and recovers
 * a new server from them.
 *
 * @param command starts the server directly, so that SIGKILL reaches it
 * @param ctl the command for `ursulactl`
 */
export async function killTest(command: readonly string[], ctl: readonly string[]): Promise<void> {
  await using server = await startServer({ command, env: SMALL, args: ["--core-count", "2"] });
  assertStatus(await send(server.url + PATH, "PUT", { body: "a" }), 201);
  await server.kill();
  await server.restart();
  assert.equal((await send(server.url + PATH, "GET")).text, "a");
  assert.doesNotMatch(await server.stderr(), /unstable-net/);

  const backup = `${server.dataDir} backup`, manifest = `${server.dataDir}.json`;
  const nodes = [{ id: 1, http_url: server.url, admin_url: server.adminUrl }];
  await Deno.writeTextFile(manifest, JSON.stringify({ nodes }));
  for (const body of ["b", "c"]) {
    assertStatus(await send(server.url + PATH, "POST", { body }), 204);
    await run(".", [...ctl, "backup", "--to", backup, "--config", manifest]);
  }
  await server.kill();
  await using recovered = await startServer({ command, env: SMALL, args: ["--recover", backup] });
  const read = () => send(recovered.url + PATH, "GET");
  await eventually(async () => (await read()).status !== 503, "the recovery has ended");
  assert.equal((await read()).text, "abc");
}
