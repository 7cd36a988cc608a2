/** A server keeps the number of groups of its data when its profile changes. */

import assert from "node:assert/strict";
import { ctl } from "../ctl/ctl.ts";
import { eventually } from "../eventually.ts";
import { type ServerProcess, startServer } from "../server.ts";

const SMALL = ["--profile", "small"];
const LARGER = ["--core-count", "2"];
const NOTICE = /the data has 16 Raft groups, .* instead of 64; .* need --raft-group-count 16/;
const STREAMS = ["a", "b", "c", "d", "e", "f"];

async function givenSmallServer(): Promise<ServerProcess> {
  const server = await startServer({ args: SMALL });
  for (const name of STREAMS) {
    const created = await fetch(`${server.url}/v1/stream/${name}`, { method: "PUT", body: name });
    assert.equal(created.status, 201, await created.text());
  }
  return server;
}

async function assertKept(server: ServerProcess): Promise<void> {
  await eventually(
    async () => (await fetch(`${server.url}/readyz`, { method: "HEAD" })).ok,
    "a start",
  );
  for (const name of STREAMS) {
    assert.equal(await (await fetch(`${server.url}/v1/stream/${name}`)).text(), name);
  }
  const { raft_groups } = await (await fetch(`${server.url}/__ursula/metrics`)).json();
  assert.equal(raft_groups.length, 16);
  assert.match(await server.stderr(), NOTICE);
  assert.match(await server.stdout(), /shards {2}2, for 16 Raft groups/);
}

Deno.test("a small server can grow, but not to an explicit other number of groups", async () => {
  await using server = await givenSmallServer();
  assert.doesNotMatch(await server.stderr(), /the data has/);
  await assert.rejects(
    server.restart(["--raft-group-count", "64"]),
    /has group count 16, but this node was started with 64/,
  );
  await server.restart(LARGER);
  await assertKept(server);
});

Deno.test("--restored takes the number of groups of the restored disk", async () => {
  await using server = await givenSmallServer();
  for (let start = 0; start < 2; start++) {
    await server.restart([...LARGER, "--restored", "today"]);
    await assertKept(server);
  }
});

Deno.test("--recover takes the number of groups of a backup or a data directory", async () => {
  await using lost = await givenSmallServer();
  const backup = `${lost.dataDir}-backup`;
  const nodes = [{ id: 1, http_url: lost.url, admin_url: lost.adminUrl }];
  const stdin = JSON.stringify({ nodes });
  const { code, stderr } = await ctl(["backup", "--to", backup, "--config", "-"], { stdin });
  assert.equal(code, 0, stderr);
  await lost.stop();
  for (const source of [backup, lost.dataDir]) {
    await using server = await startServer({ args: [...LARGER, "--recover", source] });
    await assertKept(server);
  }
});
