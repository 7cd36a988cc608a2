/** A server whose data directory is deleted while it runs. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../eventually.ts";
import { SMALL, startServer } from "../server.ts";
import { ctl } from "./ctl.ts";

// Windows doesn't delete open files.
const ignore = Deno.build.os === "windows";

Deno.test(
  "a server says that its data directory has vanished, and can be copied",
  { ignore },
  async () => {
    await using server = await startServer({ env: SMALL, args: ["--core-count", "2"] });
    await using target = await startServer({ env: SMALL, memory: true });
    const { url, adminUrl, dataDir } = server;
    const stream = new Ursula(url).stream<string>("app/notes");
    await stream.create();
    await stream.append("before");
    await Deno.remove(dataDir, { recursive: true });
    const health = async () => await (await fetch(`${adminUrl}/__ursula/health`)).json();
    await eventually(async () => (await health()).code === "directory_gone", "health says so");
    await eventually(
      async () => (await server.stderr()).includes(`${dataDir} has vanished`),
      "it logs",
    );

    await Deno.mkdir(dataDir);
    await stream.append("after");
    const ready = await fetch(`${url}/readyz`);
    assert.equal(ready.status, 200, await ready.text());
    const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
    const { stdout } = await ctl(["status", "--config", "-"], { stdin });
    assert.match(stdout, /^The data directory of node 1 has vanished.*Copy the streams out first/s);
    const copied = await ctl(["copy", url, target.url]);
    assert.equal(copied.code, 0, copied.stderr);
    assert.deepEqual(await (await fetch(`${target.url}/app/notes`)).json(), ["before", "after"]);
    const lines = (await server.stderr()).split("\n");
    const told = lines.filter((line) => line.includes(`${dataDir} has vanished`));
    assert.equal(told.length, 1);
    assert.match(told.join(), /error/);
  },
);
